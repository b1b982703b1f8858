//! Encodes what a client is sent. A server's frames have no mask.

use bytes::Bytes;

use super::close::Close;
use super::header::MAX_CONTROL_PAYLOAD;
use super::status::NO_STATUS;

/// Maximum length of the payload of a frame that is sent, in bytes. AWS's limit applies in both
/// directions.
pub const MAX_FRAME_PAYLOAD: usize = 32 * 1024;

/// The bit that marks the last frame of a message.
const FIN: u8 = 0x80;
// Opcodes (RFC 6455, 11.8).
const TEXT: u8 = 0x1;
const BINARY: u8 = 0x2;
const CLOSE: u8 = 0x8;
const PONG: u8 = 0xa;

/// Encodes a text message, in several frames if necessary.
pub fn text(message: &[u8]) -> Bytes {
    encode(TEXT, message)
}

/// Encodes a binary message, in several frames if necessary.
pub fn binary(message: &[u8]) -> Bytes {
    encode(BINARY, message)
}

/// Encodes the reply to a ping.
pub fn pong(payload: &[u8]) -> Bytes {
    encode(PONG, payload)
}

/// Encodes a close frame. The reason is cut to the length that fits. With [`NO_STATUS`] the frame
/// is empty.
pub fn close(code: u16, reason: &str) -> Bytes {
    let mut payload = Vec::new();
    if code != NO_STATUS {
        let most = reason.floor_char_boundary(MAX_CONTROL_PAYLOAD as usize - 2);
        payload.extend_from_slice(&code.to_be_bytes());
        payload.extend_from_slice(&reason.as_bytes()[..most]);
    }
    encode(CLOSE, &payload)
}

/// Encodes the reply to a client's close frame, which has the same payload.
pub fn echo(close: &Close) -> Bytes {
    encode(CLOSE, &close.payload)
}

fn encode(opcode: u8, payload: &[u8]) -> Bytes {
    // Without spare room the bytes can be shared as they are.
    let heads = if payload.len() > 125 { 4 * payload.len().div_ceil(MAX_FRAME_PAYLOAD) } else { 2 };
    let mut bytes = Vec::with_capacity(heads + payload.len());
    let mut opcode = opcode;
    let mut rest = payload;
    loop {
        let (piece, later) = rest.split_at(rest.len().min(MAX_FRAME_PAYLOAD));
        let first = opcode | if later.is_empty() { FIN } else { 0 };
        match (piece.len() as u16).to_be_bytes() {
            [0, length @ ..=125] => bytes.extend_from_slice(&[first, length]),
            [high, low] => bytes.extend_from_slice(&[first, 126, high, low]),
        }
        bytes.extend_from_slice(piece);
        if later.is_empty() {
            return bytes.into();
        }
        (opcode, rest) = (0, later);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frame_lengths_have_the_shortest_encoding() {
        let long = vec![b'x'; 2 * MAX_FRAME_PAYLOAD + 1];
        for (length, heads) in [
            (0, &[&[0x81, 0][..]][..]),
            (125, &[&[0x81, 125]]),
            (126, &[&[0x81, 126, 0, 126]]),
            (MAX_FRAME_PAYLOAD, &[&[0x81, 126, 0x80, 0]]),
            (MAX_FRAME_PAYLOAD + 1, &[&[0x01, 126, 0x80, 0], &[0x80, 1]]),
            (
                2 * MAX_FRAME_PAYLOAD + 1,
                &[&[0x01, 126, 0x80, 0], &[0x00, 126, 0x80, 0], &[0x80, 1]],
            ),
        ] {
            let bytes = text(&long[..length]);
            let mut rest = &bytes[..];
            let mut left = length;
            for head in heads {
                let piece = left.min(MAX_FRAME_PAYLOAD);
                assert_eq!(&rest[..head.len()], *head, "{length}");
                rest = &rest[head.len() + piece..];
                left -= piece;
            }
            assert!(rest.is_empty(), "{length}");
        }
    }

    #[test]
    fn close_frames_contain_a_code_and_a_reason_that_fits() {
        assert_eq!(&close(1001, "Going away")[..], b"\x88\x0c\x03\xe9Going away");
        assert_eq!(&close(NO_STATUS, "never")[..], b"\x88\0");
        let long = close(1000, &"é".repeat(100));
        assert_eq!((long.len(), long[1]), (2 + 124, 124));
    }
}
