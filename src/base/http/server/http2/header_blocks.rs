//! Tells from the frames of a client whether it has left a header block unfinished.
//!
//! h2 keeps the decoded fields of such a block, and does not report it. Two kilobytes of references
//! to HPACK's table can stand for a hundred times as much memory.

/// Length of the client's preface, and of a frame's header, in bytes (RFC 9113, 3.4 and 4.1).
const PREFACE: usize = 24;
const HEADER: usize = 9;
const HEADERS: u8 = 1;
const CONTINUATION: u8 = 9;
const END_HEADERS: u8 = 4;

/// Follows the boundaries of frames.
pub(super) struct HeaderBlocks {
    /// Number of bytes before the next header.
    left: usize,
    header: [u8; HEADER],
    /// Number of the next header's bytes that have arrived.
    filled: usize,
    is_open: bool,
    /// Whether the end of the current frame ends the block.
    is_closing: bool,
}

impl HeaderBlocks {
    pub(super) fn new() -> Self {
        Self { left: PREFACE, header: [0; HEADER], filled: 0, is_open: false, is_closing: false }
    }

    /// Reads the client's next bytes. Returns whether a block of several frames is unfinished.
    pub(super) fn read(&mut self, mut bytes: &[u8]) -> bool {
        loop {
            let skipped = self.left.min(bytes.len());
            (self.left, bytes) = (self.left - skipped, &bytes[skipped..]);
            if self.left == 0 && std::mem::take(&mut self.is_closing) {
                self.is_open = false;
            }
            let (piece, rest) = bytes.split_at(bytes.len().min(HEADER - self.filled));
            self.header[self.filled..][..piece.len()].copy_from_slice(piece);
            (self.filled, bytes) = (self.filled + piece.len(), rest);
            if self.filled < HEADER {
                return self.is_open;
            }
            let [high, middle, low, kind, flags, ..] = self.header;
            (self.filled, self.left) = (0, u32::from_be_bytes([0, high, middle, low]) as usize);
            if matches!(kind, HEADERS | CONTINUATION) {
                self.is_closing = flags & END_HEADERS != 0;
                self.is_open |= !self.is_closing;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_block_is_open_from_its_first_frame_to_the_end_of_its_last() {
        let frame = |kind, flags| [&[0, 0, 3, kind, flags, 0, 0, 0, 1][..], &[1, 9, 0]].concat();
        let frames = [frame(HEADERS, 4), frame(0, 0), frame(HEADERS, 0), frame(CONTINUATION, 4)];
        let bytes = [&[1; PREFACE][..], &frames.concat(), &frame(0, 0)].concat();
        let open = PREFACE + 24 + HEADER..PREFACE + 48;
        for size in 1..=bytes.len() {
            let (mut blocks, mut read) = (HeaderBlocks::new(), 0);
            for piece in bytes.chunks(size) {
                read += piece.len();
                assert_eq!(blocks.read(piece), open.contains(&read), "{read} in {size}s");
            }
        }
    }
}
