//! Gives up responses that their clients don't take.
//!
//! HTTP/2 lets a client hold back each response, and a connection has many. hyper waits for such a
//! client without an end, and its task holds the whole response meanwhile.

use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::task::{Poll, ready};
use std::time::Duration;

use tokio::time::Instant;

use crate::event_loop::LazyTimer;
use crate::memory::{Holder, Pace};

/// Timeout for a client to take the next piece of a response.
pub(super) const TIMEOUT: Duration = Duration::from_secs(30);

/// How a response waits for its client.
#[derive(Default)]
pub(super) struct ClientWait {
    /// Since when it waits, if it does, with its holder and the size of what it keeps in memory.
    waiting: Cell<Option<(Instant, Holder, usize)>>,
    pace: RefCell<Pace>,
}

tokio::task_local! {
    static CURRENT: Rc<ClientWait>;
}

impl ClientWait {
    /// That of the response which the current task sends.
    pub(super) fn current() -> Rc<Self> {
        CURRENT.try_with(Rc::clone).unwrap_or_default()
    }

    /// The client has got everything so far, and now gets a piece of a body of `size` bytes.
    pub(super) fn begin(&self, holder: Holder, size: usize, piece: usize) {
        self.pace.borrow_mut().advance(piece);
        self.waiting.set(Some((Instant::now(), holder, size)));
    }

    /// The client has got everything so far, and there is nothing more for it yet.
    pub(super) fn end(&self) {
        self.waiting.set(None);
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
        let Some((since, holder, size)) = wait.waiting.get() else { return Poll::Pending };
        if !wait.pace.borrow_mut().must_give_way(holder, size, context) {
            ready!(timer.poll_until(since + TIMEOUT, context));
        }
        tracing::debug!("aborting a response because the client is not reading it");
        Poll::Ready(())
    })
    .await;
}
