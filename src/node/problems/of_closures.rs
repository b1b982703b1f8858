//! The problems of routes that fail closed: closed routes, and web ACLs that do not compile.

use std::cell::LazyCell;
use std::collections::HashSet;

use super::problem::{Problem, ProblemKind, Severity};
use crate::figures::Figures;
use turnpike_catalog::{Catalog, Error, keys};
use turnpike_model::closure::{ClosedRequests, Closure};
use turnpike_model::id::{ApiId, is_url_id};
use turnpike_traffic::stage::{CompiledStage, Side};

/// Maximum number of routes or stages that one problem names.
const MAX_NAMED: usize = 20;

pub(super) fn find(figures: &Figures) -> Vec<Problem> {
    let with_mutual_tls = LazyCell::new(|| apis_with_mutual_tls(&figures.catalog));
    let mut problems = Vec::new();
    for stage in figures.directory.stages() {
        for side in [Side::Base].into_iter().chain(stage.canary.as_ref().map(|_| Side::Canary)) {
            for closure in &stage.deployed(side).closures {
                let is_harmless = closure.requests == ClosedRequests::WithCertificate
                    && with_mutual_tls.as_ref().is_ok_and(|apis| !apis.contains(&stage.api));
                if !is_harmless {
                    problems.push(closed(&stage, side, closure));
                }
            }
        }
    }
    for (web_acl, error, stages) in figures.web_acls.invalid() {
        let subject = format!("web ACL {web_acl}");
        let summary = format!(
            "The {subject} is invalid, so these stages reject all requests: {}.",
            named(&stages)
        );
        let next = "Review the resource that the cause names, and update it, for example with UpdateWebACL. \
                    In a stack, change its description.";
        problems.push(Problem {
            severity: Severity::Critical,
            detail: Some(error),
            ..Problem::new(ProblemKind::InvalidWebAcl, subject, summary, next)
        });
    }
    problems
}

fn closed(stage: &CompiledStage, side: Side, closure: &Closure) -> Problem {
    let (api, name) = (&stage.api, &stage.deployed(side).api_name);
    let (requests, routes) = (closure.requests.as_str(), named(&closure.routes));
    let subject = match is_url_id(api.as_str()) {
        true => format!("URL {api} of function {name}"),
        false => format!("stage {} of API {name} ({api}): {routes}", side.counted(&stage.name)),
    };
    let summary = format!("Closed for {requests}: {subject}. {}", closure.reason);
    Problem {
        severity: Severity::Critical,
        api: Some(api.to_string()),
        stage: Some(stage.name.to_string()),
        ..Problem::new(
            ProblemKind::ClosedRoutes,
            format!("{subject}, {requests}"),
            summary,
            &closure.remedy,
        )
    }
}

fn named<'n>(names: impl IntoIterator<Item = &'n String>) -> String {
    let names: Vec<&str> = names.into_iter().map(String::as_str).collect();
    match names.split_at_checked(MAX_NAMED) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{} and {} more", first.join(", "), rest.len())
        }
        _ => names.join(", "),
    }
}

fn apis_with_mutual_tls(catalog: &Catalog) -> Result<HashSet<ApiId>, Error> {
    let mut apis = HashSet::new();
    for domain in catalog.values(&keys::domain_names())? {
        if domain.mutual_tls.is_some() {
            let label = domain.label();
            apis.extend(
                catalog.values(&keys::base_path_mappings(&label))?.into_iter().map(|it| it.api),
            );
            apis.extend(catalog.values(&keys::routing_rules(&label))?.into_iter().map(|it| it.api));
        }
    }
    Ok(apis)
}
