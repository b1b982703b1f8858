//! Selects the integration response that applies, and its status.

use std::borrow::Cow;

use http::StatusCode;
use serde_json::Value;

use crate::execute::state::Routed;
use crate::message::{Refusal, members};
use crate::stage::{CompiledResponse, Selector};

/// The response that a result selects: `selected_by`, which is a function's error message, or the
/// status if there is none (docs/internals/aws/responses.md#selection).
pub(super) fn select<'r>(
    responses: &'r [CompiledResponse],
    selected_by: Option<&str>,
    status: Option<i64>,
) -> Result<&'r CompiledResponse, Refusal> {
    let default = || responses.iter().find(|response| is_default(response));
    // Most integrations have only a default response, which needs no text to match.
    if responses.iter().all(is_default) {
        return default().ok_or_else(|| no_match(status));
    }
    let text = selected_by.map(Cow::Borrowed).or_else(|| Some(Cow::Owned(status?.to_string())));
    let Some(text) = text else { return default().ok_or_else(|| no_match(status)) };
    let mut matching = None;
    for response in responses {
        if !matches(response, &text)? {
            continue;
        }
        let is_own = |own: StatusCode| selected_by.is_none() && status == Some(own.as_u16().into());
        if response.status.is_some_and(is_own) {
            return Ok(response);
        }
        matching = matching.or(Some(response));
    }
    if let Some(response) = matching {
        return Ok(response);
    }
    let is_error = match selected_by {
        Some(message) => !message.is_empty(),
        None => status.is_some_and(|status| status >= 400),
    };
    match unusable(responses) {
        Some(reason) if is_error => Err(Refusal::configuration(reason)),
        _ => default().ok_or_else(|| no_match(status)),
    }
}

fn is_default(response: &CompiledResponse) -> bool {
    matches!(response.selector, Selector::Default)
}

fn matches(response: &CompiledResponse, text: &str) -> Result<bool, Refusal> {
    match &response.selector {
        Selector::Default | Selector::Unusable { .. } => Ok(false),
        Selector::Text(wanted) => Ok(wanted == text),
        Selector::Pattern(pattern) => pattern.is_match(text).map_err(|error| {
            Refusal::configuration(format_args!(
                "The selection pattern {} can't be used: {error}",
                pattern.as_str()
            ))
        }),
    }
}

/// Says which pattern can't be used, if there is one. An error that no other response is for could
/// be meant for that one, so it is not passed off as the default.
pub(super) fn unusable(responses: &[CompiledResponse]) -> Option<String> {
    responses.iter().find_map(|response| match &response.selector {
        Selector::Unusable { pattern, reason } => {
            Some(format!("The selection pattern {pattern} can't be used: {reason}"))
        }
        Selector::Default | Selector::Pattern(_) | Selector::Text(_) => None,
    })
}

fn no_match(status: Option<i64>) -> Refusal {
    Refusal::configuration(format_args!(
        "No match for output mapping and no default output mapping configured. Endpoint Response Status Code: {}",
        status.map(|status| status.to_string()).unwrap_or_default()
    ))
}

/// Checks that the method declares the status.
pub(super) fn declared(status: StatusCode, routed: &Routed) -> Result<StatusCode, Refusal> {
    match routed.method.responses.contains(&status) {
        true => Ok(status),
        false => Err(Refusal::configuration(format_args!(
            "Output mapping refers to an invalid method response: {}",
            status.as_u16()
        ))),
    }
}

/// The text that selects among the responses of a function: its error message, or an empty text
/// (docs/internals/aws/responses.md#selection).
pub(super) fn error_message(body: &[u8]) -> String {
    const MESSAGE: &str = "errorMessage";
    match members(body, &[MESSAGE]).and_then(|mut answer| answer.remove(MESSAGE)) {
        Some(Value::String(message)) => message,
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use turnpike_mapping::pattern::Pattern;

    /// The status of the response that is selected; its selector is empty for the default, and
    /// begins with `=` for a text.
    fn selected(
        responses: &[(u16, &str)],
        selected_by: Option<&str>,
        status: Option<i64>,
    ) -> Option<u16> {
        let response = |(status, selector): &(u16, &str)| CompiledResponse {
            status: StatusCode::from_u16(*status).ok(),
            selector: match (*selector, selector.strip_prefix('=')) {
                ("", _) => Selector::Default,
                (_, Some(text)) => Selector::Text(text.to_owned()),
                (pattern, None) => match Pattern::whole(pattern) {
                    Ok(pattern) => Selector::Pattern(pattern),
                    Err(error) => Selector::Unusable {
                        pattern: pattern.to_owned(),
                        reason: error.to_string(),
                    },
                },
            },
            headers: Vec::new(),
            content_handling: None,
            templates: Vec::new(),
            selection: None,
        };
        let responses: Vec<_> = responses.iter().map(response).collect();
        let selected = select(&responses, selected_by, status);
        selected.ok().and_then(|response| Some(response.status?.as_u16()))
    }

    #[test]
    fn responses_are_selected_by_errors_and_statuses() {
        let not_found = [(200, ""), (404, "NotFound.*"), (500, "^(?!NotFound).+$")];
        let broken = [(200, ""), (404, "NotFound.*"), (500, "(")];
        for (responses, selected_by, status, expected) in [
            (&not_found[..], Some("NotFound: x"), Some(200), Some(404)),
            (&not_found, Some("Other: x"), Some(200), Some(500)),
            (&not_found, Some(""), Some(200), Some(200)),
            (&[(200, ""), (405, ".*four.*"), (502, ".+")], Some("four"), Some(200), Some(405)),
            (&[(200, "=4.4"), (201, "=404")], None, Some(404), Some(201)),
            (&[(200, r"2\d\d"), (500, "")], None, Some(1204), Some(500)),
            (&[(200, r"2\d\d")], None, Some(404), None),
            // Of several that match, the one with the same status is meant.
            (&[(400, r"4\d\d"), (404, r"4\d\d"), (500, "")], None, Some(404), Some(404)),
            (&[(400, r"4\d\d"), (404, r"4\d\d"), (500, "")], None, Some(403), Some(400)),
            (&[(200, ""), (404, "x")], None, None, Some(200)),
            // An error could be meant for the pattern that can't be used.
            (&broken, Some("NotFound: x"), Some(200), Some(404)),
            (&broken, Some("Other: x"), Some(200), None),
            (&broken, Some(""), Some(200), Some(200)),
            (&broken, None, Some(204), Some(200)),
            (&broken, None, Some(404), None),
        ] {
            let found = selected(responses, selected_by, status);
            assert_eq!(found, expected, "{responses:?} {selected_by:?} {status:?}");
        }
    }

    #[test]
    fn functions_select_by_the_message_of_their_error() {
        let deep = "[".repeat(200) + &"]".repeat(200);
        for (body, expected) in [
            (r#"{"errorMessage": "Error: no", "errorType": "E"}"#, "Error: no"),
            (&format!(r#"{{"errorMessage": "no", "stack": {deep}}}"#), "no"),
            (r#"{"errorMessage": 5}"#, ""),
            (r#"{"statusCode": 400}"#, ""),
            (r#"["errorMessage"]"#, ""),
            (r#"{"errorMessage": "half"#, ""),
            ("", ""),
        ] {
            assert_eq!(error_message(body.as_bytes()), expected, "{body}");
        }
    }
}
