//! Writes a service as a file.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use crate::difference::SettingValues;
use crate::pattern::RoutePattern;
use crate::routes::{as_seen, beside};
use crate::terms;
use turnpike_model::access::{PatternRouter, Routing};
use turnpike_model::json::{items_mut, without_nulls};
use turnpike_model::service::{Service, ServiceRoute, origin_of};

/// The settings that a route gets from the entries that cover it, each with the value that undoes it,
/// unless the service has its own.
const INHERITED: [(&str, Option<&str>); 10] = [
    ("auth", None),
    ("backend", None),
    ("cost", Some("1")),
    ("validate", Some("true")),
    ("allow", Some("off")),
    ("limits.body", Some("off")),
    ("limits.timeout", Some("off")),
    ("redirect", Some("off")),
    ("respond", Some("off")),
    ("rewrite", Some("off")),
];
/// A larger document stays on one line, so that the file is within its limit.
const MAX_INDENTED: usize = 256 << 10;
const CREDENTIAL: &str = "backend-credential.header";

/// The file for a service. `others` has the settings that are no part of a deployment.
pub fn write_file(name: &str, service: &Service, others: &SettingValues) -> String {
    let routes: BTreeMap<_, _> = service
        .routes
        .iter()
        .map(|(pattern, route)| (pattern, (route, of_route(service, route))))
        .collect();
    let [_, rest] = RoutePattern::all_paths();
    let shapes: BTreeSet<_> = routes.keys().map(|it| it.shape()).collect();
    let usual = routes.iter().min_by_key(|(it, (route, _))| {
        // An entry's own backend would also publish the path above it.
        let is_alone = it.is_greedy() && !shapes.contains(&beside(it).shape());
        (route.backend.is_empty(), !it.is_same(&rest), !is_alone)
    });
    let (usual, mut top) =
        usual.map(|(_, (route, values))| (Some(*route), values.clone())).unwrap_or_default();
    top.retain(|name, value| match name.as_str() {
        "auth" | "backend" | "validate" | CREDENTIAL => true,
        name => {
            name.starts_with("headers.request.")
                && routes.values().all(|it| it.1.get(name) == Some(value))
        }
    });
    let entries = entries(service, &routes, (usual, &top));
    if top.contains_key(CREDENTIAL) {
        top.extend([credential("")]);
    }
    let start = without_nulls(json!({"name": name, "backend": top.remove("backend")}));
    let mut file =
        nested(start, top.into_iter().chain(terms::of_service(service)).chain(others.clone()));
    if entries != json!({}) {
        file["routes"] = entries;
    }
    let document = service.document.as_ref().map(|it| {
        let parsed =
            (it.text.len() <= MAX_INDENTED).then(|| serde_json::from_str::<Value>(&it.text).ok());
        let text =
            parsed.flatten().map_or(it.text.clone(), |it| format!("{it:#}").replace('\n', "\n  "));
        format!("openapi: |\n  {text}\n")
    });
    format!(
        "{}\n{}",
        serde_saphyr::to_string(&file).unwrap_or_default().trim_end(),
        document.unwrap_or_default()
    )
}

/// The entries of `routes`. `top` has the settings of the top level, which are those of the `usual` route.
fn entries(
    service: &Service,
    routes: &BTreeMap<&RoutePattern, (&ServiceRoute, SettingValues)>,
    (usual, top): (Option<&ServiceRoute>, &SettingValues),
) -> Value {
    // The patterns that differ from the top level in each setting, with those that they also affect.
    let differing = INHERITED.map(|(name, _)| {
        let found = routes.iter().filter(|(_, it)| it.1.get(name) != top.get(name));
        Vec::from_iter(
            found
                .flat_map(|(it, _)| {
                    [
                        Some((*it).clone()),
                        (["auth", "allow"].contains(&name) || it.is_greedy()).then(|| beside(it)),
                    ]
                })
                .flatten(),
        )
    });
    let differing = differing
        .each_ref()
        .map(|all| PatternRouter::new(Routing::GreedyLast, all.iter().map(|it| (it, &()))));
    let (mut entries, mut variables) = (json!({}), BTreeMap::new());
    let (of_service, has_all_paths) =
        (terms::of_service(service), top.contains_key("backend") && service.has_all_paths());
    for (pattern, (route, values)) in routes {
        let mut own = values.clone();
        own.retain(|name, value| top.get(name) != Some(value));
        for ((name, default), others) in INHERITED.iter().zip(&differing) {
            let is_possible = *name != "validate" || route.documentation.is_some();
            // A narrower entry does not affect a route, which must then follow the top level's changes.
            let affects = |other: &RoutePattern| match *name {
                "backend" | "redirect" | "rewrite" => other.covers(&as_seen(pattern, other.verb)),
                _ => other.is_same(pattern) || !pattern.covers(other),
            };
            if is_possible && others.overlapping(pattern).iter().any(|it| affects(it.0)) {
                let value = values.get(*name).or(of_service.get(*name)).cloned();
                own.extend(value.or(default.map(Value::from)).map(|it| ((*name).to_owned(), it)));
            }
        }
        remove_shared_limits(&mut own, pattern, route);
        if let Some(header) = own_credential(service, route, usual) {
            let count = variables.len();
            let secret = (&route.credential_owner, service.origins_of(&route.backend));
            let number = *variables.entry(secret).or_insert(count + 2);
            own.insert("backend".to_owned(), values["backend"].clone());
            own.extend([credential(&format!("_{number}")), (CREDENTIAL.to_owned(), json!(header))]);
        }
        let is_usual = match &service.document {
            Some(_) => route.documentation.is_some(),
            None => has_all_paths && RoutePattern::all_paths().iter().any(|it| it.is_same(pattern)),
        };
        if !own.is_empty() || !is_usual {
            entries[pattern.to_string()] = nested(json!({}), own);
        }
    }
    entries
}

/// Leaves a limit that routes share to the entry that has set it.
fn remove_shared_limits(own: &mut SettingValues, pattern: &RoutePattern, route: &ServiceRoute) {
    if route.rate.as_ref().is_some_and(|it| it.bucket != pattern.to_string()) {
        own.retain(|name, _| name != "rate" && name != "burst");
    }
    if route.per_address.iter().flatten().any(|it| it.owner != pattern.shape()) {
        own.remove("limits.per-address");
    }
}

/// A route's settings. With a document, a backend needs a slash, or it would get the document's base path.
fn of_route(service: &Service, route: &ServiceRoute) -> SettingValues {
    let mut values = terms::of_route(service, route);
    let needs_slash = service.document.is_some() && origin_of(&route.backend) == route.backend;
    if let Some(backend) = values.get_mut("backend").filter(|_| needs_slash) {
        let urls = if backend.is_object() { &mut backend["url"] } else { backend };
        let add = |url: &mut Value| *url = format!("{}/", url.as_str().unwrap_or_default()).into();
        if urls.is_array() { items_mut(urls).iter_mut().for_each(add) } else { add(urls) }
    }
    values
}

/// The header of a route's credential, unless that is the credential of the top level.
fn own_credential<'a>(
    service: &Service,
    route: &'a ServiceRoute,
    usual: Option<&ServiceRoute>,
) -> Option<&'a String> {
    let is_usual = usual.is_some_and(|it| {
        (&it.credential_header, &it.credential_owner)
            == (&route.credential_header, &route.credential_owner)
            && service.origins_of(&route.backend).is_subset(&service.origins_of(&it.backend))
    });
    route.credential_header.as_ref().filter(|_| !is_usual)
}

fn credential(suffix: &str) -> (String, Value) {
    ("backend-credential.env".to_owned(), format!("BACKEND_CREDENTIAL{suffix}").into())
}

/// Adds settings with names such as `limits.rate` to a mapping.
fn nested(mut mapping: Value, settings: impl IntoIterator<Item = (String, Value)>) -> Value {
    for (name, value) in settings {
        *name.split('.').fold(&mut mapping, |place, key| &mut place[key]) = value;
    }
    mapping
}
