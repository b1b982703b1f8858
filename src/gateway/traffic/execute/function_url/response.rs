//! How a function's result or stream becomes the response of its URL.

use base64::Engine;
use base64::alphabet::STANDARD;
use base64::engine::general_purpose::{GeneralPurpose, NO_PAD};
use bytes::Bytes;
use http::StatusCode;
use serde::de::IgnoredAny;
use serde_json::{Map, Value};
use tokio::time::Instant;

use crate::execute::function_response::proxy_answer::{
    DELIMITER, Malformed, ProxyAnswer, Response, inferred, result_members,
};
use crate::execute::function_response::streamed_answer::Pieces;
use crate::execute::offload;
use crate::execute::state::{Context, Mapped, Outcome};
use crate::message::{Refusal, members};
use turnpike_http::client::backend::Answer;
use turnpike_http::{Body, FieldValue, Known, Name, Reply};

/// The content type by which a runtime says that its stream begins with a head.
const WITH_HEAD: &str = "application/vnd.awslambda.http-integration-response";
const OCTETS: &str = "application/octet-stream";
const HEAD: [&str; 3] = ["statusCode", "headers", "cookies"];
const LENIENT: GeneralPurpose =
    GeneralPurpose::new(&STANDARD, NO_PAD.with_decode_allow_trailing_bits(true));

/// Reads the result of a function whose URL buffers.
pub(crate) fn of_result(payload: &[u8]) -> Result<Response, Refusal> {
    let found =
        result_members(payload, &["statusCode", "headers", "cookies", "body", "isBase64Encoded"]);
    let Some(mut found) = found.filter(has_status) else {
        if serde_json::from_slice::<IgnoredAny>(payload).is_ok() {
            return inferred(payload);
        }
        // The handler streams. As at AWS, a head applies, but its body is lost.
        let end = memchr::memmem::find(payload, &DELIMITER);
        return Ok(match end.and_then(|end| head(members(&payload[..end], &HEAD)?).ok()) {
            Some(head) => (head.status(), head.fields()?, Bytes::new()),
            None => {
                let kind =
                    if payload.is_empty() { FieldValue::JSON } else { FieldValue::trusted(OCTETS) };
                let headers = ProxyAnswer::default().fields_or(kind)?;
                (StatusCode::OK, headers, Bytes::copy_from_slice(payload))
            }
        });
    };
    let text = match found.swap_remove("body") {
        None | Some(Value::Null) => String::new(),
        Some(Value::String(text)) => text,
        Some(other) => other.to_string(),
    };
    let is_base64 = found.swap_remove("isBase64Encoded").is_some_and(|it| {
        it == true || it.as_str().is_some_and(|it| it.eq_ignore_ascii_case("true"))
    });
    let (head, body) = (head(found)?, if is_base64 { decoded(text)? } else { text.into() });
    Ok((head.status(), head.fields_or(FieldValue::JSON)?, body))
}

/// Reads the start of the response of a function whose URL streams.
pub(crate) async fn of_stream(
    answer: Answer,
    deadline: Instant,
    context: &Context,
) -> Result<Mapped, Refusal> {
    let stated = answer.headers.last_text(Known::ContentType).unwrap_or(OCTETS);
    let (mut found, kind) = match &answer.body {
        // The handler does not stream. As at AWS, its head applies, and the whole result is the body.
        Body::Whole(result) if !result.is_empty() => {
            let found = offload::scan(context, result, |it| members(it, &HEAD)).await?;
            (found.filter(has_status), stated)
        }
        Body::Stream { .. } => (None, stated),
        Body::Whole(_) | Body::Empty => (None, OCTETS),
    };
    let has_head = kind.split(';').next().is_some_and(|it| it.trim() == WITH_HEAD);
    let mut pieces = Pieces::new(answer.body, deadline, None);
    let text = if has_head { Some(pieces.head().await?) } else { None };
    if let Some(text) = &text {
        found = Some(members(text, &HEAD).ok_or(Malformed)?);
    }
    let kind = FieldValue::new(if has_head { OCTETS } else { kind })
        .filter(|_| text.is_none())
        .unwrap_or(FieldValue::JSON);
    Ok(pieces.respond(&head(found.unwrap_or_default())?, kind)?)
}

fn has_status(result: &Map<String, Value>) -> bool {
    result.get("statusCode").is_some_and(|it| !it.is_null())
}

fn head(mut found: Map<String, Value>) -> Result<ProxyAnswer, Malformed> {
    let headers = found.get_mut("headers").and_then(Value::as_object_mut);
    for value in headers.into_iter().flat_map(Map::values_mut) {
        if value.is_array() || value.is_object() {
            *value = as_in_java(value).into();
        }
    }
    ProxyAnswer::with_cookies(found)
}

/// A value as Lambda writes it into a header. The JSON parser limits the depth.
fn as_in_java(value: &Value) -> String {
    match value {
        Value::String(text) => text.clone(),
        Value::Array(items) => {
            format!("[{}]", Vec::from_iter(items.iter().map(as_in_java)).join(", "))
        }
        Value::Object(all) => {
            let pairs = all.iter().map(|(name, value)| format!("{name}={}", as_in_java(value)));
            format!("{{{}}}", Vec::from_iter(pairs).join(", "))
        }
        other => other.to_string(),
    }
}

/// Decodes base64 in either alphabet, and skips all other characters.
fn decoded(text: String) -> Result<Bytes, Malformed> {
    let mut digits = text.into_bytes();
    digits.retain_mut(|digit| {
        *digit = match *digit {
            b'-' => b'+',
            b'_' => b'/',
            other => other,
        };
        digit.is_ascii_alphanumeric() || matches!(digit, b'+' | b'/')
    });
    digits.truncate(digits.len() - usize::from(digits.len() % 4 == 1));
    LENIENT.decode(digits).map(Bytes::from).map_err(|_| Malformed)
}

/// Whether a function's header gets the prefix `x-amzn-Remapped-`.
pub(crate) fn is_renamed(name: &Name<'_>) -> bool {
    use Known::{Connection, Date, Server, WwwAuthenticate};
    matches!(name.known(), Some(Connection | Date | Server | WwwAuthenticate))
}

/// Adds the CORS headers and the IDs of any response.
pub(crate) fn mark(reply: &mut Reply, outcome: &Outcome) {
    let context = outcome.context();
    let cors = context.deployed().and_then(|deployed| deployed.cors.as_ref());
    // The function's own CORS headers stay.
    cors.inspect(|cors| cors.add(context.head(), &mut reply.headers));
    for (name, value) in [
        (Known::RequestId, Some(&context.request_id())),
        (Known::TraceId, outcome.trace_id.as_ref()),
    ] {
        value.and_then(FieldValue::new).inspect(|value| reply.headers.set(name, *value));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_become_responses_as_in_the_recordings() {
        let (json, octets) =
            ("Content-Type=application/json", "Content-Type=application/octet-stream");
        for (result, expected) in [
            (r#""hello""#, format!("200 {json} hello")),
            ("null", format!("200 {json} null")),
            (r#"{"body":"a"}"#, format!(r#"200 {json} {{\"body\":\"a\"}}"#)),
            (r#"{"statusCode":"418","other":1}"#, format!("418 {json} ")),
            (r#"{"statusCode":302,"headers":{"a":"/"},"body":{}}"#, format!("302 a=/ {json} {{}}")),
            (r#"{"statusCode":200,"body":[1,true]}"#, format!("200 {json} [1,true]")),
            (r#"{"statusCode":200,"body":7}"#, format!("200 {json} 7")),
            (
                r#"{"statusCode":200,"headers":{"a":{"bad":true},"b":["c",1],"d":null}}"#,
                format!("200 a={{bad=true}} b=[c, 1] {json} "),
            ),
            (
                r#"{"statusCode":200,"headers":{"set-cookie":"a=1"},"cookies":["b=2"]}"#,
                format!("200 set-cookie=a=1 Set-Cookie=b=2 {json} "),
            ),
            (r#"{"statusCode":200,"body":"YQ==","isBase64Encoded":true}"#, format!("200 {json} a")),
            (
                r#"{"statusCode":200,"body":"!!!not-base64!!!","isBase64Encoded":true}"#,
                format!(r"200 {json} \x9e\x8b~m\xab\x1e\xeb"),
            ),
            ("{\"statusCode\":201}\0\0\0\0\0\0\0\0lost", format!("201 {json} ")),
            ("PK\0\0\0\0\0\0\0\0", format!("200 {octets} PK{}", r"\x00".repeat(8))),
            ("", format!("200 {json} ")),
            (
                r#"{"statusCode":403,"body":"\ud83d\ude00\ude00\\ud83d\ud83d"}"#,
                format!(r"403 {json} \xf0\x9f\x98\x80\xef\xbf\xbd\\ud83d\xef\xbf\xbd"),
            ),
            (r#"{"statusCode":700}"#, "502".to_owned()),
            (r#"{"statusCode":200,"headers":{"a":["\n"]}}"#, "502".to_owned()),
        ] {
            let shown = match of_result(result.as_bytes()) {
                Ok((status, headers, body)) => {
                    let fields = headers.texts().expect("text").into_iter();
                    let fields: String = fields.map(|(name, it)| format!("{name}={it} ")).collect();
                    format!("{} {fields}{}", status.as_u16(), body.escape_ascii())
                }
                Err(refusal) => refusal.status.as_u16().to_string(),
            };
            assert_eq!(shown, expected, "{result}");
        }
    }
}
