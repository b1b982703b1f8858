//! Finds the routes, policies and web ACLs that reject ordinary requests from 0.4.0 on, because a
//! backend could read those requests in another way.

use std::collections::{BTreeSet, HashMap};
use std::io;

use crate::findings::{Findings, Rule, Severity, Subject};
use crate::inventory::Inventory;
use crate::served::Served;
use turnpike_catalog::keys;
use turnpike_identity::policy::ResourcePolicy;
use turnpike_mapping::guards::ambiguous_pair;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::waf::{Resource, parse_arn};

const ROUTES: Rule<'_> = Rule {
    check: "ambiguous-paths",
    severity: Severity::Action,
    message: "A request gets 400 if its backend could take it for a better protected route, such as \
              /orders/ or /Orders for /orders.",
    remedy: "If the API's backends read paths literally, set its tag turnpike:paths=literal before \
             the upgrade, and skip 0.4.0, which ignores it. Otherwise, the rejection closes a hole: \
             correct the callers' paths, and accept this finding.",
};
const BASE_PATHS: Rule<'_> = Rule {
    severity: Severity::Notice,
    message: "A request gets 400 if another spelling of its path selects a protected stage of the \
              same domain name.",
    ..ROUTES
};
const POLICIES: Rule<'_> = Rule {
    check: "policy-paths",
    message: "Policies see all readings of a path, so more requests get 403. A grant for pets/* may \
              no longer cover /pets/, and a denial ignores case.",
    ..ROUTES
};
const AUTHORIZERS: Rule<'_> = Rule {
    severity: Severity::Notice,
    message: "If these authorizers return policies that name paths, a grant for pets/* may no longer \
              cover /pets/, and a denial ignores case.",
    ..POLICIES
};
const ACL_PATHS: Rule<'_> = Rule {
    check: "web-acl-paths",
    message: "These rules also see a path decoded and in lowercase, so more requests get 403. A rule \
              for DROP blocks /dropoffs, and a rule for spaces blocks %20.",
    ..ROUTES
};
const ACL_BODIES: Rule<'_> = Rule {
    check: "web-acl-bodies",
    severity: Severity::Action,
    message: "In an HTTP API, a compressed body of any length counts as oversize, so these rules \
              reject it.",
    remedy: "If callers compress bodies, set OversizeHandling to CONTINUE, and block long bodies with \
             a SizeConstraintStatement.",
};

/// The affected rules of a web ACL and of its rule groups.
struct AffectedRules {
    subject: Subject,
    of_paths: Vec<String>,
    of_bodies: Vec<String>,
}

pub(crate) fn check(inventory: &Inventory, findings: &mut Findings) -> io::Result<()> {
    let acls = web_acls(inventory)?;
    let shared = shared_domains(inventory)?;
    let mut signed = BTreeSet::new();
    inventory.each_served(|served| {
        if let Some(acl) = acls.get(&(served.api.clone(), served.stage.clone())) {
            let place =
                |rule| format!("api {}, {}", served.api, served.place(format!("rule {rule}")));
            if served.is_http_api {
                findings.add_parts(
                    ACL_BODIES,
                    acl.subject.clone(),
                    acl.of_bodies.iter().map(place),
                );
            }
            if served.has_path_readings {
                findings.add_parts(ACL_PATHS, acl.subject.clone(), acl.of_paths.iter().map(place));
            }
        }
        if served.has_path_readings {
            check_paths(served, findings);
            let domains = shared.get(&served.api).into_iter().flatten();
            findings.add_parts(BASE_PATHS, served.subject(), domains.cloned());
            signed.extend(served.has_signed_routes.then(|| served.api.clone()));
        }
    })?;
    inventory.each_holder(|subject, held| {
        for api in signed.iter().filter(|api| held.resources.iter().any(|it| may_name(it, api))) {
            for (name, policy) in &held.policies {
                let statements = policy.path_statements().into_iter();
                let places = statements.map(|it| format!("api {api}: policy {name}, {it}"));
                findings.add_parts(POLICIES, subject.clone(), places);
            }
        }
    })
}

fn check_paths(served: &Served, findings: &mut Findings) {
    for [weaker, protected] in served.guards.iter().filter_map(|it| ambiguous_pair(it)) {
        let place = served.place(format!("{weaker} can reach {protected}"));
        findings.add(ROUTES, served.subject(), [place]);
    }
    let parse = |text: &str| ResourcePolicy::of_api(text, served.api.as_str()).ok();
    if let Some(policy) = served.policy.as_deref().and_then(parse) {
        let statements = policy.path_statements().into_iter();
        let places = statements.map(|it| served.place(format!("resource policy, {it}")));
        findings.add_parts(POLICIES, served.subject(), places);
    }
    for (authorizer, _) in served.authorizers.iter().filter(|(it, _)| it.uri.is_some()) {
        let place = served.place(format!("authorizer {}", authorizer.name));
        findings.add(AUTHORIZERS, served.subject(), [place]);
    }
}

/// Whether a policy's resource may be a path of an API.
fn may_name(resource: &str, api: &ApiId) -> bool {
    let Some((start, _)) = resource.split_once('/') else { return false };
    let id = start.rsplit(':').next().unwrap_or_default();
    matches!(start.split(':').nth(2), Some("execute-api" | "*") | None)
        && (id == api.as_str() || id.contains(['*', '?', '}']))
}

fn web_acls(inventory: &Inventory) -> io::Result<HashMap<(ApiId, StageName), AffectedRules>> {
    let mut all = HashMap::new();
    for association in inventory.list(&keys::waf_associations())? {
        let Some((kind, id)) = parse_arn(&association.web_acl) else { continue };
        let Some(acl) = inventory.get(&keys::waf_resource(kind.as_str(), id))? else { continue };
        let groups =
            acl.gather(|kind, id| inventory.get(&keys::waf_resource(kind.as_str(), id)))?;
        let names = |find: fn(&Resource) -> Vec<&str>| {
            groups.values().chain([&acl]).flat_map(find).map(str::to_owned).collect()
        };
        let rules = AffectedRules {
            subject: Subject::new("web ACL", &acl.name),
            of_paths: names(turnpike_waf::path_rules),
            of_bodies: names(turnpike_waf::oversize_body_rules),
        };
        all.insert((association.api, association.stage), rules);
    }
    Ok(all)
}

/// The domain names on which each API gets the misspelled paths of another stage.
fn shared_domains(inventory: &Inventory) -> io::Result<HashMap<ApiId, Vec<String>>> {
    let mut all: HashMap<_, Vec<_>> = HashMap::new();
    for domain in inventory.list(&keys::domain_names())? {
        let mappings = inventory.list(&keys::base_path_mappings(&domain.label()))?;
        let rules = inventory.list(&keys::routing_rules(&domain.label()))?;
        if mappings.len() + rules.len() < 2 {
            continue;
        }
        let has_longer = |start: &str| {
            mappings.iter().any(|it| it.base_path != start && it.base_path.starts_with(start))
        };
        let shorter = mappings.iter().filter(|it| !rules.is_empty() || has_longer(&it.base_path));
        for api in shorter.map(|it| &it.api).chain(rules.iter().map(|it| &it.api)) {
            all.entry(api.clone()).or_default().push(format!("domain name {}", domain.name));
        }
    }
    Ok(all)
}
