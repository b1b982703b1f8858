//! Rejects a request if a backend could take its path for that of a better protected method
//! (docs/security.md#ambiguous-requests). Policies and web ACLs consult the same readings themselves.

use std::borrow::Cow;

use http::{Method, StatusCode};

use super::state::Outcome;
use crate::message::{Head, Refusal, Request};
use crate::stage::{BasePaths, CompiledMethod, CompiledStage, Deployed, Directory, Side};
use turnpike_mapping::parameters::Source;
use turnpike_mapping::path;
use turnpike_model::readings::{self, PathReading, REMEDY};

/// Checks the other readings of the path for which a method was chosen.
#[inline]
pub(super) fn check_method(
    stage: &CompiledStage,
    side: Side,
    chosen: &CompiledMethod,
    verb: &Method,
    path: &str,
) -> Result<(), Refusal> {
    let deployed = stage.deployed(side);
    match &deployed.guards.folded {
        None => Ok(()),
        Some(it) if !it.has_capitals && verb != Method::HEAD && readings::is_plain(path) => Ok(()),
        Some(_) if stage.api_tags.paths == PathReading::Literal => Ok(()),
        Some(_) => check_readings(deployed, chosen, verb, path),
    }
}

#[inline(never)]
fn check_readings(
    deployed: &Deployed,
    chosen: &CompiledMethod,
    verb: &Method,
    path: &str,
) -> Result<(), Refusal> {
    let Some(folded) = &deployed.guards.folded else { return Ok(()) };
    // Frameworks serve HEAD with the handler for GET.
    let implied = (verb == Method::HEAD).then_some("GET");
    let Some(others) = readings::all(path) else {
        return if folded.bypasses_any(chosen) { Err(too_many()) } else { Ok(()) };
    };
    let own = folded.guard(chosen);
    let sent = deployed.http.as_ref().map_or(verb.as_str(), |api| api.routed_verb(verb.as_str()));
    for reading in others.iter().map(String::as_str).chain([path]) {
        let routed = match deployed.http {
            Some(_) if reading != path => path::encoded(reading),
            _ => Cow::Borrowed(reading),
        };
        for verb in implied.into_iter().chain([sent]) {
            let found = folded.bypassed(chosen, deployed.matching(&routed, verb), reading, verb);
            let mut found = found.into_iter().flatten();
            if let Some(other) = found.find(|it| Some(verb) != implied || own.leaves_head_to(it)) {
                let (name, difference) = (other.name(), own.difference_from(other));
                return Err(ambiguous(format!("{name}, which has {difference}")));
            }
        }
    }
    Ok(())
}

/// Removes the headers that a backend could take for one that the method's guards have checked.
#[cold]
pub(super) fn remove_lookalikes(
    method: &CompiledMethod,
    request: &mut Request,
    outcome: &mut Outcome,
) {
    let sources = method.authorizer.iter().flat_map(|it| it.sources.iter());
    let headers = sources.filter_map(|source| match source {
        Source::Header(name) | Source::HeaderAll(name) => Some(name.as_str()),
        _ => None,
    });
    let checked = Vec::from_iter(headers.chain(method.api_key_required.then_some("x-api-key")));
    request.head_mut().headers.retain(|name| {
        checked.iter().any(|it| name.is(*it)) || !checked.iter().any(|it| name.resembles(it))
    });
    outcome.context_mut().changed_head(request);
}

/// Checks the other readings of the path for which a domain name has chosen a stage.
#[inline(never)]
pub(super) fn check_base_path(
    directory: &Directory,
    base_paths: &BasePaths,
    chosen: &CompiledStage,
    request: &Head,
) -> Result<(), Refusal> {
    if chosen.api_tags.paths == PathReading::Literal {
        return Ok(());
    }
    let acl = |stage: &CompiledStage| stage.web_acl.as_ref().map(|it| it.shared.arn.clone());
    let mut others = base_paths.other_stages(request).ok_or_else(too_many)?;
    others.sort_unstable();
    others.dedup();
    for (api, name) in others {
        if (chosen.api.as_str(), chosen.name.as_str()) == (&api, &name) {
            continue;
        }
        let Some(other) = directory.find(&api, &name) else { continue };
        let is_protected = deployments(&other).any(|deployed| {
            deployed.guards.exist || deployed.resource_policy.is_some() || deployed.is_private
        });
        let has_other_acl = other.web_acl.is_some() && acl(&other) != acl(chosen);
        let may_reach =
            |own: &Deployed| deployments(&other).any(|it| own.guards.may_reach(&it.guards));
        if (is_protected || has_other_acl) && deployments(chosen).any(may_reach) {
            return Err(ambiguous(format!(
                "the stage {name} of the API {api}, which is protected"
            )));
        }
    }
    Ok(())
}

fn deployments(stage: &CompiledStage) -> impl Iterator<Item = &Deployed> {
    [&*stage.base].into_iter().chain(stage.canary.as_ref().map(|_| stage.deployed(Side::Canary)))
}

fn too_many() -> Refusal {
    ambiguous("many other paths".to_owned())
}

fn ambiguous(other: String) -> Refusal {
    let reason = format!("the request is ambiguous: a backend could take it for {other}; {REMEDY}");
    Refusal::bad_request(StatusCode::BAD_REQUEST, "Bad Request").because(reason)
}
