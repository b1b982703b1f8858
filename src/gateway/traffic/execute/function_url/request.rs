//! What a function URL accepts, and what its function gets.

use http::StatusCode;
use serde_json::Value;

use crate::execute::state::{Context, Outcome};
use crate::message::Request;
use turnpike_http::{Body, FieldValue, Headers, Known, Reply};
use turnpike_mapping::path;

/// A path as it is checked. In a URL, a `%` that begins no escape stands for itself.
pub(crate) fn with_escaped_percents(path: &str) -> String {
    let mut parts = path.split('%');
    let mut escaped = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let digits = part.as_bytes().get(..2);
        let is_escape = digits.is_some_and(|it| it.iter().all(u8::is_ascii_hexdigit));
        escaped.extend([if is_escape { "%" } else { "%25" }, part]);
    }
    escaped
}

/// Gives a request a new ID. A REST API's caller may choose it, but functions rely on a unique one.
#[cold]
pub(crate) fn renew_id(request: &mut Request, outcome: &mut Outcome) {
    request.head_mut().id = crate::ids::long();
    outcome.context_mut().changed_head(request);
}

/// The path as it was `sent`, without the part that names the URL. An address takes the first segment
/// for a stage, which a URL does not have.
pub(crate) fn path_of<'p>(sent: &'p str, stage: &str, rest: &'p str) -> &'p str {
    let before = sent.strip_suffix(rest).and_then(|it| it.strip_suffix(stage));
    let path = before.map_or(rest, |it| &sent[it.trim_end_matches('/').len()..]);
    if path.is_empty() { "/" } else { path }
}

/// Answers a preflight request of a URL that has CORS settings. A browser cannot sign one.
pub(crate) fn preflight(outcome: &mut Outcome) -> Reply {
    outcome.decided("CORS", |_| "preflight request, handled by the URL's CORS settings".to_owned());
    let mut headers = Headers::default();
    headers.append(Known::ContentType, FieldValue::JSON);
    Reply { status: StatusCode::OK, headers, body: Body::Empty }
}

/// Turns an HTTP API's event into a URL's. `cookie` is the header that the event lacks.
pub(crate) fn adapt_event(
    event: &mut Value,
    context: &Context,
    path: &str,
    cookie: Option<String>,
) {
    event["rawPath"] = path.into();
    event["requestContext"]["http"]["path"] = path::decoded(path).into();
    if context.caller.is_none() {
        event["requestContext"]["accountId"] = "anonymous".into();
    }
    let Some(headers) = event["headers"].as_object_mut() else { return };
    let client = context.received().client.as_ref();
    for (name, value) in [
        ("cookie", cookie),
        ("x-amzn-tls-cipher-suite", client.and_then(|it| it.cipher_suite())),
        ("x-amzn-tls-version", client.and_then(|it| it.version())),
    ] {
        match value {
            Some(value) => headers.insert(name.to_owned(), value.into()),
            None => headers.shift_remove(name),
        };
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_path_begins_behind_the_urls_id() {
        for (sent, stage, rest, expected) in [
            ("/", "", "", "/"),
            ("//", "", "", "//"),
            ("//a//b/", "a", "//b/", "//a//b/"),
            ("/$default/a", "$default", "/a", "/$default/a"),
            ("/_aws/execute-api/ID", "", "", "/"),
            ("/_aws/execute-api/ID/a%2Fb", "a%2Fb", "", "/a%2Fb"),
            ("/restapis/ID/$default/_user_request_/a", "$default", "/a", "/a"),
        ] {
            assert_eq!(path_of(sent, stage, rest), expected, "{sent}");
        }
    }
}
