//! Parses what a client sends into messages and control frames.

use bytes::Bytes;

use super::close::Close;
use super::error::FrameError;
use super::header::{self, Header, Opcode};
use super::message::{Message, PartialMessage};
use super::status::{MESSAGE_TOO_BIG, UNSUPPORTED_DATA};

/// Limits for the frames and messages of clients.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Maximum length of a frame's payload in bytes. AWS's limit is 32 KiB.
    pub frame: usize,
    /// Maximum length of a message in bytes. AWS's limit is 128 KiB.
    pub message: usize,
    /// Whether binary messages are accepted. AWS closes the connection with 1003.
    pub takes_binary: bool,
}

impl Default for Limits {
    fn default() -> Self {
        Self { frame: 32 * 1024, message: 128 * 1024, takes_binary: false }
    }
}

/// A message or a control frame from a client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A complete message.
    Message(Message),
    /// A ping, with the payload for the pong.
    Ping(Bytes),
    /// A pong.
    Pong,
    /// A close frame.
    Close(Close),
}

/// Parses a connection's bytes, in pieces of any length.
#[derive(Debug, Default)]
pub struct Reader {
    header: header::PartialHeader,
    /// The frame whose payload is being received.
    frame: Option<Frame>,
    /// The message that is being received.
    message: Option<PartialMessage>,
    /// The received part of a control frame's payload, which has 125 bytes at most.
    control: Box<[u8]>,
    /// Number of frames that completed no message, since it was last taken.
    overhead_frames: u32,
}

/// A frame whose payload is being received.
#[derive(Debug)]
struct Frame {
    opcode: Opcode,
    is_final: bool,
    left: u64,
    /// The mask, rotated so that it begins with the byte for the next byte of the payload.
    mask: [u8; 4],
}

impl Reader {
    /// Parses bytes up to the next event. Returns how many were parsed, which are all if there is
    /// no event. Payloads are unmasked in place.
    pub fn read(
        &mut self,
        bytes: &mut [u8],
        limits: &Limits,
    ) -> Result<(usize, Option<Event>), FrameError> {
        let mut used = 0;
        loop {
            if self.frame.is_none() {
                let (taken, header) = self.header.parse(&bytes[used..])?;
                used += taken;
                let Some(header) = header else { return Ok((used, None)) };
                self.begin_frame(header, limits)?;
            }
            used += self.read_payload(&mut bytes[used..])?;
            match &self.frame {
                Some(Frame { left: 0, .. }) => {}
                _ => return Ok((used, None)),
            }
            if let Some(event) = self.end_frame()? {
                return Ok((used, Some(event)));
            }
        }
    }

    /// Whether no frame or message has been received in part.
    #[inline]
    pub fn is_idle(&self) -> bool {
        self.header.is_empty() && self.frame.is_none() && self.message.is_none()
    }

    /// The bytes that an unfinished message takes.
    #[inline]
    pub fn memory(&self) -> usize {
        self.message.as_ref().map_or(0, PartialMessage::memory)
    }

    /// Returns the number of frames since the last call that completed no message: control frames
    /// and fragments.
    #[inline]
    pub fn take_overhead_frames(&mut self) -> u32 {
        std::mem::take(&mut self.overhead_frames)
    }

    /// Begins a frame. Whether it is allowed, and not too long, is checked before its payload
    /// arrives.
    fn begin_frame(&mut self, header: Header, limits: &Limits) -> Result<(), FrameError> {
        let Header { opcode, is_final, length, mask } = header;
        if !opcode.is_control() {
            match (opcode, &self.message) {
                (Opcode::Continuation, None) => {
                    return Err(FrameError::protocol(
                        "Continuation frame without a preceding message",
                    ));
                }
                (Opcode::Continuation, Some(_)) => {}
                (_, Some(_)) => {
                    return Err(FrameError::protocol(
                        "New message before the previous one was complete",
                    ));
                }
                (Opcode::Binary, None) if !limits.takes_binary => {
                    return Err(FrameError {
                        code: UNSUPPORTED_DATA,
                        reason: "Binary messages are not supported",
                    });
                }
                (_, None) => self.message = Some(PartialMessage::new(opcode == Opcode::Binary)),
            }
            let before = self.message.as_ref().map_or(0, PartialMessage::len) as u64;
            if length > limits.frame as u64 {
                return Err(FrameError { code: MESSAGE_TOO_BIG, reason: "Frame is too long" });
            }
            if before + length > limits.message as u64 {
                return Err(FrameError { code: MESSAGE_TOO_BIG, reason: "Message is too long" });
            }
        }
        if opcode.is_control() || !is_final {
            self.overhead_frames = self.overhead_frames.saturating_add(1);
        }
        self.frame = Some(Frame { opcode, is_final, left: length, mask });
        Ok(())
    }

    /// Reads the available part of the frame's payload.
    fn read_payload(&mut self, bytes: &mut [u8]) -> Result<usize, FrameError> {
        let Some(frame) = &mut self.frame else { return Ok(0) };
        let length = usize::try_from(frame.left).map_or(bytes.len(), |left| left.min(bytes.len()));
        if length == 0 {
            return Ok(0);
        }
        let piece = &mut bytes[..length];
        unmask(piece, frame.mask);
        frame.mask =
            u32::from_be_bytes(frame.mask).rotate_left(8 * (length % 4) as u32).to_be_bytes();
        frame.left -= length as u64;
        if frame.opcode.is_control() {
            self.control = [&self.control, &*piece].concat().into();
        } else if let Some(message) = &mut self.message {
            message.extend(piece).map_err(|_| FrameError::INVALID_UTF8)?;
        }
        Ok(length)
    }

    /// Ends a frame whose payload is complete.
    fn end_frame(&mut self) -> Result<Option<Event>, FrameError> {
        let Some(frame) = self.frame.take() else { return Ok(None) };
        Ok(match frame.opcode {
            Opcode::Ping => Some(Event::Ping(std::mem::take(&mut self.control).into())),
            Opcode::Pong => {
                self.control = Box::default();
                Some(Event::Pong)
            }
            Opcode::Close => {
                Some(Event::Close(Close::read(std::mem::take(&mut self.control).into())?))
            }
            Opcode::Continuation | Opcode::Text | Opcode::Binary if frame.is_final => {
                let message = self
                    .message
                    .take()
                    .map(PartialMessage::finish)
                    .transpose()
                    .map_err(|_| FrameError::INVALID_UTF8)?;
                message.map(Event::Message)
            }
            Opcode::Continuation | Opcode::Text | Opcode::Binary => None,
        })
    }
}

/// Removes the mask (RFC 6455, 5.3).
fn unmask(bytes: &mut [u8], mask: [u8; 4]) {
    let (words, rest) = bytes.as_chunks_mut();
    for word in words {
        *word = (u32::from_ne_bytes(*word) ^ u32::from_ne_bytes(mask)).to_ne_bytes();
    }
    rest.iter_mut().zip(mask).for_each(|(byte, mask)| *byte ^= mask);
}

#[cfg(test)]
mod tests {
    use super::super::fuzz::{frame, read_in_pieces};
    use super::*;

    fn message(text: &str) -> Event {
        Event::Message(Message { bytes: Bytes::copy_from_slice(text.as_bytes()), is_binary: false })
    }

    const TEXT: u8 = 0x81;
    const START: u8 = 0x01;
    const MORE: u8 = 0x00;
    const END: u8 = 0x80;
    const BINARY: u8 = 0x82;
    const PING: u8 = 0x89;
    const PONG: u8 = 0x8a;
    const CLOSE: u8 = 0x88;

    /// A name; frames, by their first byte and their payload; the events that result; and the code
    /// that the connection is closed with.
    type Case<'a> = (&'a str, &'a [(u8, &'a [u8])], &'a [Event], Option<u16>);

    #[test]
    fn valid_frames_become_events_and_invalid_ones_a_close_code() {
        let long = "x".repeat(65);
        let cases: &[Case<'_>] = &[
            ("a message", &[(TEXT, b"hi")], &[message("hi")], None),
            ("an empty one", &[(TEXT, b"")], &[message("")], None),
            ("two", &[(TEXT, b"a"), (TEXT, b"b")], &[message("a"), message("b")], None),
            ("three pieces", &[(START, b"a"), (MORE, b""), (END, b"c")], &[message("ac")], None),
            ("a character in two", &[(START, b"\xc3"), (END, b"\xa9")], &[message("é")], None),
            (
                "a ping between pieces",
                &[(START, b"a"), (PING, b"p"), (END, b"c")],
                &[Event::Ping(Bytes::from_static(b"p")), message("ac")],
                None,
            ),
            ("a pong", &[(PONG, b"p"), (TEXT, b"a")], &[Event::Pong, message("a")], None),
            (
                "a close",
                &[(CLOSE, b"\x03\xe8x"), (TEXT, b"a")],
                &[
                    Event::Close(Close { payload: Bytes::from_static(b"\x03\xe8x"), code: 1000 }),
                    message("a"),
                ],
                None,
            ),
            ("a close of one byte", &[(CLOSE, b"\x03")], &[], Some(1002)),
            ("a piece of nothing", &[(MORE, b"a")], &[], Some(1002)),
            ("an end of nothing", &[(TEXT, b"a"), (END, b"a")], &[message("a")], Some(1002)),
            ("a message in another", &[(START, b"a"), (TEXT, b"b")], &[], Some(1002)),
            ("a binary one in another", &[(START, b"a"), (BINARY, b"b")], &[], Some(1002)),
            ("a binary one", &[(BINARY, b"")], &[], Some(1003)),
            ("no UTF-8", &[(TEXT, b"a\xff")], &[], Some(1007)),
            ("half a character", &[(TEXT, b"a\xc3")], &[], Some(1007)),
            ("a frame too long", &[(TEXT, long.as_bytes())], &[], Some(1009)),
            (
                "a message too long",
                &[
                    (START, &long.as_bytes()[..60]),
                    (MORE, &long.as_bytes()[..60]),
                    (END, &long.as_bytes()[..9]),
                ],
                &[],
                Some(1009),
            ),
            (
                "as long as it may be",
                &[(START, &long.as_bytes()[..64]), (END, &long.as_bytes()[..64])],
                &[message(&"x".repeat(128))],
                None,
            ),
            ("compressed", &[(0xc1, b"a")], &[], Some(1002)),
        ];
        let limits = Limits { frame: 64, message: 128, takes_binary: false };
        for (what, frames, events, code) in cases {
            let bytes: Vec<u8> =
                frames.iter().flat_map(|(first, payload)| frame(*first, payload, true)).collect();
            let (read, failure) = read_in_pieces(&bytes, &[], &limits);
            assert_eq!(
                (&read[..], failure.map(|failure| failure.code)),
                (*events, *code),
                "{what}"
            );
        }
    }

    #[test]
    fn a_frame_that_is_too_long_is_refused_after_its_header() {
        let mut reader = Reader::default();
        let mut head = [TEXT, 0xff, 0x40, 0, 0, 0, 0, 0, 0, 0, 1, 2, 3, 4];
        let failure =
            reader.read(&mut head, &Limits::default()).expect_err("2^62 bytes are too many");
        assert_eq!(failure.code, 1009);
    }

    #[test]
    fn binary_messages_are_accepted_if_the_limits_allow_them() {
        let limits = Limits { takes_binary: true, ..Limits::default() };
        let (read, failure) = read_in_pieces(&frame(BINARY, b"\xff\0", true), &[], &limits);
        let expected = Message { bytes: Bytes::from_static(b"\xff\0"), is_binary: true };
        assert_eq!((read, failure), (vec![Event::Message(expected)], None));
    }

    #[test]
    fn frames_that_complete_no_message_are_counted() {
        let mut reader = Reader::default();
        for (first, payload) in [(PING, "a"), (TEXT, "a"), (START, "a"), (MORE, ""), (END, "b")] {
            let mut bytes = frame(first, payload.as_bytes(), true);
            reader.read(&mut bytes, &Limits::default()).expect("frames");
        }
        assert_eq!(
            (reader.take_overhead_frames(), reader.take_overhead_frames(), reader.is_idle()),
            (3, 0, true)
        );
    }
}
