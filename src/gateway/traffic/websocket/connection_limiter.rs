//! Limits how many connections a node has, how many are being opened, and how many are requested
//! per second.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use super::limits::Limits;
use crate::stage::{Bucket, Throttles};
use crate::usage::Shortage;

/// Counts the connections of a node. Clones are cheap and share their state.
#[derive(Clone, Debug, Default)]
pub struct ConnectionLimiter(Arc<Counts>);

#[derive(Debug, Default)]
struct Counts {
    /// Connections that are open or being opened.
    all: AtomicUsize,
    /// Connections that are being opened.
    pending: AtomicUsize,
    /// Limits the requests for connections per second; `None` if there is no limit.
    rate: Option<Bucket>,
}

/// Permits one connection, first to be opened and then to be open. Dropping it makes room for
/// another.
#[derive(Debug)]
pub(super) struct Permit {
    limiter: ConnectionLimiter,
    is_pending: bool,
}

/// The limit that a connection would exceed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum LimitExceeded {
    /// Connections that are being opened. There may be room again in a moment.
    Pending,
    /// Connections of the node.
    Connections,
}

impl ConnectionLimiter {
    /// The limiter of a node whose rate has the scope of `throttles`.
    pub fn new(limits: &Limits, throttles: &Throttles) -> Self {
        let bucket = |rate: u32| throttles.bucket("connects", rate.into(), rate.into());
        Self(Arc::new(Counts { rate: limits.connects_per_second.map(bucket), ..Counts::default() }))
    }

    /// Counts a request for a connection. Fails if it exceeds the rate.
    pub(super) async fn admit(&self) -> Result<(), Shortage> {
        let Some(rate) = &self.0.rate else { return Ok(()) };
        rate.admit().await.map_err(|(_, shortage)| shortage)
    }

    /// Permits a connection to be opened, if the node has room for it.
    pub(super) fn acquire(&self, limits: &Limits) -> Result<Permit, LimitExceeded> {
        let Counts { all, pending, .. } = &*self.0;
        // From here on the permit exists, and counts itself back when it is dropped.
        all.fetch_add(1, Ordering::Relaxed);
        let is_over = pending.fetch_add(1, Ordering::Relaxed) >= limits.pending;
        let permit = Permit { limiter: self.clone(), is_pending: true };
        if all.load(Ordering::Relaxed) > limits.connections {
            return Err(LimitExceeded::Connections);
        }
        if is_over { Err(LimitExceeded::Pending) } else { Ok(permit) }
    }
}

impl Permit {
    /// Records that the connection is open and no longer pending.
    pub(super) fn opened(&mut self) {
        if std::mem::take(&mut self.is_pending) {
            self.limiter.0.pending.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

impl Drop for Permit {
    fn drop(&mut self) {
        self.opened();
        self.limiter.0.all.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn each_limit_is_enforced_and_permits_are_returned() {
        let limiter = ConnectionLimiter::default();
        let limits = Limits { connections: 3, pending: 2, ..Limits::default() };
        let acquire = || limiter.acquire(&limits);
        let (mut first, second) = (acquire().expect("a permit"), acquire().expect("a permit"));
        assert_eq!(acquire().err(), Some(LimitExceeded::Pending));
        first.opened();
        first.opened();
        let third = acquire().expect("a permit");
        assert_eq!(acquire().err(), Some(LimitExceeded::Connections));
        drop((first, second));
        let fourth = acquire().expect("a permit");
        drop((third, fourth));
        let rate = Limits { connects_per_second: Some(2), ..Limits::default() };
        let slow = ConnectionLimiter::new(&rate, &Throttles::default());
        let passed = [(); 3].map(|()| slow.admit().now_or_never().expect("no wait"));
        assert_eq!(passed, [Ok(()), Ok(()), Err(Shortage::Limit)]);
        let left = [&limiter.0.all, &limiter.0.pending].map(|count| count.load(Ordering::Relaxed));
        assert_eq!(left, [0, 0]);
    }
}
