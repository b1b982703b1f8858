//! Decides which routes a service has.

use std::collections::{BTreeMap, HashSet};

use crate::document::{ApiDocument, PublishedRoute};
use crate::file::Environment;
use crate::pattern::RoutePattern;
use crate::routes::{Layers, beside};
use crate::yaml::FileError;
use turnpike_model::access::{PatternRouter, Routing};
use turnpike_model::rest::{PathPart, Verb};
use turnpike_model::service::{MAX_ROUTES, Preflights, Service, ServiceRoute};
use turnpike_model::spelling::likely;

/// Maximum number of routes, including those that the others imply.
const MAX_WITH_IMPLIED: usize = 4 * MAX_ROUTES;

/// The document's operations, all paths unless those are rejected, the keys of `routes`, and the routes that those imply.
pub(crate) fn routes(
    file: &Environment,
    (document, documented): (&ApiDocument, &PatternRouter<'_, ()>),
    layers: &Layers<'_>,
    cors: &Preflights,
) -> Result<Vec<PublishedRoute>, FileError> {
    let mut all: BTreeMap<_, _> =
        document.operations.iter().map(|it| (it.pattern.shape(), it.clone())).collect();
    let whole =
        Vec::from_iter(RoutePattern::all_paths().into_iter().filter(|_| file.forwards_unlisted()));
    let written = || layers.all.iter().filter(|it| !it.is_implied);
    let own = layers.all.iter().filter(|it| it.is_published());
    for pattern in whole.iter().chain(own.filter_map(|layer| layer.pattern.as_ref())) {
        let (base, has_trailing_slash) = (document.base().to_owned(), can_end_with_slash(pattern));
        let documentation =
            all.get(&widened(pattern).shape()).and_then(|it| it.documentation.clone());
        let route =
            PublishedRoute { pattern: pattern.clone(), base, has_trailing_slash, documentation };
        all.entry(pattern.shape()).or_insert(route);
    }
    let too_many = |count, limit| {
        let problem = format!("the service has {count} routes, but the limit is {limit}");
        Err(file
            .error(&[if file.settings.openapi.is_some() { "openapi" } else { "routes" }], problem))
    };
    let above = layers.all.iter().filter(|it| it.is_implied && it.is_published()).count();
    if all.len() > MAX_ROUTES + whole.len() + above {
        return too_many(all.len() - whole.len() - above, MAX_ROUTES);
    }
    for layer in written().filter(|layer| !layer.has_destination()) {
        if let Some(meant) =
            layer.pattern.as_ref().and_then(|it| near_miss(it, document, documented))
        {
            let advice = "to add a route with this similar path, give it a backend";
            let problem = format!("the document has no such route; did you mean {meant}? {advice}");
            return Err(file.error(&["routes", layer.key], problem));
        }
    }
    let stated: Vec<_> = all.values().cloned().collect();
    let router = PatternRouter::new(Routing::GreedyLast, stated.iter().map(|it| (&it.pattern, it)));
    while add_implied(&mut all, layers) {
        if all.len() > MAX_WITH_IMPLIED {
            return too_many(all.len(), MAX_WITH_IMPLIED);
        }
    }
    for route in stated.iter().filter(|_| *cors == Preflights::Backend) {
        let pattern = RoutePattern { verb: Verb::Options, path: route.pattern.path.clone() };
        if router.route_of(&pattern).is_none() {
            all.entry(pattern.shape()).or_insert(PublishedRoute {
                pattern,
                documentation: None,
                ..route.clone()
            });
        }
    }
    Ok(all.into_values().collect())
}

/// Removes the implied routes whose requests would be served in the same way without them.
pub(crate) fn drop_redundant(service: &mut Service, layers: &Layers<'_>) {
    let written = layers.all.iter().filter(|it| !it.is_implied).flat_map(|it| it.pattern.clone());
    let written: HashSet<_> =
        written.chain(RoutePattern::all_paths()).map(|it| it.shape()).collect();
    let router = PatternRouter::new(Routing::GreedyLast, &service.routes);
    let is_redundant = |(pattern, route): &(&RoutePattern, &ServiceRoute)| {
        let others = router
            .overlapping(pattern)
            .into_iter()
            .filter(|it| it.0.precedence() < pattern.precedence());
        others.max_by_key(|it| it.0.precedence()).is_some_and(|(wider, theirs)| {
            let action = theirs.action.as_ref().map(|it| it.narrowed(wider, pattern));
            let has_trailing_slash = route.has_trailing_slash;
            wider.covers(pattern)
                && **route == ServiceRoute { action, has_trailing_slash, ..theirs.clone() }
        })
    };
    // Without its own route, `HEAD` would go to that of `GET`.
    let has_get = |it: &RoutePattern| {
        router
            .overlapping(&RoutePattern { verb: Verb::Get, path: it.path.clone() })
            .iter()
            .any(|it| it.0.verb == Verb::Get)
    };
    let implied = service.routes.iter().filter(|(it, route)| {
        route.documentation.is_none()
            && !written.contains(&it.shape())
            && !(it.verb == Verb::Head && has_get(it))
    });
    let redundant = Vec::from_iter(implied.filter(is_redundant).map(|it| it.0.clone()));
    redundant.iter().for_each(|it| drop(service.routes.remove(it)));
}

/// Gives each implied layer its part of each route that has requests beside the entry's own. Returns
/// whether it has added a route, of which another entry may need a part.
fn add_implied(all: &mut BTreeMap<String, PublishedRoute>, layers: &Layers<'_>) -> bool {
    let known: Vec<_> = all.values().cloned().collect();
    let router = PatternRouter::new(Routing::GreedyLast, known.iter().map(|it| (&it.pattern, it)));
    for implied in layers.all.iter().filter(|it| it.is_implied).flat_map(|it| &it.pattern) {
        for (pattern, _) in
            router.overlapping(implied).into_iter().filter(|it| !implied.covers(it.0))
        {
            let part = implied.intersection(pattern);
            let Some((wider, route)) = router.route_of(&part).filter(|it| !implied.covers(it.0))
            else {
                continue;
            };
            let has_trailing_slash =
                can_end_with_slash(&part) && (route.has_trailing_slash || wider.is_greedy());
            all.entry(part.shape()).or_insert(PublishedRoute {
                pattern: part,
                has_trailing_slash,
                ..route.clone()
            });
        }
        if all.len() > MAX_WITH_IMPLIED {
            break;
        }
    }
    all.len() > known.len()
}

/// A document's `{name}:suffix` has become `{name}`, whose validation such a route keeps.
fn widened(pattern: &RoutePattern) -> RoutePattern {
    let parts = pattern.path.split('/');
    let parts = parts.map(|it| if PathPart::suffixed(it).is_some() { "{any}" } else { it });
    RoutePattern { verb: pattern.verb, path: Vec::from_iter(parts).join("/") }
}

fn can_end_with_slash(pattern: &RoutePattern) -> bool {
    !pattern.is_greedy() && pattern.path != "/"
}

/// The documented route that a pattern resembles, if the pattern covers none. A misspelled path would
/// leave that route without its settings.
fn near_miss<'a>(
    pattern: &RoutePattern,
    document: &'a ApiDocument,
    documented: &PatternRouter<'_, ()>,
) -> Option<&'a RoutePattern> {
    let plain = |it: &RoutePattern| {
        let parts =
            it.path.split('/').map(|part| if part.starts_with('{') { "{any}" } else { part });
        parts.collect::<Vec<_>>().join("/")
    };
    let covers_any =
        |own: &RoutePattern| documented.overlapping(own).iter().any(|it| own.covers(it.0));
    let has_suffix = pattern.path.split('/').any(|it| PathPart::suffixed(it).is_some());
    if covers_any(pattern)
        || has_suffix && documented.route_of(pattern).is_some()
        || (!pattern.is_greedy() && covers_any(&beside(pattern)))
    {
        return None;
    }
    let documented = document.operations.iter().map(|it| &it.pattern);
    let paths: BTreeMap<_, _> =
        documented.filter(|it| it.shares_method(pattern)).map(|it| (plain(it), it)).collect();
    paths.get(likely(&plain(pattern), paths.keys().map(String::as_str))?).copied()
}
