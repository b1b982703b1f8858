//! Event streams: the framing of streamed responses.
//!
//! A message has its length, the length of its headers, a checksum of both, the headers, a payload,
//! and a checksum of everything (Smithy specification, "Amazon Event Stream").

use bytes::{Buf, BufMut, Bytes, BytesMut};

/// The content type.
pub const CONTENT_TYPE: &str = "application/vnd.amazon.eventstream";
/// Length of the two lengths with their checksum, in bytes.
const PRELUDE: usize = 12;
/// Length of the checksum at the end, in bytes.
const CHECKSUM: usize = 4;
/// Maximum length of a message, in bytes: the format's own limit is 16 MiB of payload.
const MAX_MESSAGE: usize = 17 * 1024 * 1024;
/// Maximum length of a message's headers, in bytes.
const MAX_HEADERS: usize = 128 * 1024;
/// The type of string values in headers.
const STRING: u8 = 7;

/// A message that was read.
#[derive(Debug)]
pub struct Message {
    headers: Vec<(Bytes, Bytes)>,
    /// The payload.
    pub payload: Bytes,
}

impl Message {
    /// The value of a header, if it is a string.
    pub fn header(&self, name: &str) -> Option<&str> {
        str::from_utf8(&self.headers.iter().find(|(known, _)| known == name)?.1).ok()
    }
}

/// The reason why a stream is invalid.
#[derive(Debug, thiserror::Error)]
#[error("the event stream is malformed: {0}")]
pub struct Malformed(&'static str);

/// Encodes an event.
pub fn event(kind: &str, content_type: &str, payload: &[u8]) -> Bytes {
    let headers =
        [(":message-type", "event"), (":event-type", kind), (":content-type", content_type)];
    write(&headers, payload)
}

/// Encodes a message. Header names must be shorter than 256 bytes, and values than 64 KiB.
pub fn write(headers: &[(&str, &str)], payload: &[u8]) -> Bytes {
    let length: usize = headers.iter().map(|(name, value)| 4 + name.len() + value.len()).sum();
    let total = PRELUDE + length + payload.len() + CHECKSUM;
    let mut message = BytesMut::with_capacity(total);
    message.put_u32(total as u32);
    message.put_u32(length as u32);
    message.put_u32(crc32fast::hash(&message));
    for (name, value) in headers {
        message.put_u8(name.len() as u8);
        message.put_slice(name.as_bytes());
        message.put_u8(STRING);
        message.put_u16(value.len() as u16);
        message.put_slice(value.as_bytes());
    }
    message.put_slice(payload);
    message.put_u32(crc32fast::hash(&message));
    message.freeze()
}

/// Takes the first message off a buffer, if it is complete.
pub fn read(buffer: &mut BytesMut) -> Result<Option<Message>, Malformed> {
    let Some(mut prelude) = buffer.get(..PRELUDE) else { return Ok(None) };
    let (total, headers) = (prelude.get_u32() as usize, prelude.get_u32() as usize);
    if crc32fast::hash(&buffer[..8]) != prelude.get_u32() {
        return Err(Malformed("a prelude's checksum is wrong"));
    }
    if total > MAX_MESSAGE || headers > MAX_HEADERS || total < PRELUDE + headers + CHECKSUM {
        return Err(Malformed("a length is out of bounds"));
    }
    if buffer.len() < total {
        buffer.reserve(total - buffer.len());
        return Ok(None);
    }
    let mut payload = buffer.split_to(total - CHECKSUM).freeze();
    if crc32fast::hash(&payload) != buffer.get_u32() {
        return Err(Malformed("a message's checksum is wrong"));
    }
    payload.advance(PRELUDE);
    let headers = string_headers(payload.split_to(headers));
    let headers = headers.ok_or(Malformed("a header is truncated or has an unknown type"))?;
    Ok(Some(Message { headers, payload }))
}

fn string_headers(mut rest: Bytes) -> Option<Vec<(Bytes, Bytes)>> {
    let take = |rest: &mut Bytes, length| (length <= rest.len()).then(|| rest.split_to(length));
    let mut headers = Vec::new();
    while let Ok(length) = rest.try_get_u8() {
        let (name, kind) = (take(&mut rest, length.into())?, rest.try_get_u8().ok()?);
        let length = match kind {
            // Boolean values have no bytes of their own.
            0 | 1 => 0,
            2 => 1,
            3 => 2,
            4 => 4,
            5 | 8 => 8,
            6 | STRING => rest.try_get_u16().ok()?.into(),
            9 => 16,
            _ => return None,
        };
        let value = take(&mut rest, length)?;
        headers.extend((kind == STRING).then_some((name, value)));
    }
    Some(headers)
}
