//! Limits of the cluster's port: concurrent handshakes and connections, and how often refusals are
//! logged.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::{OwnedSemaphorePermit, Semaphore, oneshot};
use tokio::time::Instant;

/// Maximum number of concurrent handshakes. When one more begins, the oldest is aborted: a peer
/// with valid credentials is done in a moment, so silent strangers can't keep others out.
const MAX_HANDSHAKES: usize = 128;
/// Maximum number of connections from nodes.
const MAX_NODES: usize = 1024;
/// Maximum number of connections from holders of join tokens.
const MAX_TOKEN_HOLDERS: usize = 8;
/// Interval between warnings about the same address.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum number of addresses that are warned about in that interval.
const MAX_WARNED: usize = 256;

/// Counts handshakes and connections.
pub(super) struct Limits {
    handshakes: Mutex<Handshakes>,
    nodes: Arc<Semaphore>,
    tickets: Arc<Semaphore>,
    warned: Mutex<HashMap<IpAddr, Instant>>,
}

/// The handshakes in progress, oldest first.
#[derive(Default)]
struct Handshakes {
    next: u64,
    pending: BTreeMap<u64, oneshot::Sender<()>>,
}

/// A handshake in progress.
pub(super) struct Handshake {
    limits: Arc<Limits>,
    number: u64,
    aborted: oneshot::Receiver<()>,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            handshakes: Mutex::default(),
            nodes: Arc::new(Semaphore::new(MAX_NODES)),
            tickets: Arc::new(Semaphore::new(MAX_TOKEN_HOLDERS)),
            warned: Mutex::default(),
        }
    }
}

impl Limits {
    /// Registers a new handshake.
    pub(super) fn begin_handshake(self: &Arc<Self>) -> Handshake {
        let mut handshakes = self.handshakes.lock();
        let number = handshakes.next;
        handshakes.next += 1;
        if handshakes.pending.len() >= MAX_HANDSHAKES {
            handshakes.pending.pop_first();
        }
        let (keep, aborted) = oneshot::channel();
        handshakes.pending.insert(number, keep);
        Handshake { limits: Arc::clone(self), number, aborted }
    }

    /// A permit for a node's connection.
    pub(super) fn node(&self) -> io::Result<OwnedSemaphorePermit> {
        permit(&self.nodes)
    }

    /// A permit for the connection of a join token's holder.
    pub(super) fn ticket(&self) -> io::Result<OwnedSemaphorePermit> {
        permit(&self.tickets)
    }

    /// Logs a refused connection. Each address causes one warning per interval, however often it
    /// connects. A peer that merely closes its connection, such as a TCP probe or a node that was
    /// killed, causes none: it would hide the next real refusal.
    pub(super) fn refuse(&self, from: IpAddr, error: &io::Error) {
        use io::ErrorKind::{BrokenPipe, ConnectionReset, UnexpectedEof};
        let has_left = matches!(error.kind(), BrokenPipe | ConnectionReset | UnexpectedEof);
        if !has_left && self.is_news(from, Instant::now()) {
            tracing::warn!(%from, %error,
                "rejected a connection to the cluster port; further rejections for this address \
                 are logged at debug level for one minute");
        } else {
            tracing::debug!(%from, %error, "rejected a connection to the cluster port");
        }
    }

    fn is_news(&self, from: IpAddr, now: Instant) -> bool {
        let mut warned = self.warned.lock();
        let recent = |at: &Instant| now.duration_since(*at) < WARNING_INTERVAL;
        if warned.get(&from).is_some_and(recent) {
            return false;
        }
        if warned.len() >= MAX_WARNED {
            warned.retain(|_, at| recent(at));
        }
        let news = warned.len() < MAX_WARNED;
        if news {
            warned.insert(from, now);
        }
        news
    }
}

fn permit(permits: &Arc<Semaphore>) -> io::Result<OwnedSemaphorePermit> {
    Arc::clone(permits)
        .try_acquire_owned()
        .map_err(|_| io::Error::new(io::ErrorKind::QuotaExceeded, "there are too many connections"))
}

impl Handshake {
    /// Waits until this handshake is aborted in favour of a newer one.
    pub(super) async fn aborted(&mut self) {
        let _ = (&mut self.aborted).await;
    }
}

impl Drop for Handshake {
    fn drop(&mut self) {
        self.limits.handshakes.lock().pending.remove(&self.number);
    }
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt;

    use super::*;

    #[test]
    fn the_oldest_makes_room_for_the_newest() {
        let limits = Arc::new(Limits::default());
        let mut handshakes: Vec<Handshake> =
            (0..=MAX_HANDSHAKES).map(|_| limits.begin_handshake()).collect();
        let aborted: Vec<bool> = handshakes
            .iter_mut()
            .map(|begin_handshake| begin_handshake.aborted().now_or_never().is_some())
            .collect();
        assert!(aborted[0] && !aborted[1..].contains(&true));
        drop(handshakes);
        assert!(limits.handshakes.lock().pending.is_empty());
    }

    #[test]
    fn an_address_is_told_of_once_in_a_while_and_not_too_many_are() {
        let limits = Limits::default();
        let address = |number: u32| IpAddr::from(number.to_be_bytes());
        let now = Instant::now();
        assert!(limits.is_news(address(0), now));
        assert!(!limits.is_news(address(0), now));
        let warned = (0..10_000).filter(|number| limits.is_news(address(*number), now)).count();
        assert_eq!(warned, MAX_WARNED - 1);
        let later = now + WARNING_INTERVAL;
        assert!(limits.is_news(address(0), later) && limits.is_news(address(9_999), later));
    }
}
