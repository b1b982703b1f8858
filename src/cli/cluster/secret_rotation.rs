//! The progress of a rotation of the cluster secret, in words.

use serde_json::Value;

use turnpike_model::json::{items, text};

/// The result of `turnpike cluster rotate-secret`.
pub(crate) fn rotated(response: &Value) -> String {
    let result = match response["changed"].as_bool() {
        Some(true) => "switched to the next cluster secret",
        _ => "no change was needed",
    };
    format!("{result}{}", lines(response))
}

/// The lines for the cluster's status, each after a line break. There are none if no rotation was
/// ever begun.
pub(crate) fn lines(secret: &Value) -> String {
    let Some(state) = state(secret) else { return String::new() };
    next_step(secret).map_or(format!("\n{state}"), |step| format!("\n{state}\nnext step: {step}"))
}

/// The secret in use, and what a rotation waits for.
pub(crate) fn state(secret: &Value) -> Option<String> {
    let mut parts = vec![format!("the cluster secret has the ID {}", secret["id"].as_str()?)];
    parts.extend(secret["next"].as_str().map(|next| format!("the next secret has the ID {next}")));
    let waiting = items(&secret["waiting"]).iter();
    parts.extend(waiting.map(|it| format!("node {} {}", it["node"], text(&it["why"]))));
    let left = secret["left"].as_u64().filter(|left| *left > 0);
    parts.extend(left.map(|left| format!("stored secrets left to re-encrypt: {left}")));
    Some(parts.join("; "))
}

/// What the operator has to do to continue a rotation.
pub(crate) fn next_step(secret: &Value) -> Option<&'static str> {
    match secret["state"].as_str()? {
        "distributing" => {
            Some("set next-cluster-secret on all nodes and restart them one at a time")
        }
        "ready" => Some("run `turnpike cluster rotate-secret`"),
        "switched" => Some(
            "set cluster-secret to the new secret, remove next-cluster-secret, and restart the \
             nodes one at a time",
        ),
        _ => None,
    }
}
