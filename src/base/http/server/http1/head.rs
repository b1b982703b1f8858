//! Reads the head of a request. httparse knows the grammar; where RFC 9112 lets a server be lenient,
//! or two parsers could disagree about where a request ends, the request is refused here.

use std::mem::MaybeUninit;

use bytes::{Buf, BytesMut};
use http::{Method, Version};
use memchr::{memchr, memchr_iter};

use super::framing::Framing;
use crate::server::service::{Received, read_target};
use crate::{Body, Headers, Known};

/// Maximum number of empty lines before a request. RFC 9112, 2.2 asks servers to ignore at least
/// one.
const MAX_EMPTY_LINES: usize = 8;
/// Maximum length of a request line, in bytes. It is longer than any API allows.
const MAX_REQUEST_LINE: usize = 32 * 1024;
/// Maximum length of a head, in bytes.
const MAX_HEAD: usize = 128 * 1024;
/// Maximum number of header fields.
const MAX_FIELDS: usize = 96;

/// The head of a request.
pub(super) struct Head {
    /// The request, still without its body.
    pub(super) request: Received,
    pub(super) terms: Terms,
    pub(super) framing: Framing,
}

/// What a request says of its response and its connection.
#[derive(Clone, Copy, Debug)]
pub(super) struct Terms {
    pub(super) is_http_1_0: bool,
    /// Whether the response is sent without its body.
    pub(super) is_head: bool,
    /// Whether the client waits for `100 Continue`.
    pub(super) expects_continue: bool,
    /// Whether no other request may follow. Whatever comes after it is ignored (RFC 9112, 9.6).
    pub(super) is_last: bool,
}

impl Terms {
    /// Those of a request that could not be read.
    pub(super) const LAST: Self =
        Self { is_http_1_0: false, is_head: false, expects_continue: false, is_last: true };
}

/// Why a head is refused.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Fault {
    Malformed,
    TargetTooLong,
    TooLarge,
    TooSlow,
}

/// Reads heads that may arrive in pieces.
#[derive(Default)]
pub(super) struct HeadReader {
    /// Number of bytes that are known to be no whole head.
    scanned: usize,
}

impl HeadReader {
    /// Takes a head off the buffer, if it is complete.
    pub(super) fn read(&mut self, buffer: &mut BytesMut) -> Result<Option<Head>, Fault> {
        let bytes = &buffer[..buffer.len().min(MAX_HEAD)];
        let start = start_of_request(bytes)?;
        let line = start..start + MAX_REQUEST_LINE;
        if self.scanned < line.end && bytes.get(line).is_some_and(|it| memchr(b'\n', it).is_none())
        {
            return Err(Fault::TargetTooLong);
        }
        // Nearly all heads arrive in one piece. The others are parsed again only at their end, so
        // that many small pieces cost no more than their bytes.
        if (self.scanned == 0 || has_end(bytes, self.scanned)?)
            && let Some((head, length)) = parse(&bytes[start..])?
        {
            self.scanned = 0;
            match start + length {
                all if all == buffer.len() => buffer.clear(),
                length => buffer.advance(length),
            }
            return Ok(Some(head));
        }
        if self.scanned == 0 {
            has_end(bytes, 0)?;
        }
        self.scanned = bytes.len();
        if bytes.len() < MAX_HEAD { Ok(None) } else { Err(Fault::TooLarge) }
    }
}

/// Where the request line begins, behind empty lines.
fn start_of_request(bytes: &[u8]) -> Result<usize, Fault> {
    let mut start = 0;
    loop {
        match bytes[start..] {
            [b'\r', b'\n', ..] if start < 2 * MAX_EMPTY_LINES => start += 2,
            [b'\r', _, ..] | [b'\n', ..] => return Err(Fault::Malformed),
            _ => return Ok(start),
        }
    }
}

/// Whether an empty line ends at `from` or behind it. A bare LF before that is refused.
fn has_end(bytes: &[u8], from: usize) -> Result<bool, Fault> {
    for at in memchr_iter(b'\n', &bytes[from..]) {
        match bytes[..from + at] {
            [.., b'\n', b'\r'] => return Ok(true),
            [.., b'\r'] => {}
            _ => return Err(Fault::Malformed),
        }
    }
    Ok(false)
}

/// A head and its length in bytes, if it is complete.
fn parse(bytes: &[u8]) -> Result<Option<(Head, usize)>, Fault> {
    let mut fields = [const { MaybeUninit::uninit() }; MAX_FIELDS];
    let mut parsed = httparse::Request::new(&mut []);
    match parsed.parse_with_uninit_headers(bytes, &mut fields) {
        Ok(httparse::Status::Complete(length)) => {
            Ok(Some((accept(&parsed, &bytes[..length]).ok_or(Fault::Malformed)?, length)))
        }
        Ok(httparse::Status::Partial) => Ok(None),
        Err(httparse::Error::TooManyHeaders) => Err(Fault::TooLarge),
        Err(_) => Err(Fault::Malformed),
    }
}

/// The head that was parsed from these bytes; `None` if it is not allowed.
fn accept(parsed: &httparse::Request<'_, '_>, bytes: &[u8]) -> Option<Head> {
    let method = Method::from_bytes(parsed.method?.as_bytes()).ok()?;
    let (uri, other_form) = read_target(parsed.path?)?;
    let is_http_1_0 = parsed.version? == 0;
    let headers = fields(parsed.headers, bytes)?;
    let lacks_field = match is_http_1_0 {
        // RFC 1945, 7.2.2 and RFC 9112, 3.2.
        true => method == Method::POST && !headers.has(Known::ContentLength),
        false => !headers.has(Known::Host),
    };
    let framing = framing(&headers, is_http_1_0)?;
    // A handshake has no body (RFC 6455, 4.1).
    let is_handshake = headers.lists(Known::Upgrade, "websocket");
    if lacks_field || (is_handshake && !framing.is_at_end()) {
        return None;
    }
    let terms = Terms {
        is_http_1_0,
        is_head: method == Method::HEAD,
        expects_continue: !is_http_1_0 && headers.lists(Known::Expect, "100-continue"),
        // A proxy in front may take what follows a handshake or a CONNECT for another protocol.
        is_last: is_handshake || method == Method::CONNECT || closes(&headers, is_http_1_0),
    };
    let version = if is_http_1_0 { Version::HTTP_10 } else { Version::HTTP_11 };
    let request =
        Received { method, uri, other_form, version, headers, body: Body::Empty, caller: None };
    Some(Head { request, terms, framing })
}

/// The fields that were parsed from the bytes of a head; `None` if one is not allowed.
fn fields(parsed: &[httparse::Header<'_>], bytes: &[u8]) -> Option<Headers> {
    let mut headers = Headers::parsed(parsed, bytes);
    for (field, (name, _)) in parsed.iter().zip(headers.iter()) {
        let (before, line) = bytes.split_at(field.name.as_ptr().addr() - bytes.as_ptr().addr());
        let is_repeated = |known| headers.all(known).nth(1).is_some();
        let is_ambiguous = match name.known() {
            Some(Known::Host) => is_repeated(Known::Host),
            // Tabs are allowed around values (RFC 9110, 5.6.3), but some parsers don't accept them
            // around those that decide where a request ends.
            Some(known @ (Known::ContentLength | Known::TransferEncoding)) => {
                let mut value = line[field.name.len()..].iter().take_while(|byte| **byte != b'\n');
                is_repeated(known) || value.any(|byte| *byte == b'\t')
            }
            _ => false,
        };
        // RFC 9112, 2.2 allows a bare LF. To parsers that don't accept it, two lines are one.
        if is_ambiguous || !before.ends_with(b"\r\n") {
            return None;
        }
    }
    headers.spell_as_received();
    bytes.ends_with(b"\r\n\r\n").then_some(headers)
}

/// What follows the head (RFC 9112, 6.3); `None` if it is ambiguous.
fn framing(headers: &Headers, is_http_1_0: bool) -> Option<Framing> {
    match (headers.last(Known::ContentLength), headers.last(Known::TransferEncoding)) {
        (None, None) => Some(Framing::of_length(0)),
        (Some(length), None) => length.number().map(Framing::of_length),
        (None, Some(coding)) if !is_http_1_0 => {
            coding.as_bytes().eq_ignore_ascii_case(b"chunked").then_some(Framing::CHUNKED)
        }
        (_, Some(_)) => None,
    }
}

/// Whether the client wants no further request on this connection.
fn closes(headers: &Headers, is_http_1_0: bool) -> bool {
    let has = |option| headers.lists(Known::Connection, option);
    has("close") || has("upgrade") || (is_http_1_0 && !has("keep-alive"))
}
