//! The settings that are valid, but may not do what their author expects.

use std::collections::BTreeSet;

use crate::document::ApiDocument;
use crate::file::Environment;
use crate::pattern::RoutePattern;
use crate::routes::{RouteLayer, Routes};

/// All warnings about a file.
pub(crate) fn all(
    file: &Environment,
    document: &ApiDocument,
    routes: &Routes,
    layers: &[RouteLayer<'_>],
) -> Vec<String> {
    let settings = &file.settings;
    let lacks_keys = routes.values().all(|route| !route.access.needs_key);
    let is_open = settings.allow.is_none() && routes.values().any(|route| route.access.is_open());
    let destinations = || layers.iter().filter_map(|layer| layer.destination.as_ref());
    let origins: BTreeSet<_> = destinations().map(|it| &it.origin).collect();
    let has_credential = settings.backend_credential.is_some();
    let no_keys = "this has no effect, because no route requires a key";
    let all = [
        (lacks_keys && !settings.plans.is_empty(), "plans", no_keys),
        (lacks_keys && settings.key_sources.is_some(), "key-sources", no_keys),
        (
            has_credential && is_open,
            "backend-credential",
            "anyone can use it through an open route",
        ),
        (
            has_credential && origins.len() > 1,
            "backend-credential",
            "the routes' own backends get it too",
        ),
    ];
    let found = all.into_iter().filter(|(applies, ..)| *applies);
    let found = found.map(|(_, key, problem)| file.error(&[key], problem));
    let of_routes = layers.iter().filter_map(|layer| {
        let parent = open_parent(layer, routes);
        let parent =
            parent.map(|it| format!("{it} itself stays less protected; add a route for it"));
        let problem = parent.or_else(|| unmeant(layer, &layers[0], document))?;
        Some(file.error(&["routes", layer.key], problem))
    });
    found.chain(of_routes).map(|warning| warning.to_string()).collect()
}

/// Describes a route whose `auth` misses the document's operations, or opens more of them than it says.
fn unmeant(layer: &RouteLayer<'_>, top: &RouteLayer<'_>, document: &ApiDocument) -> Option<String> {
    let (pattern, access, usual) = (layer.pattern?, layer.access.as_ref()?, top.access.as_ref()?);
    let documented = || document.operations.iter().map(|it| &it.pattern);
    let is_added = layer.destination.is_none() && !documented().any(|it| pattern.covers(it));
    if is_added && usual.admits_more_than(access) && !document.operations.is_empty() {
        return Some(
            "this protects none of the document's operations, and adds a route".to_owned(),
        );
    }
    let is_opened = |path: &str| documented().any(|it| it.path == path && pattern.includes(it));
    let (original, _) = document.widened.iter().find(|(_, path)| is_opened(path))?;
    let problem = format!("this opens more paths than the document's {original:.200}");
    access.admits_more_than(usual).then_some(problem)
}

/// The path above a route that protects all paths below it, if no key of `routes` has that path.
fn open_parent<'a>(layer: &RouteLayer<'a>, routes: &Routes) -> Option<&'a str> {
    let (pattern, access) = (layer.pattern?, layer.access.as_ref()?);
    let (path, _) = pattern.path.rsplit_once('/').filter(|(_, last)| last.ends_with("+}"))?;
    let parent = RoutePattern { verb: pattern.verb, path: path.to_owned() };
    let covering = routes.iter().filter(|(it, _)| it.covers(&parent));
    let (closest, route) = covering.max_by_key(|(it, _)| it.precedence())?;
    (!closest.is_same(&parent) && route.access.admits_more_than(access)).then_some(path)
}
