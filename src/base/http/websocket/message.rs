//! Assembles messages from the payloads of their frames, and validates the UTF-8 of texts as they
//! arrive.

use bytes::Bytes;

/// A complete message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Message {
    /// The payload. A text is valid UTF-8.
    pub bytes: Bytes,
    /// Whether it is a binary message.
    pub is_binary: bool,
}

/// A message whose last frame is not complete yet.
#[derive(Debug)]
pub(super) struct PartialMessage {
    bytes: Vec<u8>,
    is_binary: bool,
    /// Number of bytes at its end that only begin a character. Those before are valid UTF-8.
    incomplete: u8,
}

/// A text is not valid UTF-8, whatever follows.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct InvalidUtf8;

impl PartialMessage {
    /// The bytes that it takes.
    pub(super) fn memory(&self) -> usize {
        self.bytes.capacity()
    }

    pub(super) fn new(is_binary: bool) -> Self {
        Self { bytes: Vec::new(), is_binary, incomplete: 0 }
    }

    pub(super) fn len(&self) -> usize {
        self.bytes.len()
    }

    /// Appends a part of the payload.
    pub(super) fn extend(&mut self, piece: &[u8]) -> Result<(), InvalidUtf8> {
        if self.bytes.is_empty() {
            // Most messages arrive in one piece, and then need no spare capacity.
            self.bytes.reserve_exact(piece.len());
        }
        let valid = self.bytes.len() - usize::from(self.incomplete);
        self.bytes.extend_from_slice(piece);
        if self.is_binary {
            return Ok(());
        }
        let unchecked = &self.bytes[valid..];
        self.incomplete = match simdutf8::compat::from_utf8(unchecked) {
            Ok(_) => 0,
            // It ends within a character, whose other bytes may follow: three of four at most.
            Err(error) if error.error_len().is_none() => {
                (unchecked.len() - error.valid_up_to()) as u8
            }
            Err(_) => return Err(InvalidUtf8),
        };
        Ok(())
    }

    /// Completes the message.
    pub(super) fn finish(self) -> Result<Message, InvalidUtf8> {
        if self.incomplete > 0 {
            return Err(InvalidUtf8);
        }
        Ok(Message { bytes: self.bytes.into(), is_binary: self.is_binary })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn invalid_utf8_is_found_at_the_first_wrong_byte() {
        for (text, expected) in [
            (&b"h\xc3\xa9 \xf0\x9f\x98\x80"[..], Ok(())),
            (b"", Ok(())),
            (b"\xf4\x8f\xbf\xbf", Ok(())),
            (b"\xef\xbf\xbf", Ok(())),
            // The index of the byte at which the error is found.
            (b"abc\xffd", Err(3)),
            (b"\xce\xba\xe1\xbd\xb9\xcf\x83\xce\xbc\xce\xb5\xf4\x90\x80\x80", Err(12)),
            (b"\xed\xa0\x80", Err(1)),
            (b"\xc0\x80", Err(0)),
            (b"\xe0\x80\x80", Err(1)),
            (b"\xf5", Err(0)),
            (b"\x80", Err(0)),
            // This error is found only at the end of the text.
            (b"ab\xe2\x82", Err(4)),
        ] {
            let mut partial = PartialMessage::new(false);
            let fault = text.iter().position(|byte| partial.extend(&[*byte]).is_err());
            let result = match fault {
                Some(at) => Err(at),
                None => partial.finish().map(drop).map_err(|_| text.len()),
            };
            assert_eq!(result, expected, "{text:02x?}");
            let mut binary = PartialMessage::new(true);
            assert_eq!(binary.extend(text), Ok(()));
            assert_eq!(
                binary.finish().map(|message| message.bytes),
                Ok(Bytes::copy_from_slice(text))
            );
        }
    }
}
