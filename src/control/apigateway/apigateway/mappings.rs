//! What domain names and APIs know of each other, whichever version's words it was said in: a
//! mapping or routing rule is kept with its domain name, and seen from the API that it points at.

use super::{domain_name_lookup, kinds};
use crate::counts::check_room;
use turnpike_catalog::{Documents, Edit, Key, Stored, keys};
use turnpike_control::wire::Error;
use turnpike_model::http::Protocol;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::{BasePathMapping, EndpointType, RoutingRule, name_in_label};
use turnpike_model::text::is_alphanumeric_or;

/// AWS's message for a mapping to an API that there isn't.
pub(super) const UNKNOWN_API: &str = "Invalid REST API identifier specified";
/// Maximum number of mappings of a domain name: AWS's own limit is 200.
const MAX_MAPPINGS: u64 = 500;
const MAX_PATH: usize = 300;

/// Adds a mapping, in both places; `taken` is what is said if its path leads elsewhere already.
pub(crate) fn create(
    documents: &Documents<'_>,
    mapping: &BasePathMapping,
    taken: &str,
) -> Result<Edit, Error> {
    let edit = rely_on_ends(documents, mapping)?;
    refuse_taken(documents, mapping, taken)?;
    let count = documents.count(&keys::base_path_mappings(&mapping.domain));
    check_room("A domain name", count, MAX_MAPPINGS, "base path mappings")?;
    Ok(write(documents, edit, mapping))
}

/// Writes a mapping that was changed, in both places.
pub(crate) fn update(
    documents: &Documents<'_>,
    found: &Stored<BasePathMapping>,
    changed: &BasePathMapping,
    taken: &str,
) -> Result<Edit, Error> {
    let old = &found.value;
    let edit = discard_seen(rely_on_ends(documents, changed)?, old);
    let at = keys::base_path_mapping(&old.domain, &old.base_path);
    if changed.base_path == old.base_path {
        // Only what it points at changes: the document stays where it is.
        return Ok(edit.update(&at, found, changed).put(&seen_at(documents, changed), changed));
    }
    refuse_taken(documents, changed, taken)?;
    Ok(write(documents, edit.delete(&at, found), changed))
}

/// Removes a mapping, in both places.
pub(crate) fn delete(found: &Stored<BasePathMapping>, edit: Edit) -> Edit {
    let mapping = &found.value;
    discard_seen(
        edit.delete(&keys::base_path_mapping(&mapping.domain, &mapping.base_path), found),
        mapping,
    )
}

/// Removes all mappings and rules of a domain name that is deleted, and what their APIs see of
/// them.
pub(super) fn release(documents: &Documents<'_>, label: &str, edit: Edit) -> Result<Edit, Error> {
    let rules = keys::routing_rules(label);
    let edit = documents.list(&rules)?.iter().fold(edit.unchanged(documents, &rules), delete_rule);
    let prefix = keys::base_path_mappings(label);
    let found = documents.list(&prefix)?;
    Ok(found.iter().fold(edit.unchanged(documents, &prefix), |edit, mapping| delete(mapping, edit)))
}

/// Removes a routing rule, in both places.
pub(crate) fn delete_rule(edit: Edit, found: &Stored<RoutingRule>) -> Edit {
    let rule = &found.value;
    edit.delete(&keys::routing_rule(&rule.domain, &rule.id), found)
        .discard(&keys::routing_rule_of(rule))
}

/// Writes a routing rule in both places, instead of `old`. It needs of its domain name and its
/// stage what a mapping to a REST API needs.
pub(crate) fn write_rule(
    documents: &Documents<'_>,
    rule: &RoutingRule,
    old: Option<&RoutingRule>,
) -> Result<Edit, Error> {
    if !documents.exists(&keys::rest_api(&rule.api)) {
        return Err(Error::bad_request(UNKNOWN_API));
    }
    let ends = BasePathMapping {
        id: Some(String::new()),
        domain: rule.domain.clone(),
        base_path: String::new(),
        api: rule.api.clone(),
        stage: Some(rule.stage.clone()),
    };
    let mut edit =
        rely_on_ends(documents, &ends)?.unchanged(documents, &keys::routing_rules(&rule.domain));
    if let Some(old) = old.filter(|old| old.api != rule.api) {
        edit = edit.discard(&keys::routing_rule_of(old));
    }
    Ok(edit
        .put(&keys::routing_rule(&rule.domain, &rule.id), rule)
        .put(&keys::routing_rule_of(rule), rule))
}

fn write(documents: &Documents<'_>, edit: Edit, mapping: &BasePathMapping) -> Edit {
    let key = keys::base_path_mapping(&mapping.domain, &mapping.base_path);
    edit.create(&key, mapping).put(&seen_at(documents, mapping), mapping)
}

/// Where the API that a mapping points at sees it.
fn seen_at(documents: &Documents<'_>, mapping: &BasePathMapping) -> Key<BasePathMapping> {
    match documents.exists(&keys::api(&mapping.api)) {
        true => keys::mapping_of_api(mapping),
        false => keys::mapping_of(mapping),
    }
}

fn discard_seen(edit: Edit, mapping: &BasePathMapping) -> Edit {
    edit.discard(&keys::mapping_of(mapping)).discard(&keys::mapping_of_api(mapping))
}

/// The domain name, the API and, if it is named, the stage must exist, and go on existing until the
/// commit.
fn rely_on_ends(documents: &Documents<'_>, mapping: &BasePathMapping) -> Result<Edit, Error> {
    let domain = domain_name_lookup::find(documents, &mapping.domain)?.value;
    let edit = Edit::new().require(&keys::domain_name(&mapping.domain));
    let protocol = kinds::protocol(documents, &mapping.api)?;
    let is_v2 = protocol.is_some();
    let is_private = if is_v2 { Some(false) } else { is_private(documents, &mapping.api)? };
    match is_private {
        None => return Err(Error::bad_request(UNKNOWN_API)),
        Some(is_private) if is_private != domain.has(EndpointType::Private) => {
            return Err(Error::bad_request(
                "Private APIs can only be mapped to private domain names. Other APIs can only be \
                 mapped to public domain names.",
            ));
        }
        Some(_) => {}
    }
    if is_v2 && !domain.has(EndpointType::Regional) {
        return Err(Error::bad_request(domain_name_lookup::ONLY_REGIONAL));
    }
    if protocol == Some(Protocol::Http) && domain.security_policy == "TLS_1_0" {
        return Err(Error::bad_request(
            "HTTP APIs can't be mapped to a domain name with the security policy TLS_1_0.",
        ));
    }
    let edit = refuse_others(documents, mapping, protocol == Some(Protocol::WebSocket), edit)?;
    let edit = match is_v2 {
        true => edit.require(&keys::api(&mapping.api)),
        false => edit.require(&keys::rest_api(&mapping.api)),
    };
    let Some(stage) = &mapping.stage else { return Ok(edit) };
    kinds::require_stage(documents, &mapping.api, stage, edit)
        .ok_or_else(|| Error::bad_request("Invalid stage identifier specified").missing_reference())
}

/// Whether a REST API is private; nothing, if there is none with this id.
fn is_private(documents: &Documents<'_>, api: &ApiId) -> Result<Option<bool>, Error> {
    let found = documents.get(&keys::rest_api(api))?;
    Ok(found.map(|found| found.value.endpoint.kind == EndpointType::Private))
}

/// A domain name serves WebSocket APIs or others, not both; the edit relies on none of the others
/// coming to it.
fn refuse_others(
    documents: &Documents<'_>,
    mapping: &BasePathMapping,
    is_web_socket: bool,
    edit: Edit,
) -> Result<Edit, Error> {
    let prefix = keys::base_path_mappings(&mapping.domain);
    let others = documents.list(&prefix)?;
    let rules = keys::routing_rules(&mapping.domain);
    // The others are all of one kind.
    let is_mixed = match others.iter().find(|other| other.value.id() != mapping.id()) {
        Some(other) => {
            (kinds::protocol(documents, &other.value.api)? == Some(Protocol::WebSocket))
                != is_web_socket
        }
        None => false,
    };
    match is_mixed || (is_web_socket && documents.count(&rules) > 0) {
        true => Err(Error::bad_request(
            "WebSocket APIs cannot share a domain name with REST or HTTP APIs. Use a separate \
             domain name.",
        )),
        false if is_web_socket => {
            Ok(edit.unchanged(documents, &prefix).unchanged(documents, &rules))
        }
        false => Ok(edit.unchanged(documents, &prefix)),
    }
}

fn refuse_taken(
    documents: &Documents<'_>,
    mapping: &BasePathMapping,
    taken: &str,
) -> Result<(), Error> {
    match documents.exists(&keys::base_path_mapping(&mapping.domain, &mapping.base_path)) {
        true => Err(Error::conflict(taken)),
        false => Ok(()),
    }
}

/// Whether a text may be one segment of a mapping's path, or all of them with slashes between.
pub(crate) fn is_path(text: &str) -> bool {
    text.len() <= MAX_PATH && is_alphanumeric_or(text, "$-_.+!*'()/")
}

/// What a base path that is none is refused with.
pub(crate) fn invalid_path() -> Error {
    Error::bad_request(format!(
        "Invalid base path specified: at most {MAX_PATH} characters of a-zA-Z0-9$-_.+!*'() are allowed"
    ))
}

/// Refuses to delete an API of this kind, in AWS's word for it, that domain names point at; the
/// edit relies on none being pointed at it meanwhile.
pub(crate) fn refuse_mapped_api(
    documents: &Documents<'_>,
    api: &ApiId,
    kind: &str,
) -> Result<Edit, Error> {
    let (mappings, edit) = pointing_at(documents, api)?;
    match domains(mappings.iter().map(|mapping| &mapping.value.domain)) {
        Some(domains) => Err(Error::bad_request(format!(
            "Deleting {kind} failed. Please remove all base path mappings related to the {kind} in your domains: {domains}"
        )).in_use()),
        None => refuse_routed(documents, api, None, edit),
    }
}

/// Refuses to make an API public while private domain names point at it.
pub(super) fn refuse_privately_mapped(
    documents: &Documents<'_>,
    api: &ApiId,
) -> Result<Edit, Error> {
    let (mappings, edit) = pointing_at(documents, api)?;
    let prefix = keys::routing_rules_of(api);
    let rules = documents.list(&prefix)?;
    let labels =
        mappings.iter().map(|it| &it.value.domain).chain(rules.iter().map(|it| &it.value.domain));
    match domains(labels.filter(|label| name_in_label(label) != label.as_str())) {
        Some(domains) => Err(Error::bad_request(format!(
            "The endpoint type of an API cannot be changed while it is mapped to a private domain \
             name. Remove its base path mappings and routing rules from: {domains}"
        ))),
        None => Ok(edit.unchanged(documents, &prefix)),
    }
}

/// Refuses to delete a stage that domain names point at, as [`refuse_mapped_api`] does an API.
pub(crate) fn refuse_mapped_stage(
    documents: &Documents<'_>,
    api: &ApiId,
    stage: &StageName,
) -> Result<Edit, Error> {
    let (mappings, edit) = pointing_at(documents, api)?;
    let mapped = mappings
        .iter()
        .map(|mapping| &mapping.value)
        .filter(|mapping| mapping.stage.as_ref() == Some(stage));
    match domains(mapped.map(|mapping| &mapping.domain)) {
        Some(domains) => Err(Error::bad_request(format!(
            "Deleting stage {stage} failed. Please remove all base path mappings related to the stage in your domains: {domains}"
        )).in_use()),
        None => refuse_routed(documents, api, Some(stage), edit),
    }
}

/// Refuses to delete an API, or one stage of it, that routing rules point at.
fn refuse_routed(
    documents: &Documents<'_>,
    api: &ApiId,
    stage: Option<&StageName>,
    edit: Edit,
) -> Result<Edit, Error> {
    let prefix = keys::routing_rules_of(api);
    let rules = documents.list(&prefix)?;
    let rules = rules.iter().filter(|rule| stage.is_none_or(|stage| rule.value.stage == *stage));
    let kind = if stage.is_some() { "stage" } else { "RestApi" };
    match domains(rules.map(|rule| &rule.value.domain)) {
        Some(domains) => Err(Error::bad_request(format!(
            "Deleting {kind} failed. Please remove all routing rules related to the {kind} in your domains: {domains}"
        )).in_use()),
        None => Ok(edit.unchanged(documents, &prefix)),
    }
}

fn pointing_at(
    documents: &Documents<'_>,
    api: &ApiId,
) -> Result<(Vec<Stored<BasePathMapping>>, Edit), Error> {
    let mut mappings = Vec::new();
    let mut edit = Edit::new();
    for prefix in [keys::mappings_of(api), keys::mappings_of_api(api)] {
        mappings.extend(documents.list(&prefix)?);
        edit = edit.unchanged(documents, &prefix);
    }
    Ok((mappings, edit))
}

/// Sorted domain names, each once, as AWS prints them.
fn domains<'a>(names: impl Iterator<Item = &'a String>) -> Option<String> {
    let mut domains: Vec<&str> = names.map(String::as_str).collect();
    domains.dedup();
    if domains.is_empty() { None } else { Some(domains.join(", ")) }
}
