//! Triggers snapshots and log truncation by the size of the log. Raft itself only counts entries,
//! and an entry may have some bytes or some megabytes; it does not know how large a snapshot is,
//! either.
//!
//! sled keeps much of what it has read and written in memory, whatever its cache limit says, so a
//! short log saves memory too.

use std::sync::Weak;
use std::time::Duration;

use crate::level::{self, Level};
use crate::node::Inner;
use crate::store::SNAPSHOT;
use crate::{pace, space};

/// Interval between checks of the log's size.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A snapshot has all documents, however few of them have changed. So when it is large, the log may
/// grow to this fraction of its size before the next one is made.
const SNAPSHOT_FRACTION: u64 = 4;
/// Maximum size to which the log may grow for that reason, in bytes: a node applies it again when
/// it starts.
const MAX_BEHIND: u64 = 512 * 1024 * 1024;

/// When snapshots are made and how much of the log is kept behind them.
#[derive(Clone, Copy)]
pub(crate) struct LogPolicy {
    /// Number of log entries after which a snapshot is made and the log can be truncated.
    pub(crate) snapshot_after: u64,
    /// Number of log entries kept behind a snapshot, for members that lag a little.
    pub(crate) kept: u64,
    /// The same limits in bytes; whichever is reached first applies.
    pub(crate) bounds: Bounds,
}

/// Limits of the log's size, in bytes.
#[derive(Clone, Copy)]
pub(crate) struct Bounds {
    /// Size of the log after the last snapshot above which another one is made. A node applies this
    /// part again when it starts.
    pub(crate) behind: u64,
    /// Approximate size of the log that is kept before a snapshot's end, for members that lag a
    /// little.
    pub(crate) kept: u64,
}

impl LogPolicy {
    /// Whether another snapshot is due. `entries` and `bytes` are the size of the log behind the
    /// last one, and `snapshot` is the size of that one in bytes.
    fn is_due(&self, entries: u64, bytes: u64, snapshot: u64) -> bool {
        let behind = (snapshot / SNAPSHOT_FRACTION).min(MAX_BEHIND);
        let factor = (behind / self.bounds.behind).max(1);
        entries >= self.snapshot_after * factor || bytes > self.bounds.behind * factor
    }
}

/// Checks the log's size regularly.
pub(crate) async fn run(inner: Weak<Inner>, policy: LogPolicy) {
    let mut stored_level = 0;
    while let Some(inner) = pace::turn(&inner, CHECK_INTERVAL).await {
        let (log, trigger) = (&inner.log, inner.raft().trigger());
        let (entries, bytes) = log.behind_snapshot();
        // Only the snapshot's format shows a recorded level to `level_of_data`.
        let level = inner.recorded_level();
        if stored_level < level {
            stored_level = level_of_snapshot(&inner).unwrap_or_default();
        }
        // That snapshot can wait, and a failed write would end the node.
        let shows_level = stored_level < level && space::check(&inner).is_ok();
        // These requests fail only once Raft has stopped. One for a snapshot is ignored while
        // another is being made.
        if shows_level || policy.is_due(entries, bytes, inner.disk.size(SNAPSHOT)) {
            let _ = trigger.snapshot().await;
        }
        if let Some(last) = log.last_followed_by(policy.bounds.kept) {
            let _ = trigger.purge_log(last).await;
        }
        if let Some(last) = log.last_followed_by(policy.bounds.behind + policy.bounds.kept) {
            inner.network.abandon_appends(last);
        }
    }
}

fn level_of_snapshot(inner: &Inner) -> Option<Level> {
    level::level_of_file(inner.disk.open(SNAPSHOT).ok()??).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_snapshots_are_made_after_more_of_the_log() {
        let bounds = Bounds { behind: 100, kept: 10 };
        let policy = LogPolicy { snapshot_after: 20, kept: 5, bounds };
        for (entries, bytes, snapshot, expected) in [
            (19, 100, 0, false),
            (20, 0, 0, true),
            (0, 101, 0, true),
            (19, 101, 799, true),
            (39, 200, 800, false),
            (40, 0, 800, true),
            (0, 201, 800, true),
            (0, 1000, 4000, false),
            (0, MAX_BEHIND - 100, u64::MAX, false),
            (0, MAX_BEHIND + 1, u64::MAX, true),
        ] {
            let due = policy.is_due(entries, bytes, snapshot);
            assert_eq!(due, expected, "{entries} entries, {bytes} bytes, snapshot {snapshot}");
        }
    }
}
