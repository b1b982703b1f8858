//! How many files the node may have open: each connection is one. New connections leave some of
//! them to the node, which needs files for its data, the other nodes and backends.

use std::os::fd::{AsRawFd, RawFd};
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};

/// The share of all files that callers' connections leave to the node: one in this many.
const RESERVED_SHARE: u64 = 4;
/// Maximum number of files that they leave to it.
const MAX_RESERVED: u64 = 4096;
/// Time without a refusal after which the node is said to accept connections again. While files are
/// short, some connections are refused and others are not.
const RECOVERY: Duration = Duration::from_secs(60);

/// Raises the limit to the most that whoever started the node allows. What a shell begins with is
/// for programs that can't do with more; it is far less than a node has connections.
pub(super) fn raise() {
    let Rlimit { maximum, .. } = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }) {
        tracing::warn!(%error, "failed to raise the open file limit");
    }
}

/// Refuses connections while the node has few files left, so that those that there are go on.
pub(super) struct Reserve {
    /// The first file of the reserve.
    begin: RawFd,
    /// The first file that no address gets. Those before it are for the addresses that have not
    /// caused the shortage.
    end: RawFd,
    /// When a connection was refused last, until the node has recovered from that.
    refused: Mutex<Option<Instant>>,
    /// Whether `refused` is set. Otherwise, a connection that is admitted takes no lock.
    has_refused: AtomicBool,
}

impl Reserve {
    /// What callers of APIs leave.
    pub(super) fn of_callers() -> Self {
        Self::new(getrlimit(Resource::Nofile).current, 1)
    }

    /// What operators leave: they still reach a node that has no more files for callers.
    pub(super) fn of_operators() -> Self {
        Self::new(getrlimit(Resource::Nofile).current, 2)
    }

    /// The reserve of a node that may have this many files, divided by `part`.
    fn new(files: Option<u64>, part: u64) -> Self {
        let [begin, end] = [4, 3].map(|quarters| {
            let reserved = |files: u64| (files / RESERVED_SHARE).min(MAX_RESERVED) / part;
            let first = files.map(|files| files - reserved(files) * quarters / 4);
            first.and_then(|first| RawFd::try_from(first).ok()).unwrap_or(RawFd::MAX)
        });
        Self { begin, end, refused: Mutex::default(), has_refused: AtomicBool::new(false) }
    }

    /// Whether a new connection may stay. A new file is given the lowest free number, so a high one
    /// says that as many are open. `has_most` tells whether its address has caused that.
    pub(super) fn admits(&self, connection: &impl AsRawFd, has_most: impl Fn() -> bool) -> bool {
        let file = connection.as_raw_fd();
        (file < self.begin && !self.has_refused.load(Relaxed))
            || ((self.begin..self.end).contains(&file) && !has_most())
            || self.admits_at(file, Instant::now())
    }

    fn admits_at(&self, file: RawFd, now: Instant) -> bool {
        let admitted = file < self.begin;
        let mut refused = self.refused.lock();
        if !admitted {
            if refused.replace(now).is_none() {
                tracing::warn!(
                    open = file,
                    "the node has too many files open and is rejecting new connections; raise its \
                     limit (ulimit -n)"
                );
            }
        } else if refused.is_some_and(|last| now.duration_since(last) >= RECOVERY) {
            *refused = None;
            tracing::info!("the node accepts new connections again");
        }
        self.has_refused.store(refused.is_some(), Relaxed);
        admitted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_is_as_high_as_it_may_be() {
        raise();
        let Rlimit { current, maximum } = getrlimit(Resource::Nofile);
        assert_eq!(current, maximum);
    }

    #[test]
    fn connections_leave_files_to_the_node() {
        for (files, part, first_refused) in [
            (Some(1024), 1, 768),
            (Some(1024), 2, 896),
            (Some(1_048_576), 1, 1_044_480),
            (Some(1_048_576), 2, 1_046_528),
            (None, 1, RawFd::MAX),
        ] {
            let reserve = Reserve::new(files, part);
            let now = Instant::now();
            assert!(reserve.admits_at(first_refused - 1, now), "{files:?}");
            assert!(!reserve.admits_at(first_refused, now), "{files:?}");
            // A low number is free as soon as any connection ends.
            assert!(reserve.admits_at(3, now));
            assert!(reserve.refused.lock().is_some());
            assert!(reserve.admits_at(3, now + RECOVERY));
            assert!(reserve.refused.lock().is_none());
        }
    }
}
