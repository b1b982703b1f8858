//! The configurable limits of resumable connections.

use std::time::Duration;

/// The limits of each resumable connection. Those of the shard's current owner apply.
#[derive(Clone, Copy, Debug)]
pub struct ResumeSettings {
    /// Time for which a connection waits for its client.
    pub window: Duration,
    /// Maximum size of a connection's unacknowledged messages, in bytes.
    pub queue: usize,
}

impl ResumeSettings {
    /// Twice the time for which the protocol's clients try to resume, in seconds.
    pub const WINDOW_SECONDS: u32 = 60;
    /// The size that the protocol's specification names, in KiB.
    pub const QUEUE_KIB: u32 = 16 << 10;
}

impl Default for ResumeSettings {
    fn default() -> Self {
        let window = Duration::from_secs(Self::WINDOW_SECONDS.into());
        Self { window, queue: (Self::QUEUE_KIB as usize) << 10 }
    }
}

/// All limits that a shard applies.
#[derive(Clone, Copy)]
pub(super) struct ShardLimits {
    pub(super) resume: ResumeSettings,
    pub(super) lifetime: Duration,
    /// The idle timeout, if pings do not count. A socket takes the protocol's pings for messages.
    pub(super) idle: Option<Duration>,
    /// Maximum size of two replicas on this node, in bytes.
    pub(super) memory: usize,
}
