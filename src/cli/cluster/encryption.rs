//! What is told of the operator's key: by `turnpike cluster rekey` and `turnpike cluster status`.

use serde_json::Value;

use turnpike_model::json::{items, text};

/// What came of a change of the key, in words.
pub(crate) fn rekeyed(answer: &Value) -> String {
    let key = text(&answer["key"]);
    let told = match answer["changed"].as_bool() {
        Some(true) => {
            format!("the cluster's secrets are now protected by the encryption key {key}")
        }
        _ => format!("no change was needed: the newest encryption key is {key}"),
    };
    let absent: Vec<String> = items(&answer["absent"]).iter().map(Value::to_string).collect();
    if absent.is_empty() {
        return told;
    }
    format!(
        "{told}\nthese nodes did not respond; give them the key before they start: {}",
        absent.join(", ")
    )
}

/// A line for the status of a cluster, if it has such a key.
pub(crate) fn state(encryption: &Value) -> Option<String> {
    let key = encryption["key"].as_str()?;
    let unreadable = encryption["unreadable"].as_u64().filter(|count| *count > 0);
    let unreadable = unreadable.map(|count| {
        format!(
            "; {count} can't be decrypted: they were restored from a backup and need the original \
             cluster's key"
        )
    });
    let unreadable = unreadable.unwrap_or_default();
    Some(match encryption["state"].as_str() {
        Some("locked") => {
            format!("secrets need the encryption key {key}, which this node does not have")
        }
        Some("waiting") => {
            let lacking = items(&encryption["lacking"]).iter();
            let lacking: Vec<String> =
                lacking.map(|one| format!("node {}: {}", one["node"], text(&one["why"]))).collect();
            let why = if lacking.is_empty() { "the leader".to_owned() } else { lacking.join("; ") };
            format!("the encryption key {key} is not in use yet; waiting for {why}")
        }
        Some("encrypting") => format!(
            "secrets are being encrypted with the encryption key {key}; {} remaining{unreadable}",
            encryption["left"]
        ),
        _ if unreadable.is_empty() => {
            format!("all secrets are encrypted with the encryption key {key}")
        }
        _ => format!("secrets are encrypted with the encryption key {key}{unreadable}"),
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn what_came_of_a_change_is_told_in_words() {
        for (answer, expected) in [
            (
                json!({"key": "ab", "changed": true, "absent": []}),
                "the cluster's secrets are now protected by the encryption key ab",
            ),
            (
                json!({"key": "ab", "changed": false, "absent": [2, 3]}),
                "no change was needed: the newest encryption key is ab\n\
                 these nodes did not respond; give them the key before they start: 2, 3",
            ),
        ] {
            assert_eq!(rekeyed(&answer), expected);
        }
    }

    #[test]
    fn the_status_says_what_is_left_and_for_whom_it_waits() {
        let lacking = json!([{"node": 2, "live": true, "why": "no response"}]);
        for (encryption, expected) in [
            (Value::Null, None),
            (
                json!({"key": "ab", "state": "waiting", "lacking": lacking}),
                Some("the encryption key ab is not in use yet; waiting for node 2: no response"),
            ),
            (
                json!({"key": "ab", "state": "encrypting", "left": 7}),
                Some("secrets are being encrypted with the encryption key ab; 7 remaining"),
            ),
            (
                json!({"key": "ab", "state": "complete", "left": 0, "unreadable": 0}),
                Some("all secrets are encrypted with the encryption key ab"),
            ),
            (
                json!({"key": "ab", "state": "complete", "left": 0, "unreadable": 2}),
                Some(
                    "secrets are encrypted with the encryption key ab; 2 can't be decrypted: they were restored from a backup and need the original cluster's key",
                ),
            ),
            (
                json!({"key": "ab", "state": "locked"}),
                Some("secrets need the encryption key ab, which this node does not have"),
            ),
        ] {
            assert_eq!(state(&encryption).as_deref(), expected);
        }
    }
}
