//! The requests of a connection that are being answered.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{Instant, sleep_until, timeout};

use super::MAX_STREAMS;
use crate::server::timeouts::Timeouts;

/// Counts requests from their heads to the ends of their responses.
///
/// A request that its client takes back is finished all the same, as in HTTP/1.1, and counts until
/// then. So a client that sends requests and takes them back at once gets no more work done than
/// others.
#[derive(Debug, Default)]
pub(super) struct Running {
    number: Cell<u32>,
    /// Number of requests so far.
    begun: Cell<u64>,
    /// When the connection last became idle.
    idle_since: Cell<Option<Instant>>,
    /// Notified when the connection becomes busy or idle, and when it has room again.
    changed: Notify,
}

/// A request that is being answered.
#[derive(Debug)]
pub(super) struct Place(Rc<Running>);

impl Running {
    /// Begins a request, when there is room for it.
    pub(super) async fn begin(self: &Rc<Self>) -> Place {
        while self.number.get() >= MAX_STREAMS {
            self.changed.notified().await;
        }
        self.begun.set(self.begun.get() + 1);
        if self.number.replace(self.number.get() + 1) == 0 {
            self.changed.notify_waiters();
        }
        Place(Rc::clone(self))
    }

    /// The number of requests so far.
    pub(super) fn begun(&self) -> u64 {
        self.begun.get()
    }

    /// Whether a request is being answered.
    pub(super) fn is_busy(&self) -> bool {
        self.number.get() > 0
    }

    /// Waits until there was no request for this long.
    pub(super) async fn is_idle(&self, least: Duration) {
        loop {
            let changed = self.changed.notified();
            if self.is_busy() {
                changed.await;
            } else if timeout(least, changed).await.is_err() {
                return;
            }
        }
    }

    /// Waits until the client has sent no request for too long. Requests neither wake the waiting
    /// task nor move its timer.
    pub(super) async fn is_unused(&self, timeouts: Timeouts) {
        if self.begun() == 0 && timeout(timeouts.read.head, self.changed.notified()).await.is_err()
        {
            return;
        }
        loop {
            match self.idle_since.get().filter(|_| !self.is_busy()).map(|it| it + timeouts.idle) {
                None => self.changed.notified().await,
                Some(deadline) if deadline > Instant::now() => sleep_until(deadline).await,
                Some(_) => return,
            }
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        let before = self.0.number.replace(self.0.number.get() - 1);
        if before == 1 {
            self.0.idle_since.set(Some(Instant::now()));
        }
        if matches!(before, 1 | MAX_STREAMS) {
            self.0.changed.notify_waiters();
        }
    }
}
