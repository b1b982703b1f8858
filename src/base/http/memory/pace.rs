//! Finds the peers that keep memory by sending or reading too slowly.

use std::future::poll_fn;
use std::pin::pin;
use std::task::{Context, Poll};

use super::current::{self, INTERVAL};
use super::ledger::Holder;

/// While memory is short, a peer must be fast enough to transfer its message in this many seconds.
/// Keeping memory then costs bandwidth in proportion to its size.
const TRANSFER_SECONDS: f32 = 30.0;
/// The sizes of messages between which the minimum rate grows, in bytes.
const SIZES: (usize, usize) = (16 << 10, 16 << 20);
/// Number of intervals that a peer may fall behind.
const MAX_LAG: f32 = 2.0;
/// Number of intervals that it may be ahead. The kernel takes data in bursts, seconds apart.
const MAX_LEAD: f32 = 8.0;

/// The progress of a peer for which one task waits. It costs nothing while there is enough memory.
#[derive(Default)]
pub struct Pace {
    /// Zero until the task has waited.
    key: u32,
    /// The interval in which the task has last waited.
    tick: u32,
    /// Bytes that were transferred since then.
    moved: u32,
    lag: f32,
}

impl Pace {
    /// Begins a new message.
    #[inline]
    pub fn restart(&mut self) {
        (self.tick, self.moved) = (0, 0);
    }

    /// Counts bytes that the peer has sent or taken.
    #[inline]
    pub fn advance(&mut self, bytes: usize) {
        self.moved = self.moved.saturating_add(bytes as u32);
    }

    /// Call this whenever the task waits for its peer, with the size of the unfinished body,
    /// or zero if it waits for something else. Returns `true` if it has to give up.
    #[inline]
    pub fn must_give_way(&mut self, holder: Holder, size: usize, task: &Context<'_>) -> bool {
        (self.key == 0 || current::tick() != 0) && self.check(holder, size, task)
    }

    /// Waits for a step that depends on the peer alone. `None` if it has to give way.
    pub async fn wait<F: Future>(
        &mut self,
        holder: Holder,
        size: usize,
        step: F,
    ) -> Option<F::Output> {
        let mut step = pin!(step);
        poll_fn(|task| match step.as_mut().poll(task) {
            Poll::Pending if self.must_give_way(holder, size, task) => Poll::Ready(None),
            polled => polled.map(Some),
        })
        .await
    }

    #[cold]
    fn check(&mut self, holder: Holder, size: usize, task: &Context<'_>) -> bool {
        if self.key == 0 {
            self.key = current::register(task.waker());
        }
        let (tick, last) = (current::tick(), self.tick);
        if tick == 0 || tick == last {
            return false;
        }
        let due = size.clamp(SIZES.0, SIZES.1) as f32 / TRANSFER_SECONDS * INTERVAL.as_secs_f32();
        let earned = std::mem::take(&mut self.moved) as f32 / due;
        // A task that has missed an interval was waiting for something else, such as a backend.
        let has_waited = last != 0 && tick == last.wrapping_add(1);
        let lag = if has_waited { self.lag + 1.0 } else { 0.0 };
        self.lag = (lag - earned).clamp(if size > 0 { -MAX_LEAD } else { 0.0 }, MAX_LAG);
        self.tick = tick;
        // Slightly less than the limit, so that a trickle does not earn another interval.
        self.lag > MAX_LAG - 0.5
            && current::with(|budget| budget.evicts(holder, size > 0)).unwrap_or(false)
    }
}

impl Drop for Pace {
    #[inline]
    fn drop(&mut self) {
        if self.key != 0 {
            current::unregister(self.key);
        }
    }
}
