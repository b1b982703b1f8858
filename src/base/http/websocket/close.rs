//! Close frames: their status codes and reasons (RFC 6455, 5.5.1 and 7.4).

use bytes::Bytes;

use super::error::FrameError;
use super::status::{INVALID_PAYLOAD, NO_STATUS, PROTOCOL_ERROR};

/// A close frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Close {
    /// The complete payload, for the reply.
    pub payload: Bytes,
    /// The status code, or [`NO_STATUS`].
    pub code: u16,
}

impl Close {
    /// Parses the payload of a close frame. It may be empty.
    pub(super) fn read(payload: Bytes) -> Result<Self, FrameError> {
        let code = match *payload {
            [] => NO_STATUS,
            [_] => {
                return Err(FrameError {
                    code: PROTOCOL_ERROR,
                    reason: "Close frame has an incomplete status code",
                });
            }
            [first, second, ..] => u16::from_be_bytes([first, second]),
        };
        if code != NO_STATUS || !payload.is_empty() {
            if !is_valid_code(code) {
                return Err(FrameError {
                    code: PROTOCOL_ERROR,
                    reason: "Invalid close status code",
                });
            }
            if std::str::from_utf8(&payload[2..]).is_err() {
                return Err(FrameError {
                    code: INVALID_PAYLOAD,
                    reason: "Close reason is not valid UTF-8",
                });
            }
        }
        Ok(Self { payload, code })
    }

    /// The close reason.
    pub fn reason(&self) -> &str {
        self.payload
            .get(2..)
            .and_then(|reason| std::str::from_utf8(reason).ok())
            .unwrap_or_default()
    }
}

/// Whether a close frame may contain a status code: one that IANA has registered for this use, or
/// one for libraries and applications (RFC 6455, 7.4.2).
fn is_valid_code(code: u16) -> bool {
    matches!(code, 1000..=1003 | 1007..=1014 | 3000..=4999)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn close_frames_have_a_valid_code_and_reason() {
        for (payload, expected) in [
            (&b""[..], Ok((NO_STATUS, ""))),
            (b"\x03\xe8", Ok((1000, ""))),
            (b"\x03\xe8bye \xc3\xa9", Ok((1000, "bye é"))),
            (b"\x03\xf6", Ok((1014, ""))),
            (b"\x0b\xb8", Ok((3000, ""))),
            (b"\x13\x87", Ok((4999, ""))),
            (b"\x03", Err(1002)),
            (b"\0\0", Err(1002)),
            (b"\x03\xe7", Err(1002)),
            (b"\x03\xec", Err(1002)),
            (b"\x03\xed", Err(1002)),
            (b"\x03\xee", Err(1002)),
            (b"\x03\xf7", Err(1002)),
            (b"\x0b\xb7", Err(1002)),
            (b"\x13\x88", Err(1002)),
            (b"\xff\xff", Err(1002)),
            (b"\x03\xe8\xff", Err(1007)),
            (b"\x03\xe8\xc3", Err(1007)),
        ] {
            let close = Close::read(Bytes::from_static(payload));
            let close = close
                .as_ref()
                .map(|close| (close.code, close.reason()))
                .map_err(|failure| failure.code);
            assert_eq!(close, expected, "{payload:?}");
        }
    }
}
