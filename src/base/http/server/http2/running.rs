//! The requests of a connection that are being answered.

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::timeout;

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
        self.is_idle_for(|| least).await;
    }

    /// Waits until the client has sent no request for too long.
    pub(super) async fn is_unused(&self, timeouts: Timeouts) {
        self.is_idle_for(|| match self.begun() > 0 {
            true => timeouts.idle,
            false => timeouts.read.head,
        })
        .await;
    }

    async fn is_idle_for(&self, least: impl Fn() -> Duration) {
        loop {
            let changed = self.changed.notified();
            if self.number.get() > 0 {
                changed.await;
            } else if timeout(least(), changed).await.is_err() {
                return;
            }
        }
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        if matches!(self.0.number.replace(self.0.number.get() - 1), 1 | MAX_STREAMS) {
            self.0.changed.notify_waiters();
        }
    }
}
