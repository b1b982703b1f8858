//! The opening handshake (RFC 6455, 4.2): checks the client's request and makes the response.

use std::time::{Duration, UNIX_EPOCH};

use aws_lc_rs::digest::{SHA1_FOR_LEGACY_USE_ONLY, digest};
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use http::{Method, StatusCode};

use crate::message::{Head, Refusal};
use turnpike_http::{Headers, Known};

/// GUID that is appended to a client's key before it is hashed (RFC 6455, 1.3).
const ACCEPT_GUID: &[u8] = b"258EAFA5-E914-47DA-95CA-C5AB0DC85B11";
/// Length of a key in bytes.
const KEY_LENGTH: usize = 16;
/// The only version of the protocol.
const VERSION: &str = "13";

/// Whether a request asks to be upgraded to a WebSocket connection.
pub fn is_upgrade(head: &Head) -> bool {
    head.headers.lists(Known::Upgrade, "websocket")
}

/// Checks a handshake. Returns the value of `Sec-WebSocket-Accept`, or why the connection is
/// refused.
pub(super) fn check(head: &Head) -> Result<String, Refusal> {
    let bad = |reason| Refusal::bad_request(StatusCode::BAD_REQUEST, "Bad Request").because(reason);
    if head.method != Method::GET {
        return Err(bad("a WebSocket handshake must use the GET method"));
    }
    if !head.headers.lists(Known::Connection, "upgrade") {
        return Err(bad("the Connection header does not contain upgrade"));
    }
    if single_value(head, Known::WebSocketVersion) != Some(VERSION) {
        return Err(Refusal::bad_request(StatusCode::UPGRADE_REQUIRED, "Upgrade Required")
            .because("Sec-WebSocket-Version must be 13"));
    }
    let key = single_value(head, Known::WebSocketKey).unwrap_or_default();
    match BASE64.decode(key) {
        Ok(bytes) if bytes.len() == KEY_LENGTH => Ok(accept(key)),
        _ => Err(bad("Sec-WebSocket-Key must be 16 bytes encoded in base64")),
    }
}

/// The response that opens a connection, as its bytes on the wire. The node itself negotiates no
/// extension.
pub(super) fn response(accept: &str, now: Duration, headers: &Headers) -> Vec<u8> {
    let date = httpdate::fmt_http_date(UNIX_EPOCH + now);
    let mut bytes =
        b"HTTP/1.1 101 Switching Protocols\r\nUpgrade: websocket\r\nConnection: upgrade\r\n"
            .to_vec();
    let mut field = |name: &str, value: &[u8]| {
        for part in [name.as_bytes(), b": ", value, b"\r\n"] {
            bytes.extend_from_slice(part);
        }
    };
    field("Sec-WebSocket-Accept", accept.as_bytes());
    field("Date", date.as_bytes());
    bytes.extend_from_slice(headers.lines());
    bytes.extend_from_slice(b"\r\n");
    bytes
}

/// The value of `Sec-WebSocket-Accept` for a key.
fn accept(key: &str) -> String {
    BASE64.encode(digest(&SHA1_FOR_LEGACY_USE_ONLY, &[key.as_bytes(), ACCEPT_GUID].concat()))
}

/// The value of a header that occurs exactly once.
fn single_value(head: &Head, field: Known) -> Option<&str> {
    let mut values = head.headers.all(field);
    match (values.next(), values.next()) {
        (Some(value), None) => value.text().map(str::trim),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use http::header::SEC_WEBSOCKET_PROTOCOL;
    use http::{HeaderName, HeaderValue};
    use uuid::Uuid;

    use super::*;
    use crate::message::{Peer, Via};
    use turnpike_http::RequestUri;

    fn head(method: &Method, fields: &[(&'static str, &'static str)]) -> Head {
        let mut headers = Headers::default();
        for (name, value) in fields {
            headers.append(HeaderName::from_static(name), HeaderValue::from_static(value));
        }
        Head {
            id: Uuid::nil(),
            extended: [0; 11],
            arrived: Duration::ZERO,
            method: method.clone(),
            uri: RequestUri::ROOT,
            host: "".into(),
            headers,
            peer: Peer::Address(IpAddr::from([127, 0, 0, 1])),
            via: Via::Direct,
            port: 80,
            secure: false,
            client: None,
        }
    }

    #[test]
    fn handshakes_are_checked_as_rfc_6455_requires() {
        const CONNECTION: (&str, &str) = ("connection", "keep-alive, Upgrade");
        const VERSION: (&str, &str) = ("sec-websocket-version", "13");
        // The example of RFC 6455, 1.3.
        const KEY: (&str, &str) = ("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ==");
        let accepted = Ok("s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");
        for (method, fields, expected) in [
            (Method::GET, &[CONNECTION, VERSION, KEY][..], accepted),
            (Method::GET, &[("connection", "close"), CONNECTION, VERSION, KEY], accepted),
            (Method::POST, &[CONNECTION, VERSION, KEY], Err(400)),
            (Method::GET, &[VERSION, KEY], Err(400)),
            (Method::GET, &[("connection", "upgraded"), VERSION, KEY], Err(400)),
            (Method::GET, &[CONNECTION, KEY], Err(426)),
            (Method::GET, &[CONNECTION, ("sec-websocket-version", "8"), KEY], Err(426)),
            (Method::GET, &[CONNECTION, ("sec-websocket-version", "13, 8"), KEY], Err(426)),
            (Method::GET, &[CONNECTION, VERSION, VERSION, KEY], Err(426)),
            (Method::GET, &[CONNECTION, VERSION], Err(400)),
            (Method::GET, &[CONNECTION, VERSION, KEY, KEY], Err(400)),
            (
                Method::GET,
                &[CONNECTION, VERSION, ("sec-websocket-key", "dGhlIHNhbXBsZSBub25jZQ")],
                Err(400),
            ),
            (
                Method::GET,
                &[CONNECTION, VERSION, ("sec-websocket-key", "dGhlIHNhbXBsZSBub25j")],
                Err(400),
            ),
            (
                Method::GET,
                &[CONNECTION, VERSION, ("sec-websocket-key", "not base64 at all, is it")],
                Err(400),
            ),
        ] {
            let checked = check(&head(&method, fields));
            let checked = checked.as_deref().map_err(|refusal| refusal.status.as_u16());
            assert_eq!(checked, expected, "{method} {fields:?}");
        }
        assert!(is_upgrade(&head(&Method::GET, &[("upgrade", "h2c, WebSocket")])));
        assert!(!is_upgrade(&head(&Method::GET, &[("upgrade", "websockets"), CONNECTION])));
    }

    #[test]
    fn the_response_has_awss_fields_and_the_integrations() {
        let mut headers = Headers::default();
        headers.append(SEC_WEBSOCKET_PROTOCOL, HeaderValue::from_static("chat"));
        let answer =
            response("s3pPLMBiTxaQ9kYGzzhZRbK+xOo=", Duration::from_secs(1_705_751_697), &headers);
        let expected = "HTTP/1.1 101 Switching Protocols\r\n\
            Upgrade: websocket\r\n\
            Connection: upgrade\r\n\
            Sec-WebSocket-Accept: s3pPLMBiTxaQ9kYGzzhZRbK+xOo=\r\n\
            Date: Sat, 20 Jan 2024 11:54:57 GMT\r\n\
            Sec-WebSocket-Protocol: chat\r\n\r\n";
        assert_eq!(String::from_utf8_lossy(&answer), expected);
    }
}
