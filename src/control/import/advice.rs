//! Describes what an import keeps, and the options that affect nothing.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::options::{BasePath, Options};
use turnpike_apigateway::adapter::{Document, Operation};
use turnpike_model::json::{items, text};
use turnpike_model::rest::Verb;

/// Maximum number of parts that one line names.
const MAX_NAMED: usize = 3;

/// The warning about a backend that no operation uses.
pub(crate) fn unused_backend(options: &Options, document: &Document) -> Option<String> {
    options.backend.as_ref().filter(|_| !document.uses_backend())?;
    Some(
        "--backend has no effect, because every operation has an integration, which keeps its own \
         backend; remove x-amazon-apigateway-integration, or export without --extensions"
            .to_owned(),
    )
}

/// The warning about a backend that applies only to some operations of a document, before it is adapted.
pub(crate) fn other_backends(options: &Options, document: &Document) -> Option<String> {
    options.backend.as_ref()?;
    let operations = document.operations(options.base_path.skipped());
    operations.iter().find(|it| !it.has_integration)?;
    let others = operations.iter().filter(|it| it.is_http_proxy);
    let others: Vec<_> = others.map(|it| format!("{} {}", it.method, it.path)).collect();
    let names: Vec<_> = others.iter().map(String::as_str).collect();
    (!names.is_empty()).then(|| {
        format!(
            "--backend does not apply to {}, because an integration keeps its own backend",
            listed(&names)
        )
    })
}

/// The warning about `--allow-unprotected` if the API keeps a key requirement that it may have meant.
pub(crate) fn kept_protection(options: &Options, planned: &Value) -> Option<String> {
    let keeps_key = items(&planned["kept"]).iter().any(|it| it["member"] == "apiKeyRequired");
    (options.allow_unprotected && keeps_key).then(|| {
        "--allow-unprotected removes only the key requirements that an import has recorded; to remove \
         the others, use `security: []` or --mode overwrite".to_owned()
    })
}

/// The warnings about the other options that affect nothing.
pub(crate) fn unused_options(
    options: &Options,
    document: &Document,
    operations: &[Operation],
) -> Vec<String> {
    let has_input = operations.iter().any(|it| it.needs_parameters || it.has_body);
    let has_proxy = operations.iter().any(|it| it.is_http_proxy);
    let is_shifted = options.base_path != BasePath::Ignore;
    let mut warnings = Vec::new();
    for (option, is_unused, cause) in [
        (
            "--validate",
            options.validate && !has_input,
            "no operation has a required parameter or a body",
        ),
        (
            "--websocket-passthrough",
            options.websocket_passthrough && !has_proxy,
            "no operation has an HTTP proxy integration",
        ),
        (
            "--base-path",
            is_shifted && document.prefix(options.base_path.skipped()).is_empty(),
            "it leaves nothing of the document's base path",
        ),
    ] {
        if is_unused {
            warnings.push(format!("{option} has no effect, because {cause}"));
        }
    }
    warnings
}

/// The note about a route for all paths that does not cover the root.
pub(crate) fn missing_root(options: &Options, operations: &[Operation]) -> Option<String> {
    let is_greedy = |path: &str| path.starts_with("/{") && path.ends_with("+}");
    options.route.iter().find(|(verb, path)| *verb == Verb::Any && is_greedy(path))?;
    let note = "a greedy route does not match the path /; to proxy it too, add --route 'ANY /'";
    operations.iter().all(|it| it.path != "/").then(|| note.to_owned())
}

/// One line for each setting that the import keeps, with the parts that have it.
pub(crate) fn kept(planned: &Value) -> Vec<String> {
    let mut parts = BTreeMap::<&str, Vec<&str>>::new();
    for kept in items(&planned["kept"]) {
        parts.entry(text(&kept["member"])).or_default().push(text(&kept["of"]));
    }
    let line = |(member, parts): (&str, Vec<&str>)| match member {
        "" => listed(&parts),
        member => format!("{member} of {}", listed(&parts)),
    };
    parts.into_iter().map(line).collect()
}

/// One line for each setting that new routes get from an existing one.
pub(crate) fn inherited(planned: &Value) -> Vec<String> {
    let mut routes = BTreeMap::<_, Vec<&str>>::new();
    for it in items(&planned["inherited"]) {
        let origin = (text(&it["setting"]), text(&it["from"]));
        routes.entry(origin).or_default().push(text(&it["route"]));
    }
    let line = |((setting, from), routes): ((&str, &str), Vec<&str>)| {
        format!("{setting} of {from} also applies to the new {}", listed(&routes))
    };
    routes.into_iter().map(line).collect()
}

fn listed(names: &[&str]) -> String {
    match names.split_at_checked(MAX_NAMED) {
        Some((first, rest)) if !rest.is_empty() => {
            format!("{} and {} more", first.join(", "), rest.len())
        }
        _ => names.join(", "),
    }
}
