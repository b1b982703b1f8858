//! Follows the frames that a backend sends, so that a close frame can go between two messages. It
//! validates nothing: that is for the client.

const FIN: u8 = 0x80;
const CONTROL: u8 = 0x08;
const CLOSE: u8 = 0x08;
const MASKED: u8 = 0x80;

/// A position in a sequence of frames (RFC 6455, 5.2).
#[derive(Default)]
pub(super) struct Boundaries {
    /// The start of the next header, without its mask.
    header: [u8; 10],
    filled: u8,
    /// Number of bytes before the next header.
    left: u64,
    is_fragmented: bool,
    pub(super) has_closed: bool,
}

impl Boundaries {
    pub(super) fn is_between_messages(&self) -> bool {
        self.left == 0 && self.filled == 0 && !self.is_fragmented
    }

    /// Passes over bytes, and returns their number. If `stops`, it stops at the end of a message.
    #[inline]
    pub(super) fn advance(&mut self, bytes: &[u8], stops: bool) -> usize {
        let mut at = 0;
        while at < bytes.len() && !(stops && self.is_between_messages()) {
            if self.left == 0 {
                self.push(bytes[at]);
                at += 1;
            } else {
                let skipped = self.left.min((bytes.len() - at) as u64);
                self.left -= skipped;
                at += skipped as usize;
            }
        }
        at
    }

    #[inline]
    fn push(&mut self, byte: u8) {
        self.header[usize::from(self.filled)] = byte;
        self.filled += 1;
        let [first, second, long @ ..] = self.header;
        let length = match (self.filled, second & !MASKED) {
            (2, short @ ..126) => short.into(),
            (4, 126) => u16::from_be_bytes([long[0], long[1]]).into(),
            (10, _) => u64::from_be_bytes(long),
            _ => return,
        };
        self.filled = 0;
        self.left = length.saturating_add(if second & MASKED == 0 { 0 } else { 4 });
        self.has_closed |= first & 0x0f == CLOSE;
        if first & CONTROL == 0 {
            self.is_fragmented = first & FIN == 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_end_of_a_message_is_found_wherever_its_bytes_are_split() {
        let long = |header: &[u8]| [header, &[0x88; 300]].concat();
        for message in [
            b"\x81\x00".to_vec(),
            b"\xc1\x02hi".to_vec(),
            b"\x81\x81maskx".to_vec(),
            b"\x01\x01a\x89\x01p\x00\x00\x80\x01b".to_vec(),
            long(&[0x82, 126, 1, 44]),
            long(&[0x82, 127, 0, 0, 0, 0, 0, 0, 1, 44]),
        ] {
            let bytes = [&message[..], b"\x88\x00"].concat();
            for split in 1..=message.len() {
                let mut position = Boundaries::default();
                position.advance(&bytes[..split], false);
                assert_eq!(split + position.advance(&bytes[split..], true), message.len());
                assert!(!position.has_closed);
                position.advance(&bytes[message.len()..], false);
                assert!(position.has_closed);
            }
        }
    }
}
