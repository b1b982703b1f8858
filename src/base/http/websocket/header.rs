//! Frame headers (RFC 6455, 5.2). They are parsed byte by byte, so that an error is found at the
//! byte that causes it.

use super::error::FrameError;
use super::status::PROTOCOL_ERROR;

/// Maximum length of a header in bytes: two, an eight-byte payload length, and a four-byte mask.
const MAX_HEADER: usize = 14;
/// Maximum length of a control frame's payload in bytes (RFC 6455, 5.5).
pub(super) const MAX_CONTROL_PAYLOAD: u64 = 125;

/// The type of a frame.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Opcode {
    Continuation,
    Text,
    Binary,
    Close,
    Ping,
    Pong,
}

impl Opcode {
    fn of(bits: u8) -> Option<Self> {
        Some(match bits {
            0x0 => Self::Continuation,
            0x1 => Self::Text,
            0x2 => Self::Binary,
            0x8 => Self::Close,
            0x9 => Self::Ping,
            0xa => Self::Pong,
            _ => return None,
        })
    }

    pub(super) fn is_control(self) -> bool {
        matches!(self, Self::Close | Self::Ping | Self::Pong)
    }
}

/// A frame's header.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Header {
    pub(super) opcode: Opcode,
    pub(super) is_final: bool,
    pub(super) length: u64,
    pub(super) mask: [u8; 4],
}

/// A header that has been received in part.
#[derive(Debug, Default)]
pub(super) struct PartialHeader {
    bytes: [u8; MAX_HEADER],
    received: u8,
}

impl PartialHeader {
    /// Whether nothing of it has been received.
    pub(super) fn is_empty(&self) -> bool {
        self.received == 0
    }

    /// Parses the header's bytes at the start of `bytes`. Returns how many there are, and the
    /// header if it is complete.
    pub(super) fn parse(&mut self, bytes: &[u8]) -> Result<(usize, Option<Header>), FrameError> {
        let mut used = 0;
        while used < bytes.len() {
            self.bytes[usize::from(self.received)] = bytes[used];
            self.received += 1;
            used += 1;
            match self.received {
                1 => drop(parse_first_byte(self.bytes[0])?),
                2 => check_second_byte(self.bytes[0], self.bytes[1])?,
                _ => {}
            }
            if self.received >= 2 && usize::from(self.received) == self.length() {
                let header = self.finish()?;
                self.received = 0;
                return Ok((used, Some(header)));
            }
        }
        Ok((used, None))
    }

    /// The length of the header, which its second byte determines.
    fn length(&self) -> usize {
        match self.bytes[1] & 0x7f {
            126 => 8,
            127 => 14,
            _ => 6,
        }
    }

    fn finish(&self) -> Result<Header, FrameError> {
        let (opcode, is_final) = parse_first_byte(self.bytes[0])?;
        let end = self.length() - 4;
        let length = match &self.bytes[2..end] {
            [] => u64::from(self.bytes[1] & 0x7f),
            // Lengths with unnecessary leading zeros are accepted. RFC 6455 forbids them, but most
            // implementations and all test suites accept them.
            digits => digits.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte)),
        };
        if length >> 63 != 0 {
            return Err(FrameError {
                code: PROTOCOL_ERROR,
                reason: "Frame length has its highest bit set",
            });
        }
        let [.., a, b, c, d] = self.bytes[..end + 4] else {
            return Err(FrameError::protocol("Frame without a mask"));
        };
        Ok(Header { opcode, is_final, length, mask: [a, b, c, d] })
    }
}

/// Parses the first byte.
fn parse_first_byte(byte: u8) -> Result<(Opcode, bool), FrameError> {
    if byte & 0x70 != 0 {
        return Err(FrameError::protocol("Reserved bits are set"));
    }
    let opcode = Opcode::of(byte & 0x0f).ok_or(FrameError::protocol("Unknown opcode"))?;
    let is_final = byte & 0x80 != 0;
    if opcode.is_control() && !is_final {
        return Err(FrameError::protocol("Fragmented control frame"));
    }
    Ok((opcode, is_final))
}

/// Checks the second byte.
fn check_second_byte(first: u8, byte: u8) -> Result<(), FrameError> {
    if byte & 0x80 == 0 {
        return Err(FrameError::protocol("Frame is not masked"));
    }
    if first & 0x08 != 0 && u64::from(byte & 0x7f) > MAX_CONTROL_PAYLOAD {
        return Err(FrameError::protocol("Control frame is too long"));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses a header that arrives in two pieces, for every way to divide it.
    fn read(bytes: &[u8]) -> Result<Option<Header>, &'static str> {
        let cut = |at: usize| {
            let mut partial = PartialHeader::default();
            let (used, header) = partial.parse(&bytes[..at])?;
            match header {
                Some(header) => Ok((used, Some(header))),
                None => partial.parse(&bytes[at..]).map(|(used, header)| (at + used, header)),
            }
        };
        let whole = cut(0);
        for at in 1..bytes.len() {
            assert_eq!(cut(at), whole, "{bytes:02x?} at {at}");
        }
        whole.map(|(_, header)| header).map_err(|failure| failure.reason)
    }

    #[test]
    fn headers_are_parsed_from_pieces_of_any_length() {
        let header = |opcode, is_final, length| {
            Ok(Some(Header { opcode, is_final, length, mask: [1, 2, 3, 4] }))
        };
        for (bytes, expected) in [
            (&[0x81, 0x85, 1, 2, 3, 4, 99][..], header(Opcode::Text, true, 5)),
            (&[0x02, 0x80, 1, 2, 3, 4], header(Opcode::Binary, false, 0)),
            (&[0x80, 0xfd, 1, 2, 3, 4], header(Opcode::Continuation, true, 125)),
            (&[0x81, 0xfe, 0, 5, 1, 2, 3, 4], header(Opcode::Text, true, 5)),
            (&[0x81, 0xfe, 0x80, 1, 1, 2, 3, 4], header(Opcode::Text, true, 32_769)),
            (&[0x81, 0xff, 0, 0, 0, 0, 0, 1, 0, 0, 1, 2, 3, 4], header(Opcode::Text, true, 65_536)),
            (
                &[0x81, 0xff, 0x40, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 4],
                header(Opcode::Text, true, 1 << 62),
            ),
            (&[0x89, 0xfd, 1, 2, 3, 4], header(Opcode::Ping, true, 125)),
            (&[0x81, 0x85, 1, 2, 3], Ok(None)),
            (&[], Ok(None)),
            (
                &[0x81, 0xff, 0x80, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 4],
                Err("Frame length has its highest bit set"),
            ),
            (&[0xc1], Err("Reserved bits are set")),
            (&[0xa1], Err("Reserved bits are set")),
            (&[0x91], Err("Reserved bits are set")),
            (&[0x83], Err("Unknown opcode")),
            (&[0x87], Err("Unknown opcode")),
            (&[0x8b], Err("Unknown opcode")),
            (&[0x8f], Err("Unknown opcode")),
            (&[0x09], Err("Fragmented control frame")),
            (&[0x81, 0x05], Err("Frame is not masked")),
            (&[0x89, 0xfe], Err("Control frame is too long")),
            (&[0x88, 0xff], Err("Control frame is too long")),
        ] {
            assert_eq!(read(bytes), expected, "{bytes:02x?}");
        }
    }
}
