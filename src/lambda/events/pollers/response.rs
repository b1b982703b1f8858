//! Reads the partial batch response of a function.
//!
//! Source: "Success and failure conditions" for each event source, AWS Lambda Developer Guide.

use std::collections::HashSet;

use serde_json::Value;

/// The positions of the records that have failed, in ascending order. Returns `None` for a malformed
/// response, which fails the whole batch.
pub(super) fn failures(response: &[u8], identifiers: &[&str]) -> Option<Vec<usize>> {
    if response.trim_ascii().is_empty() {
        return Some(Vec::new());
    }
    let response: Value = serde_json::from_slice(response).ok()?;
    let is_empty = response.is_null() || response == "" || response == Value::Array(Vec::new());
    if !is_empty && !response.is_object() {
        return None;
    }
    let items = match &response["batchItemFailures"] {
        Value::Null => return Some(Vec::new()),
        items => items.as_array()?,
    };
    let named = items.iter().map(|item| item["itemIdentifier"].as_str());
    let mut named = named.collect::<Option<HashSet<_>>>()?;
    let failed = (0..identifiers.len()).filter(|at| named.remove(identifiers[*at])).collect();
    named.is_empty().then_some(failed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_are_read_by_the_rules_of_aws() {
        let listed = |items: &str| format!(r#"{{"batchItemFailures":{items}}}"#);
        let (c, a) = (r#"{"itemIdentifier":"c"}"#, r#"{"itemIdentifier":"a"}"#);
        for (response, expected) in [
            (String::new(), Some(vec![])),
            ("null".to_owned(), Some(vec![])),
            ("{}".to_owned(), Some(vec![])),
            (r#"{"statusCode":200}"#.to_owned(), Some(vec![])),
            (listed("null"), Some(vec![])),
            (listed("[]"), Some(vec![])),
            (listed(&format!("[{c},{a},{c}]")), Some(vec![0, 2])),
            ("{".to_owned(), None),
            (r#""done""#.to_owned(), None),
            (listed(a), None),
            (listed(r#"["a"]"#), None),
            (listed(r#"[{"itemIdentifier":""}]"#), None),
            (listed(r#"[{"itemIdentifier":null}]"#), None),
            (listed(r#"[{"id":"a"}]"#), None),
            (listed(&format!(r#"[{a},{{"itemIdentifier":"z"}}]"#)), None),
        ] {
            assert_eq!(failures(response.as_bytes(), &["a", "b", "c"]), expected, "{response}");
        }
    }
}
