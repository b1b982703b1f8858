//! Formats the differences between two definitions of an API, for every preview.

use serde_json::Value;

use turnpike_model::json::{text, written};

/// Maximum length of a value that is shown, in characters.
const MAX_SHOWN: usize = 60;
/// The same limit for a change that may let someone in, whose values must be readable.
const MAX_SHOWN_OF_OPENING: usize = 600;
/// Number of equal characters that are shown before two long values start to differ.
const CONTEXT: usize = 20;

/// Whether a difference may let someone in.
pub(super) fn is_opening(difference: &Value) -> bool {
    difference["opensAccess"] == true
}

/// One line for each difference. The node has sorted those that may let someone in first.
pub(super) fn lines<'a>(differences: impl IntoIterator<Item = &'a Value>) -> Vec<String> {
    let line = |difference: &Value| {
        let part = text(&difference["of"]);
        let line = match (text(&difference["member"]), difference.get("before")) {
            ("", None) => format!("+ {part}"),
            ("", Some(_)) => format!("- {part}"),
            _ => format!("~ {part}: {}", values(difference)),
        };
        if is_opening(difference) { line + "  (may let someone in)" } else { line }
    };
    differences.into_iter().map(line).collect()
}

/// A member with its old and its new value.
pub(super) fn values(difference: &Value) -> String {
    let [before, after] = ["before", "after"].map(|side| difference.get(side).map(written));
    let limit = if is_opening(difference) { MAX_SHOWN_OF_OPENING } else { MAX_SHOWN };
    let pairs = before.iter().flat_map(|it| it.chars()).zip(after.iter().flat_map(|it| it.chars()));
    let equal = pairs.take_while(|(one, other)| one == other).count();
    let skipped = if equal + CONTEXT > limit { equal - CONTEXT } else { 0 };
    let [before, after] = [before, after].map(|value| {
        let Some(value) = value else { return "nothing".to_owned() };
        let start = if skipped > 0 { "…" } else { "" };
        let end = if value.chars().count() > skipped + limit { "…" } else { "" };
        format!("{start}{}{end}", value.chars().skip(skipped).take(limit).collect::<String>())
    });
    format!("{}: {before} → {after}", text(&difference["member"]))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn differences_are_lines() {
        let long = |end: &str| "x".repeat(100) + end;
        let (clipped, context) = ("x".repeat(MAX_SHOWN), "x".repeat(CONTEXT));
        for (difference, expected) in [
            (json!({"member": "", "after": {}}), "+ GET /a".to_owned()),
            (json!({"member": "", "before": {}}), "- GET /a".to_owned()),
            (json!({"member": "key", "after": true}), "~ GET /a: key: nothing → true".to_owned()),
            (
                json!({"member": "key", "before": true, "after": false, "opensAccess": true}),
                "~ GET /a: key: true → false  (may let someone in)".to_owned(),
            ),
            (
                json!({"member": "uri", "before": long(""), "after": "y"}),
                format!("~ GET /a: uri: {clipped}… → y"),
            ),
            (
                json!({"member": "uri", "before": long("1"), "after": long("2")}),
                format!("~ GET /a: uri: …{context}1 → …{context}2"),
            ),
        ] {
            let mut difference = difference;
            difference["of"] = "GET /a".into();
            assert_eq!(lines([&difference]), [expected]);
        }
    }
}
