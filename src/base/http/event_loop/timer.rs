//! A timer that is rarely set.

use std::pin::{Pin, pin};
use std::task::{Context, Poll, ready};

use tokio::task::coop::unconstrained;
use tokio::time::{Instant, Sleep, sleep_until};

/// A timer for deadlines that mostly move on before they are reached. It is not set anew for a
/// later one: it fires too early instead, which is rare, and is set then.
#[derive(Default)]
pub(crate) struct LazyTimer(Option<(Pin<Box<Sleep>>, Instant)>);

impl LazyTimer {
    /// Ready when the deadline has passed.
    #[inline]
    pub(crate) fn poll_until(&mut self, deadline: Instant, context: &mut Context<'_>) -> Poll<()> {
        let (timer, set_for) =
            self.0.get_or_insert_with(|| (Box::pin(sleep_until(deadline)), deadline));
        loop {
            if *set_for <= deadline {
                // A task whose budget is used up would not be registered.
                ready!(pin!(unconstrained(timer.as_mut())).poll(context));
                if *set_for == deadline {
                    return Poll::Ready(());
                }
            }
            timer.as_mut().reset(deadline);
            *set_for = deadline;
        }
    }

    /// Whether the task that has polled it last is going to be woken after `now`, and not after
    /// `deadline`. That task need not poll it for this deadline now.
    #[inline]
    pub(crate) fn fires_between(&self, now: Instant, deadline: Instant) -> bool {
        self.0.as_ref().is_some_and(|(_, set_for)| now < *set_for && *set_for <= deadline)
    }
}
