//! The documentation page of a stage, which `turnpike_reference` renders.

use serde_json::Value;

/// The headers of a page. The page loads nothing, runs no script, and does not reveal its URL,
/// which may be signed.
pub fn headers() -> Vec<(&'static str, String)> {
    let policy = "default-src 'none'; style-src 'unsafe-inline'; img-src data:; base-uri 'none'; \
                  form-action 'none'";
    [
        ("content-security-policy", policy),
        ("x-content-type-options", "nosniff"),
        ("referrer-policy", "no-referrer"),
        ("cache-control", "private, no-store"),
    ]
    .map(|(name, value)| (name, value.to_owned()))
    .to_vec()
}

/// Renders an OpenAPI 3.0 document. `path` is the API's path on any node's gateway address.
pub fn render(document: &Value, path: &str) -> String {
    turnpike_reference::document_page(document, path)
}
