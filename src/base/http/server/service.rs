//! What the servers of both versions of HTTP hand requests to, and in which form.

use std::cell::RefCell;
use std::net::{Ipv6Addr, SocketAddr};
use std::rc::{Rc, Weak};

use bytes::Bytes;
use http::{Method, StatusCode, Uri, Version};

use super::proxies::{InvalidForwardedFor, Proxied, Via};
use crate::client_stream::ClientStream;
use crate::memory::Holder;
use crate::{Body, Headers, Known, Name, Presence, Reply, RequestUri};

/// Answers requests.
#[expect(async_fn_in_trait, reason = "a connection stays in one thread")]
pub trait Service {
    /// Answers a request.
    async fn answer(&self, request: Received, client: &Client) -> Answer;

    /// Answers a request whose target is too long to be read.
    fn refuse_target(&self, _client: &Client) -> Reply {
        bare(StatusCode::URI_TOO_LONG)
    }

    /// Answers a request for which the memory budget has no room. The request has lost its body.
    fn reject_for_memory(&self, _request: Received, _client: &Client) -> Reply {
        unavailable()
    }
}

/// A request as a server has read it. Its framing is unambiguous; nothing else is checked.
pub struct Received {
    /// The method.
    pub method: Method,
    /// Path and query.
    pub uri: RequestUri,
    /// The whole target, if it does not begin with a path (RFC 9112, 3.2).
    pub other_form: Option<Box<Uri>>,
    /// The version of HTTP.
    pub version: Version,
    /// Header fields.
    pub headers: Headers,
    /// The body.
    pub body: Body,
    /// Tells whether the client has left. It must not be asked once the response has begun.
    pub caller: Option<Weak<dyn Presence>>,
}

/// Reads a request's target into [`Received::uri`] and [`Received::other_form`].
#[inline]
pub(super) fn read_target(text: &str) -> Option<(RequestUri, Option<Box<Uri>>)> {
    if text.starts_with('/') {
        return Some((RequestUri::parse(text).or_else(|| RequestUri::parse_lax(text))?, None));
    }
    read_other_form(text)
}

#[cold]
fn read_other_form(text: &str) -> Option<(RequestUri, Option<Box<Uri>>)> {
    // A target has no fragment. Some servers cut it off, others look for a file with this name.
    let whole = Uri::try_from(text).ok().filter(|_| !text.contains('#'))?;
    let query = whole.query().map(|query| format!("?{query}")).unwrap_or_default();
    Some((RequestUri::parse(&[whole.path(), &query].concat())?, Some(Box::new(whole))))
}

/// Takes over an upgraded connection, with the bytes that the client sent after its request. It
/// also sends the response to that request.
pub type Opening = Box<dyn FnOnce(ClientStream, Vec<u8>)>;

/// What becomes of a request.
pub enum Answer {
    /// It gets a response.
    Reply(Reply),
    /// It gets a response, and no other request is read from a connection with HTTP/1.1.
    Last(Reply),
    /// Its connection becomes a WebSocket connection. For HTTP/1.1 only.
    Upgrade(Opening),
}

/// A response of nothing but a status.
pub(super) fn bare(status: StatusCode) -> Reply {
    Reply { status, headers: Headers::default(), body: Body::Empty }
}

/// The response to a request whose host or target is not valid.
pub fn bad_request() -> Reply {
    whole(StatusCode::BAD_REQUEST, "application/json", r#"{"message":"Bad Request"}"#.into())
}

/// The response that the server of this version gives to a head that it cannot read.
pub fn malformed(version: Version) -> Reply {
    if version == Version::HTTP_2 { bad_request() } else { bare(StatusCode::BAD_REQUEST) }
}

/// The response to a request for which the node has no room now.
pub(super) fn unavailable() -> Reply {
    let body = r#"{"message":"Service Unavailable"}"#;
    let mut reply = whole(StatusCode::SERVICE_UNAVAILABLE, "application/json", body.into());
    reply.headers.append_text(Name::parsed(b"Retry-After"), "1");
    reply
}

impl From<InvalidForwardedFor> for Answer {
    // The connection stays open: the proxy shares it between callers.
    fn from(_: InvalidForwardedFor) -> Self {
        let body = r#"{"message":"Invalid X-Forwarded-For header: expected IP addresses"}"#;
        Self::Reply(whole(StatusCode::BAD_REQUEST, "application/json", body.into()))
    }
}

/// A response with a body of this type.
pub fn whole(status: StatusCode, content_type: &str, body: Bytes) -> Reply {
    let mut headers = Headers::default();
    headers.append_text(Known::ContentType, content_type);
    Reply { status, headers, body: Body::Whole(body) }
}

/// Who is at the other end of a connection.
#[derive(Default)]
pub struct Client {
    /// Its address, unless it has disconnected already.
    pub address: Option<SocketAddr>,
    /// Set if it is a trusted proxy.
    pub proxied: Option<Box<Proxied>>,
    /// The authority that it has named last, and its host. Most clients always name the same.
    last_host: RefCell<Option<(Vec<u8>, Rc<str>)>>,
}

impl Client {
    /// The client behind a stream.
    pub(super) fn of(stream: &ClientStream, proxied: Option<Box<Proxied>>) -> Self {
        Self { address: stream.socket().peer_addr().ok(), proxied, last_host: RefCell::default() }
    }

    /// Whom the connection is charged to.
    pub(super) fn holder(&self) -> Holder {
        match &self.proxied {
            Some(proxied) => proxied.holder(),
            None => self.address.map_or(Holder::TRUSTED, |address| address.ip().into()),
        }
    }

    /// Whom a request is charged to, if a trusted proxy names its caller.
    #[inline]
    pub(super) fn named_holder(&self, headers: &Headers) -> Option<Holder> {
        let caller = self.proxied.as_ref()?.caller(headers).ok()?;
        (caller.via != Via::Unnamed).then(|| caller.address.into())
    }

    /// The host that a request names, without its port; `None` if it is not valid. The one in the
    /// target takes precedence over the header (RFC 9112, 3.2.2). In HTTP/1.0 it may be empty.
    #[inline]
    pub fn host(&self, request: &Received) -> Option<Rc<str>> {
        let in_target = request.other_form.as_ref().and_then(|target| target.authority());
        let authority = match (in_target, request.headers.last(Known::Host)) {
            (Some(authority), _) => authority.as_str().as_bytes(),
            (None, Some(field)) => field.as_bytes(),
            (None, None) => return Some(Rc::default()),
        };
        let mut last = self.last_host.borrow_mut();
        if last.as_ref().is_none_or(|(known, _)| known != authority) {
            *last = Some((authority.to_vec(), host_of(str::from_utf8(authority).ok()?)?.into()));
        }
        last.as_ref().map(|(_, host)| Rc::clone(host))
    }
}

/// The host of an authority (RFC 3986, 3.2). User information and percent-encoding are refused: no
/// name here has them.
fn host_of(authority: &str) -> Option<&str> {
    let (host, port) = match authority.rsplit_once(':') {
        Some((host, port)) if !port.ends_with(']') => (host, port),
        _ => (authority, ""),
    };
    let is_port = port.bytes().all(|byte| byte.is_ascii_digit())
        && (port.is_empty() || port.parse::<u16>().is_ok());
    let is_host = match host.strip_prefix('[') {
        Some(rest) => {
            rest.strip_suffix(']').is_some_and(|address| address.parse::<Ipv6Addr>().is_ok())
        }
        None => {
            let mut bytes = host.bytes();
            bytes.all(|byte| byte.is_ascii_alphanumeric() || b"-._~".contains(&byte))
                && !host.contains("..")
        }
    };
    (is_port && is_host && !host.is_empty()).then_some(host)
}
