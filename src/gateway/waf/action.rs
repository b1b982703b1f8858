//! The actions that rules apply to matching requests.

use std::sync::Arc;

use bytes::Bytes;
use http::StatusCode;
use serde_json::Value;
use turnpike_http::{FieldValue, Headers, Known, Name};

use crate::addresses::header_name;
use crate::definition::{Invalid, Problem, choice, invalid, items, one_of, text, unsupported};

/// Maximum number of headers that an action adds, as at AWS.
const MAX_HEADERS: usize = 10;
/// Maximum length of a custom response's body in bytes, as at AWS.
const MAX_BODY: usize = 10_240;
/// The prefix of the headers that rules insert into requests.
const INSERTED_PREFIX: &str = "x-amzn-waf-";
/// The headers that describe the body or the connection, or that the gateway adds to responses.
const RESERVED: [&str; 13] = [
    "Content-Type",
    "Content-Length",
    "Transfer-Encoding",
    "Trailer",
    "TE",
    "Connection",
    "Proxy-Connection",
    "Keep-Alive",
    "Upgrade",
    "Date",
    "x-amzn-RequestId",
    "x-amz-apigw-id",
    "apigw-requestid",
];

/// Names and values of headers, which are known to be valid.
pub type HeaderList = Vec<(Name<'static>, String)>;

/// A rule's action.
pub enum Action {
    /// Ends the inspection, and inserts these headers into the request.
    Allow(HeaderList),
    /// Inserts these headers, and continues the inspection.
    Count(HeaderList),
    /// Rejects the request.
    Block(Option<Arc<CustomResponse>>),
}

/// The response that replaces `WAF_FILTERED`.
#[derive(Debug)]
pub struct CustomResponse {
    /// The status.
    pub status: StatusCode,
    headers: HeaderList,
    /// The body, which may be empty.
    pub body: Bytes,
}

impl Action {
    /// Reads an action. `bodies` are the `CustomResponseBodies` that it may name.
    pub(crate) fn new(action: &Value, bodies: &Value) -> Result<Self, Problem> {
        let (kind, settings) = choice(action, "an action")?;
        Ok(match (kind, &settings["CustomResponse"]) {
            ("Allow", _) => Self::Allow(inserted(settings)?),
            ("Count", _) => Self::count(settings)?,
            ("Block", Value::Null) => Self::Block(None),
            ("Block", response) => Self::Block(Some(CustomResponse::new(response, bodies)?.into())),
            (other, _) => return unsupported(other),
        })
    }

    /// Reads a `CountAction`.
    pub(crate) fn count(settings: &Value) -> Result<Self, Invalid> {
        Ok(Self::Count(inserted(settings)?))
    }

    /// Returns the action's name: `ALLOW`, `COUNT` or `BLOCK`.
    pub fn name(&self) -> &'static str {
        match self {
            Self::Allow(_) => "ALLOW",
            Self::Count(_) => "COUNT",
            Self::Block(_) => "BLOCK",
        }
    }

    /// The headers that the action inserts into the request.
    pub fn inserted(&self) -> &[(Name<'static>, String)] {
        match self {
            Self::Allow(headers) | Self::Count(headers) => headers,
            Self::Block(_) => &[],
        }
    }
}

impl CustomResponse {
    fn new(response: &Value, bodies: &Value) -> Result<Self, Invalid> {
        let code = response["ResponseCode"].as_u64().filter(|code| (200..600).contains(code));
        let Some(status) = code.and_then(|it| StatusCode::from_u16(it.try_into().ok()?).ok())
        else {
            return invalid("ResponseCode must be between 200 and 599");
        };
        let mut headers = headers(&response["ResponseHeaders"], "")?;
        // The control plane rejects these headers, but a stored definition must stay in force.
        headers.retain(|(name, _)| !RESERVED.iter().any(|reserved| name.is(reserved)));
        let Some(key) = response["CustomResponseBodyKey"].as_str() else {
            return Ok(Self { status, headers, body: Bytes::new() });
        };
        let body = &bodies[key];
        if body.is_null() {
            return invalid(format!("CustomResponseBodies has no body {key:?}; add it"));
        }
        let types = [
            ("TEXT_PLAIN", "text/plain"),
            ("TEXT_HTML", "text/html"),
            ("APPLICATION_JSON", "application/json"),
        ];
        let content_type = one_of(body, "ContentType", &types)?;
        let content = text(body, "Content")?;
        if content.len() > MAX_BODY {
            return Err(Invalid::Limit(format!("the body {key:?} exceeds {MAX_BODY} bytes")));
        }
        // HTTP forbids a body with these statuses (RFC 9110, 15.3.5, 15.3.6 and 15.4.5).
        if matches!(status.as_u16(), 204 | 205 | 304) {
            return Ok(Self { status, headers, body: Bytes::new() });
        }
        headers.push((Known::ContentType.into(), content_type.to_owned()));
        Ok(Self { status, headers, body: Bytes::copy_from_slice(content.as_bytes()) })
    }

    /// The response's headers.
    pub fn headers(&self) -> Headers {
        let mut headers = Headers::with_capacity(self.headers.len() + 2);
        self.headers.iter().for_each(|(name, value)| headers.append_text(name, value));
        headers
    }
}

/// Returns `true` if a custom response cannot set this header.
pub fn is_reserved_header(name: &str) -> bool {
    RESERVED.iter().any(|reserved| reserved.eq_ignore_ascii_case(name))
}

/// Returns `true` if a backend could take this header for one that a rule has inserted. Backends
/// that follow CGI do not distinguish underscores from hyphens.
#[inline]
pub fn has_inserted_prefix(name: &Name<'_>) -> bool {
    name.resembles_start(INSERTED_PREFIX)
}

fn inserted(settings: &Value) -> Result<HeaderList, Invalid> {
    headers(&settings["CustomRequestHandling"]["InsertHeaders"], INSERTED_PREFIX)
}

fn headers(list: &Value, prefix: &str) -> Result<HeaderList, Invalid> {
    if items(list).len() > MAX_HEADERS {
        return Err(Invalid::Limit(format!("an action may add at most {MAX_HEADERS} headers")));
    }
    let mut headers = HeaderList::new();
    for header in items(list) {
        let name = header_name(&[prefix, text(header, "Name")?].concat())?;
        let value = text(header, "Value")?;
        if FieldValue::new(value).is_none() {
            return invalid(format!("the header {name} has a control character; remove it"));
        }
        if headers.iter().any(|(known, _)| known.is(&name)) {
            return invalid(format!("the header {name} occurs twice; remove one"));
        }
        headers.push((name, value.to_owned()));
    }
    Ok(headers)
}
