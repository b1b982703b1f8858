//! Gives up responses that their clients don't take.
//!
//! HTTP/2 lets a client hold back each response, and a connection has many. hyper waits for such a
//! client without an end, and its task holds the whole response meanwhile.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, ready};
use std::time::Duration;

use tokio::time::Instant;

use crate::event_loop::LazyTimer;

/// Timeout for a client to take the next piece of a response.
pub(super) const TIMEOUT: Duration = Duration::from_secs(30);

/// Since when a response waits for its client, if it does.
#[derive(Debug, Default)]
pub(super) struct ClientWait(Cell<Option<Instant>>);

tokio::task_local! {
    static CURRENT: Rc<ClientWait>;
}

impl ClientWait {
    /// That of the response which the current task sends.
    pub(super) fn current() -> Rc<Self> {
        CURRENT.try_with(Rc::clone).unwrap_or_default()
    }

    /// The client has got everything so far, and gets another piece now.
    pub(super) fn begin(&self) {
        self.0.set(Some(Instant::now()));
    }

    /// The client has got everything so far, and there is nothing more for it yet.
    pub(super) fn end(&self) {
        self.0.set(None);
    }
}

/// Runs a task that answers a request. If its client does not take the response in time, the task is
/// dropped, which resets the stream.
pub(super) async fn limited(task: impl Future<Output = ()>) {
    let wait = Rc::new(ClientWait::default());
    let mut task = pin!(CURRENT.scope(Rc::clone(&wait), task));
    let mut timer = LazyTimer::default();
    poll_fn(|context| {
        if task.as_mut().poll(context).is_ready() {
            return Poll::Ready(());
        }
        let Some(since) = wait.0.get() else { return Poll::Pending };
        ready!(timer.poll_until(since + TIMEOUT, context));
        tracing::debug!("aborting a response because the client is not reading it");
        Poll::Ready(())
    })
    .await;
}
