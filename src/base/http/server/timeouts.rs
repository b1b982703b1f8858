//! How long a client may take to send a request.

use std::task::{Context, Poll};
use std::time::Duration;

use tokio::time::Instant;

use crate::event_loop::LazyTimer;
use crate::time_earned;

/// Time that a new connection gets for its first request while its server drains or stops. A client
/// can't tell whether a request on a closed connection was processed, so it does not repeat it.
pub(super) const FIRST_REQUEST: Duration = Duration::from_millis(500);

/// How long a client may take.
#[derive(Clone, Copy, Debug)]
pub struct Timeouts {
    /// For a request. In HTTP/2 that of the head applies to the first one; a later head that does
    /// not end is the same as none.
    pub read: ReadTimeouts,
    /// Between two requests, and to take any more of a response.
    pub idle: Duration,
}

/// Timeouts for receiving requests. Only time in which there was nothing to read counts: if a
/// backend is slow to take a body, that is not the client's fault.
#[derive(Clone, Copy, Debug)]
pub struct ReadTimeouts {
    /// For the head, from its first byte on.
    pub head: Duration,
    /// Between two pieces of a body.
    pub idle: Duration,
    /// The time by which a request may fall behind the [minimum rate](time_earned).
    pub lag: Option<Duration>,
}

/// The part of a request that is waited for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Part {
    Head,
    Body,
}

/// Measures how long a client is waited for. It costs nothing while requests arrive in one piece.
pub(super) struct WaitTimer {
    timeouts: ReadTimeouts,
    /// Time spent waiting in this request and not earned back, without the current wait.
    waited: Duration,
    since: Option<Instant>,
    /// The only limit of the current body, in seconds, if that is not zero.
    pause_seconds: u32,
    timer: LazyTimer,
}

impl WaitTimer {
    pub(super) fn new(timeouts: ReadTimeouts) -> Self {
        Self {
            timeouts,
            waited: Duration::ZERO,
            since: None,
            pause_seconds: 0,
            timer: LazyTimer::default(),
        }
    }

    /// Begins a request.
    #[inline]
    pub(super) fn begin(&mut self) {
        self.waited = Duration::ZERO;
        self.pause_seconds = 0;
    }

    /// Replaces the limits of the current request's body with a limit for each pause.
    pub(super) fn allow_pauses(&mut self, longest: Duration) {
        self.pause_seconds = longest.as_secs().try_into().unwrap_or(u32::MAX).max(1);
    }

    /// Ends the current wait, because something has arrived.
    #[inline]
    pub(super) fn received(&mut self) {
        if let Some(since) = self.since.take() {
            self.waited += since.elapsed();
        }
    }

    /// Counts bytes of the body. A fast start earns no time for dripping bytes later.
    pub(super) fn advance(&mut self, bytes: usize) {
        self.waited = self.waited.saturating_sub(time_earned(bytes));
    }

    /// Waits while there is nothing to read. Ready when a timeout has passed.
    pub(super) fn poll_timeout(&mut self, part: Part, context: &mut Context<'_>) -> Poll<()> {
        let since = *self.since.get_or_insert_with(Instant::now);
        let left = |most: Duration| most.saturating_sub(self.waited);
        let until = since
            + match self.timeouts.lag {
                _ if part == Part::Head => left(self.timeouts.head),
                _ if self.pause_seconds > 0 => Duration::from_secs(self.pause_seconds.into()),
                Some(lag) => left(lag).min(self.timeouts.idle),
                None => self.timeouts.idle,
            };
        if until <= Instant::now() {
            return Poll::Ready(());
        }
        self.timer.poll_until(until, context)
    }
}

#[cfg(test)]
mod tests {
    use std::future::poll_fn;

    use tokio::time::timeout;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn a_body_ends_only_if_it_pauses_or_falls_behind() {
        let [head, idle, lag] = [10, 15, 30].map(Duration::from_secs);
        // The bytes at the start, the later pieces, the seconds between them, and the time of the end.
        for (start, piece, pause, expected) in [
            (0, 1024, 1, None),
            (0, 14 << 10, 14, None),
            (0, 1 << 20, 16, Some(15)),
            (0, 1, 4, Some(30)),
            (10 << 20, 1, 4, Some(30)),
            (0, 3 << 10, 7, Some(48)),
        ] {
            let mut timer = WaitTimer::new(ReadTimeouts { head, idle, lag: Some(lag) });
            let (began, mut ended) = (Instant::now(), None);
            timer.advance(start);
            while ended.is_none() && began.elapsed().as_secs() < 3600 {
                let waiting = poll_fn(|task| timer.poll_timeout(Part::Body, task));
                let result = timeout(Duration::from_secs(pause), waiting).await;
                ended = result.ok().map(|()| began.elapsed().as_secs());
                timer.received();
                timer.advance(piece);
            }
            assert_eq!(ended, expected, "{piece} bytes every {pause} s");
        }
    }
}
