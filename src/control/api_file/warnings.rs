//! The settings that are valid, but may not do what their author expects.

use crate::document::ApiDocument;
use crate::file::Environment;
use crate::pattern::RoutePattern;
use crate::routes::{Layers, RouteLayer};
use turnpike_model::access::PatternRouter;
use turnpike_model::service::Service;

/// All warnings about a file. `documented` has the document's operations.
pub(crate) fn all(
    file: &Environment,
    (document, documented): (&ApiDocument, &PatternRouter<'_, ()>),
    service: &Service,
    layers: &Layers<'_>,
) -> Vec<String> {
    let (settings, routes) = (&file.settings, || service.routes.values());
    let lacks_keys = routes().all(|route| !route.auth.needs_key);
    let is_exposed = routes().any(|it| {
        it.auth.is_open() && service.allow_of(it).is_none() && it.credential_header.is_some()
    });
    let no_keys = "this has no effect, because no route requires a key";
    let all = [
        (
            lacks_keys && !(settings.plans.is_empty() && file.shared_plans.is_empty()),
            "plans",
            no_keys,
        ),
        (lacks_keys && settings.key_sources.is_some(), "key-sources", no_keys),
        (is_exposed, "backend-credential", "anyone can use it through an open route"),
    ];
    let found = all.into_iter().filter(|(applies, ..)| *applies);
    let found = found.map(|(_, key, problem)| file.error(&[key], problem));
    let of_routes =
        layers.all.iter().filter(|it| !it.is_implied).filter_map(|layer| {
            Some(file.error(
                &["routes", layer.key],
                unmeant(layer, &layers.all[0], document, documented)?,
            ))
        });
    found.chain(of_routes).map(|warning| warning.to_string()).collect()
}

/// Describes a route whose `auth` misses the document's operations, or opens more of them than it says.
fn unmeant(
    layer: &RouteLayer<'_>,
    top: &RouteLayer<'_>,
    document: &ApiDocument,
    documented: &PatternRouter<'_, ()>,
) -> Option<String> {
    let (pattern, auth, usual) =
        (layer.pattern.as_ref()?, layer.auth.as_ref()?, top.auth.as_ref()?);
    let covered = |pattern: &RoutePattern| {
        Vec::from_iter(
            documented
                .overlapping(pattern)
                .into_iter()
                .map(|it| it.0)
                .filter(|it| pattern.covers(it)),
        )
    };
    let is_added = !layer.has_destination()
        && covered(pattern).is_empty()
        && covered(&crate::routes::beside(pattern)).is_empty();
    if is_added && usual.admits_more_than(auth) && !document.operations.is_empty() {
        return Some(
            "this protects none of the document's operations, and adds a route".to_owned(),
        );
    }
    let opened = covered(pattern);
    let is_opened = |path: &str| opened.iter().any(|it| it.path == path && pattern.includes(it));
    let (original, _) = document.widened.iter().find(|(_, path)| is_opened(path))?;
    let problem = format!("this opens more paths than the document's {original:.200}");
    auth.admits_more_than(usual).then_some(problem)
}
