//! The frames that wait to be sent to a client.

use std::collections::VecDeque;
use std::io::IoSlice;

use bytes::{Buf, Bytes};

/// Maximum number of entries. It is limited because each costs memory besides its bytes.
const MAX_ENTRIES: usize = 4096;
/// The memory of an entry without its bytes.
const ENTRY: usize = 64;
/// Maximum number of entries that are written in one call.
pub(super) const MAX_SLICES: usize = 32;

/// Frames in the order in which they are sent. The queue allocates nothing while it is empty or has
/// one entry, which is the most frequent case.
#[derive(Debug, Default)]
pub(super) struct SendQueue {
    first: Option<Bytes>,
    /// The entries behind the first, if there are any.
    #[expect(clippy::box_collection, reason = "an idle connection has 24 bytes less")]
    rest: Option<Box<VecDeque<Bytes>>>,
    bytes: usize,
}

impl SendQueue {
    pub(super) fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    /// The bytes that the entries take.
    pub(super) fn memory(&self) -> usize {
        self.bytes + self.rest.as_ref().map_or(0, |rest| rest.len() * ENTRY)
    }

    /// Whether `more` bytes fit if the queue may hold `limit`. An empty queue always has room, so
    /// that a message longer than the limit can be sent, too.
    pub(super) fn has_room(&self, more: usize, limit: usize) -> bool {
        let entries = 1 + self.rest.as_ref().map_or(0, |rest| rest.len());
        self.is_empty() || (entries < MAX_ENTRIES && self.bytes + more <= limit)
    }

    pub(super) fn push(&mut self, frames: Bytes) {
        self.bytes += frames.len();
        match &self.first {
            None => self.first = Some(frames),
            Some(_) => self.rest.get_or_insert_default().push_back(frames),
        }
    }

    /// The entry that is waiting, if there is only one.
    pub(super) fn only(&self) -> Option<&Bytes> {
        self.first.as_ref().filter(|_| self.rest.is_none())
    }

    /// Fills `slices` with the entries to write next. Returns how many there are.
    pub(super) fn slices<'a>(&'a self, slices: &mut [IoSlice<'a>; MAX_SLICES]) -> usize {
        let mut count = 0;
        let entries = self.first.iter().chain(self.rest.as_deref().into_iter().flatten());
        for (slice, entry) in slices.iter_mut().zip(entries) {
            *slice = IoSlice::new(entry);
            count += 1;
        }
        count
    }

    /// Removes bytes that were written.
    pub(super) fn advance(&mut self, mut count: usize) {
        self.bytes -= count;
        while let Some(first) = &mut self.first {
            if count < first.len() {
                first.advance(count);
                return;
            }
            count -= first.len();
            self.first = self.rest.as_mut().and_then(|rest| rest.pop_front());
            self.rest.take_if(|rest| rest.is_empty());
        }
    }

    /// Drops all entries.
    pub(super) fn clear(&mut self) {
        *self = Self::default();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unwritten_bytes_stay_in_order() {
        let mut queue = SendQueue::default();
        for text in ["abc", "de", "fgh"] {
            queue.push(Bytes::from_static(text.as_bytes()));
        }
        let mut seen = Vec::new();
        for count in [2, 1, 3, 2] {
            let mut slices = [IoSlice::new(&[]); MAX_SLICES];
            let entries = queue.slices(&mut slices);
            let all: Vec<u8> = slices[..entries].iter().flat_map(|slice| slice.to_vec()).collect();
            seen.extend_from_slice(&all[..count]);
            queue.advance(count);
        }
        assert_eq!((&seen[..], queue.is_empty(), queue.bytes), (&b"abcdefgh"[..], true, 0));
    }

    #[test]
    fn bytes_and_entries_are_limited_except_for_the_first_entry() {
        let mut queue = SendQueue::default();
        assert!(queue.has_room(100, 10));
        queue.push(Bytes::from_static(b"12345"));
        assert!(queue.has_room(5, 10) && !queue.has_room(6, 10));
        for _ in 1..MAX_ENTRIES {
            queue.push(Bytes::new());
        }
        assert!(!queue.has_room(0, 10));
    }
}
