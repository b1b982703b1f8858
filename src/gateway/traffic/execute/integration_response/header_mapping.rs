//! The header mappings of an integration response.

use std::borrow::Cow;

use bytes::Bytes;
use http::HeaderValue;
use serde_json::Value;

use super::Received;
use crate::execute::state::Context;
use crate::execute::transform::body_search::{in_body, with_paths};
use crate::execute::transform::sources::Sources;
use crate::message::Refusal;
use crate::stage::CompiledResponse;
use turnpike_http::{Body, FieldValue, Headers};
use turnpike_mapping::document::{Document, Unread};
use turnpike_mapping::jsonpath::Limit;
use turnpike_mapping::parameters::{BodyError, ResponseSource};

/// Number of header fields that later phases add to the response to a request. Responses to
/// messages get none.
const ADDED_LATER: usize = 4;

/// Evaluates a response's header mappings. `error` is the message of the function's error, if the
/// integration is a function.
pub(super) async fn map(
    response: &CompiledResponse,
    received: &Received,
    error: Option<&str>,
    context: &Context,
) -> Result<Headers, Refusal> {
    let Received { headers, body, .. } = received;
    let more = if context.kind.is_websocket() { 0 } else { ADDED_LATER };
    let mut mapped = Headers::with_capacity(response.headers.len() + more);
    let refused =
        |error| Refusal::configuration(format_args!("Unable to transform response: {error}"));
    let reads_body =
        response.headers.iter().any(|(_, source)| matches!(source, ResponseSource::Body(_)));
    let opened = match error.filter(|_| reads_body) {
        Some(message) => opened(body, message).map_err(|error| refused(error.into()))?,
        None => None,
    };
    let body = opened.as_ref().unwrap_or(body);
    let mut evaluate = || {
        for (name, source) in &response.headers {
            let value = value(source, headers, body, context).map_err(refused)?;
            if let Some(value) = value.and_then(|value| HeaderValue::from_str(&value).ok()) {
                mapped.set(name.clone(), value);
            }
        }
        Ok(())
    };
    match reads_body {
        true => {
            let paths = response.headers.iter().filter_map(|(_, source)| match source {
                ResponseSource::Body(path) => path.as_ref(),
                _ => None,
            });
            Box::pin(with_paths(&Body::Whole(body.clone()), paths, context, evaluate)).await?;
        }
        false => evaluate()?,
    }
    Ok(mapped)
}

fn value<'r>(
    source: &'r ResponseSource,
    headers: &'r Headers,
    body: &'r Bytes,
    context: &'r Context,
) -> Result<Option<Cow<'r, str>>, BodyError> {
    let value = match source {
        ResponseSource::Header(name) => headers.last_text(name).map(Cow::Borrowed),
        ResponseSource::HeaderAll(name) => {
            let values: Vec<&str> = headers.all(name).filter_map(FieldValue::text).collect();
            Some(Cow::Owned(values.join(",")))
        }
        ResponseSource::Context(name) => context.variable(name),
        ResponseSource::Request(source) => {
            Sources::new(context).text_within_limits(source)?.map(Cow::Owned)
        }
        ResponseSource::Constant(value) => Some(Cow::Borrowed(value.as_str())),
        ResponseSource::Body(path) => in_body(body, path.as_ref())?.map(Cow::Owned),
    };
    Ok(value.filter(|value| !value.is_empty()))
}

/// If a function's error message is itself JSON, the body with that JSON in its place: header
/// mappings can select values inside it.
fn opened(body: &[u8], message: &str) -> Result<Option<Bytes>, Limit> {
    let Some(inner @ (Value::Object(_) | Value::Array(_))) = parsed(message.as_bytes())? else {
        return Ok(None);
    };
    let Some(mut answer) = parsed(body)? else { return Ok(None) };
    let Some(place) = answer.get_mut("errorMessage") else { return Ok(None) };
    *place = inner;
    Ok(Some(Bytes::from(answer.to_string())))
}

/// The value of a text, or `None` if it is not JSON.
fn parsed(text: &[u8]) -> Result<Option<Value>, Limit> {
    match Document::read(text).and_then(|document| Ok(document.json()?)) {
        Ok(value) => Ok(Some(value)),
        Err(Unread::NotJson) => Ok(None),
        Err(Unread::TooDeep(error)) => Err(error.into()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mappings_reach_into_messages_that_are_json() {
        for (message, expected) in [
            (
                r#"{"httpStatus":400}"#,
                Some(r#"{"errorMessage":{"httpStatus":400},"errorType":"E"}"#),
            ),
            ("[1]", Some(r#"{"errorMessage":[1],"errorType":"E"}"#)),
            ("5", None),
            ("Error: no", None),
            ("", None),
        ] {
            let body = serde_json::json!({"errorMessage": message, "errorType": "E"}).to_string();
            let opened = opened(body.as_bytes(), message).expect("no limit is met");
            assert_eq!(opened.as_deref(), expected.map(str::as_bytes), "{message}");
        }
        assert_eq!(opened(b"{}", "{}"), Ok(None));
        let deep = "[".repeat(200) + &"]".repeat(200);
        assert!(matches!(opened(b"{}", &deep), Err(Limit::Body(_))));
    }
}
