//! The result of a try-it call. The API's response is always shown as text.

use std::borrow::Cow;

use http::StatusCode;
use maud::{Markup, html};
use serde_json::Value;

use crate::call::CallResponse;
use crate::failure::Result;
use turnpike_reference::text_block;

/// Maximum size of a JSON body that is indented and highlighted, in bytes. Both multiply its size.
const MAX_FORMATTED: usize = 32 * 1024;

/// The place of the result before the first call.
pub(super) fn placeholder() -> Markup {
    html! { .card.try-result { p .muted { "The response appears here. The call counts like any other." } } }
}

pub(super) fn render(outcome: &Result<CallResponse>) -> Markup {
    html! {
        #try-result .card.try-result {
            @match outcome {
                Ok(response) => (shown(response)),
                Err(failure) => (failure.banner()),
            }
        }
    }
}

fn shown(response: &CallResponse) -> Markup {
    let reason = StatusCode::from_u16(response.status).ok().and_then(|it| it.canonical_reason());
    let headers: Vec<_> =
        response.headers.iter().map(|(name, it)| format!("{name}: {it}")).collect();
    html! {
        .titled {
            h3 .failed[response.status >= 400] { (response.status) " " (reason.unwrap_or_default()) }
            span .muted { (response.latency.as_millis()) " ms" }
        }
        details { summary { "Headers" } (text_block(&headers.join("\n"), false)) }
        @match body_text(&response.body) {
            Some(_) if response.body.is_empty() => p .muted { "The response has no body." },
            Some((text, is_json)) => (text_block(&text, is_json)),
            None => p .muted { "The body is binary: " (response.body.len()) " bytes." },
        }
        @if !response.is_complete {
            p .muted { "Only the start of the body is shown. Use your own client to get all of it." }
        }
    }
}

/// The body as text, and whether it is JSON. Returns `None` for binary data.
fn body_text(body: &[u8]) -> Option<(Cow<'_, str>, bool)> {
    let text = match str::from_utf8(body) {
        Ok(text) => text,
        // A truncated body can end within a character.
        Err(error) if error.error_len().is_none() => {
            str::from_utf8(&body[..error.valid_up_to()]).ok()?
        }
        Err(_) => return None,
    };
    let json = (text.len() <= MAX_FORMATTED).then(|| serde_json::from_str::<Value>(text).ok());
    let without_spaces = |text: &str| text.split_whitespace().collect::<String>();
    Some(match json.flatten().map(|json| format!("{json:#}")) {
        // Parsing rounds long numbers and drops repeated keys, which would misreport the response.
        Some(indented) if without_spaces(&indented) == without_spaces(text) => {
            (indented.into(), true)
        }
        Some(_) => (text.into(), true),
        None if text.contains('\0') => return None,
        None => (text.into(), false),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_body_is_indented_only_if_that_changes_nothing_else() {
        for (body, expected) in [
            (&br#"{"b": 1,"a":2}"#[..], Some(("{\n  \"b\": 1,\n  \"a\": 2\n}", true))),
            (br#"{"a":1,"a":2}"#, Some((r#"{"a":1,"a":2}"#, true))),
            (b"<p>", Some(("<p>", false))),
            (b"cut \xc3", Some(("cut ", false))),
            (b"\x89PNG", None),
            (b"PK\0", None),
        ] {
            let found = body_text(body);
            assert_eq!(found.as_ref().map(|(text, is_json)| (&**text, *is_json)), expected);
        }
    }
}
