//! An event that happens once, and that tasks of any thread wait for.

use std::future::poll_fn;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::SeqCst};
use std::task::Poll;

use tokio::sync::Notify;

/// An event. Clones share their state.
#[derive(Clone, Default)]
pub struct Signal(Arc<(AtomicBool, Notify)>);

impl Signal {
    /// Lets the event happen.
    pub fn raise(&self) {
        self.0.0.store(true, SeqCst);
        self.0.1.notify_waiters();
    }

    /// Waits for the event. Only the first poll takes a lock, so the future must stay in one task.
    pub(crate) async fn raised(&self) {
        let (is_raised, notify) = &*self.0;
        let mut notified = pin!(notify.notified());
        let _ = poll_fn(|task| Poll::Ready(notified.as_mut().poll(task))).await;
        poll_fn(|_| if is_raised.load(SeqCst) { Poll::Ready(()) } else { Poll::Pending }).await;
    }
}
