//! The traffic of a connection: how much there was, and when it last was.

use tokio::time::Instant;

/// Counts messages and their bytes.
#[derive(Clone, Copy, Debug)]
pub(super) struct Activity {
    last: Instant,
    pub(super) messages_in: u64,
    pub(super) messages_out: u64,
    pub(super) bytes_in: u64,
    pub(super) bytes_out: u64,
}

impl Activity {
    pub(super) fn new(now: Instant) -> Self {
        Self { last: now, messages_in: 0, messages_out: 0, bytes_in: 0, bytes_out: 0 }
    }

    /// The time of the last traffic.
    pub(super) fn last(&self) -> Instant {
        self.last
    }

    /// Counts a message from the client.
    pub(super) fn received(&mut self, bytes: usize, now: Instant) {
        self.last = now;
        self.messages_in += 1;
        self.bytes_in += bytes as u64;
    }

    /// Counts a message to the client; `bytes` is the length of its frames.
    pub(super) fn sent(&mut self, bytes: usize, now: Instant) {
        self.last = now;
        self.messages_out += 1;
        self.bytes_out += bytes as u64;
    }

    /// Records traffic that is not a message.
    pub(super) fn touch(&mut self, now: Instant) {
        self.last = now;
    }
}
