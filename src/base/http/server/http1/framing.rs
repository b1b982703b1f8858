//! Finds the data and the end of a request's body, by a strict reading: no bare LF ends a line, and
//! what nobody reads is limited.

use bytes::{Buf, Bytes};

use crate::FieldValue;
use crate::event_loop::ReadBuffer;

/// Maximum number of digits of a chunk's size. Some senders pad it with zeros, but not to more.
const MAX_SIZE_DIGITS: usize = 16;
/// Maximum size of a chunk in bytes. No body is accepted that is as long.
const MAX_CHUNK: u64 = 1 << 32;
/// Maximum size in bytes of all chunk extensions of a body. Nobody reads them (RFC 9112, 7.1.1).
const MAX_EXTENSIONS: usize = 16 * 1024;
/// Maximum size in bytes of all trailers of a body, as AWS allows it for headers. They are dropped.
const MAX_TRAILERS: usize = 10_240;

/// The progress of the body that is being received.
#[derive(Debug)]
pub(super) struct Framing {
    next: Next,
    /// Number of bytes of chunk extensions so far, then of trailers.
    ignored_bytes: usize,
}

/// The part of a body that comes next.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Next {
    /// This number of bytes, which are its last.
    Length(u64),
    Chunk(Chunk),
    /// Nothing: the request is complete.
    End,
    /// Nothing: where the request ends is not known.
    Broken,
}

/// The part of a chunked body that comes next (RFC 9112, 7.1).
#[derive(Clone, Copy, Debug, PartialEq)]
enum Chunk {
    /// The size: its value so far, and the number of its digits.
    Size(u64, usize),
    /// White space between the size and an extension. It is obsolete, but every parser accepts it.
    Space(u64),
    Extension(u64),
    SizeLf(u64),
    Data(u64),
    DataCr,
    DataLf,
    /// A trailer, or the end of the body.
    TrailerStart,
    TrailerName,
    TrailerValue,
    TrailerLf,
    EndLf,
}

impl Framing {
    /// A body in chunks.
    pub(super) const CHUNKED: Self =
        Self { next: Next::Chunk(Chunk::Size(0, 0)), ignored_bytes: 0 };

    /// A body of this number of bytes.
    #[inline]
    pub(super) fn of_length(length: u64) -> Self {
        Self { next: if length == 0 { Next::End } else { Next::Length(length) }, ignored_bytes: 0 }
    }

    /// Takes the next data off the buffer. `None` if the body is at its end, is broken, or needs
    /// more bytes.
    #[inline]
    pub(super) fn take(&mut self, buffer: &mut ReadBuffer) -> Option<Bytes> {
        loop {
            let byte = *buffer.first()?;
            let (left, then) = match &mut self.next {
                Next::Length(left) => (left, Next::End),
                Next::Chunk(Chunk::Data(left)) => (left, Next::Chunk(Chunk::DataCr)),
                &mut Next::Chunk(chunk) => {
                    self.next = self.scan_chunk(chunk, byte).unwrap_or(Next::Broken);
                    buffer.advance(1);
                    continue;
                }
                Next::End | Next::Broken => return None,
            };
            let length = (*left).min(buffer.len() as u64);
            *left -= length;
            if *left == 0 {
                self.next = then;
            }
            return Some(buffer.take(length as usize));
        }
    }

    /// Number of bytes that are still to come, if the body has a length and has not ended.
    #[inline]
    pub(super) fn left(&self) -> Option<u64> {
        if let Next::Length(left) = self.next { Some(left) } else { None }
    }

    /// Number of bytes of data that are known to come.
    #[inline]
    pub(super) fn expected(&self) -> u64 {
        if let Next::Length(left) | Next::Chunk(Chunk::Data(left)) = self.next { left } else { 0 }
    }

    /// Notes that bytes of a body with a length have bypassed the buffer.
    pub(super) fn skip(&mut self, bytes: u64) {
        if let Next::Length(left) = self.next {
            *self = Self::of_length(left - bytes);
        }
    }

    /// Whether the body has chunks, and has not ended.
    #[inline]
    pub(super) fn is_in_chunks(&self) -> bool {
        matches!(self.next, Next::Chunk(_))
    }

    /// Whether the request is complete.
    #[inline]
    pub(super) fn is_at_end(&self) -> bool {
        self.next == Next::End
    }

    /// Whether the body is malformed, or was given up.
    #[inline]
    pub(super) fn is_broken(&self) -> bool {
        self.next == Next::Broken
    }

    /// Gives the body up.
    pub(super) fn break_off(&mut self) {
        self.next = Next::Broken;
    }

    /// Scans a byte of a chunked body that is not data.
    fn scan_chunk(&mut self, chunk: Chunk, byte: u8) -> Option<Next> {
        let next = match (chunk, byte) {
            (Chunk::Size(size, digits), _)
                if byte.is_ascii_hexdigit() && digits < MAX_SIZE_DIGITS =>
            {
                let digit = char::from(byte).to_digit(16)?;
                let size = (size << 4) | u64::from(digit);
                if size > MAX_CHUNK {
                    return None;
                }
                Chunk::Size(size, digits + 1)
            }
            (Chunk::Size(_, 0), _) => return None,
            (Chunk::Size(size, _) | Chunk::Space(size) | Chunk::Extension(size), b'\r') => {
                Chunk::SizeLf(size)
            }
            (Chunk::Size(size, _) | Chunk::Space(size), b' ' | b'\t') => {
                Chunk::Space(self.count(size, MAX_EXTENSIONS)?)
            }
            (Chunk::Size(size, _) | Chunk::Space(size), b';') => {
                Chunk::Extension(self.count(size, MAX_EXTENSIONS)?)
            }
            (Chunk::Extension(size), _) if FieldValue::allows(byte) => {
                Chunk::Extension(self.count(size, MAX_EXTENSIONS)?)
            }
            (Chunk::SizeLf(0), b'\n') => {
                self.ignored_bytes = 0;
                Chunk::TrailerStart
            }
            (Chunk::SizeLf(size), b'\n') => Chunk::Data(size),
            (Chunk::DataCr, b'\r') => Chunk::DataLf,
            (Chunk::DataLf, b'\n') => Chunk::Size(0, 0),
            (Chunk::TrailerStart, b'\r') => Chunk::EndLf,
            (Chunk::TrailerStart | Chunk::TrailerName, _) if is_token(byte) => {
                self.count(0, MAX_TRAILERS)?;
                Chunk::TrailerName
            }
            (Chunk::TrailerName, b':') => Chunk::TrailerValue,
            (Chunk::TrailerValue, b'\r') => Chunk::TrailerLf,
            (Chunk::TrailerValue, _) if FieldValue::allows(byte) => {
                self.count(0, MAX_TRAILERS)?;
                Chunk::TrailerValue
            }
            (Chunk::TrailerLf, b'\n') => Chunk::TrailerStart,
            (Chunk::EndLf, b'\n') => return Some(Next::End),
            _ => return None,
        };
        Some(Next::Chunk(next))
    }

    /// Counts a byte that nobody reads. Returns `size` while their number is within the limit.
    fn count(&mut self, size: u64, most: usize) -> Option<u64> {
        self.ignored_bytes += 1;
        (self.ignored_bytes <= most).then_some(size)
    }
}

/// Whether a byte may occur in a name (RFC 9110, 5.6.2).
fn is_token(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte)
}
