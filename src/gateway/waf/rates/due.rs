//! Queues the keys whose requests should be reported to the other nodes.

use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};

use super::rule::Subject;

/// Maximum number of keys in each of the two queues.
const MAX_QUEUED: usize = 10_000;

/// Keys near their limits have their own queue, so that a flood of other keys cannot delay them.
#[derive(Default)]
pub(super) struct Due {
    near: VecDeque<Subject>,
    far: VecDeque<Subject>,
    waker: Option<Waker>,
}

impl Due {
    /// Returns `false` if the queue is full. The key's next request then tries again.
    pub(super) fn push(&mut self, subject: Subject, is_near: bool) -> bool {
        let queue = if is_near { &mut self.near } else { &mut self.far };
        if queue.len() >= MAX_QUEUED {
            return false;
        }
        queue.push_back(subject);
        if let Some(waker) = self.waker.take() {
            waker.wake();
        }
        true
    }

    /// Removes up to `most` keys, and releases the memory of an emptied queue.
    pub(super) fn take(&mut self, most: usize) -> Vec<Subject> {
        let mut taken = Vec::new();
        for queue in [&mut self.near, &mut self.far] {
            taken.extend(queue.drain(..queue.len().min(most - taken.len())));
            if queue.is_empty() {
                queue.shrink_to_fit();
            }
        }
        taken
    }

    pub(super) fn poll(&mut self, context: &Context<'_>) -> Poll<()> {
        if self.near.is_empty() && self.far.is_empty() {
            self.waker = Some(context.waker().clone());
            return Poll::Pending;
        }
        Poll::Ready(())
    }
}
