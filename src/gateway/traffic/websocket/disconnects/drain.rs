//! Closes a node's connections when it stops or is drained. They are closed one after the other, so
//! that their clients do not all reconnect to the other nodes at once.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{interval, timeout};

use super::super::connection::FINISH_TIMEOUT;
use super::super::handle::{CloseConnection, ConnectionHandle};
use super::super::registry::Registry;
use super::super::stage_connections::Audience;

/// Interval between the batches in which connections are closed.
const TICK: Duration = Duration::from_millis(50);
/// Timeout for the last `$disconnect`s, a little more than that of an integration.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(30);

impl Registry {
    /// Refuses new connections and closes the existing ones, spread over a time. For a node that
    /// stops: it waits for `$disconnect`s, but not without limit.
    pub async fn drain(&self, over: Duration) {
        self.begin_draining();
        if timeout(over + FINISH_TIMEOUT + DISCONNECT_TIMEOUT, self.close_all(over)).await.is_err()
        {
            tracing::warn!(
                connections = self.live_connections(),
                "some connections are still being closed; the node stops without waiting for them"
            );
        }
    }

    /// Closes all connections with 1001, spread over a time. Returns when each has ended and its
    /// `$disconnect` has run. It returns earlier if another call begins, which continues at its own
    /// pace, or if the node accepts connections again.
    pub async fn close_all(&self, over: Duration) {
        let drain = self.next_drain();
        let connections = self.live_connections();
        if connections == 0 {
            return;
        }
        tracing::info!(connections, ?over, "closing connections");
        let batch = batch_size(connections, over);
        // Later connections close themselves. These stay registered until they end, because backends
        // may still post replies to them.
        let open = self.stages().into_iter().flat_map(|stage| stage.handles(&Audience::All));
        let mut open: Vec<Arc<dyn ConnectionHandle>> = open.collect();
        let mut sockets = self.sockets();
        let mut ticks = interval(TICK);
        while self.live_connections() > 0 {
            ticks.tick().await;
            if !self.is_latest_drain(drain) {
                return;
            }
            let rest = batch.saturating_sub(open.len());
            for close in sockets.split_off(sockets.len().saturating_sub(rest)) {
                close();
            }
            for handle in open.split_off(open.len().saturating_sub(batch)) {
                handle.close(CloseConnection::going_away()).await;
            }
        }
    }
}

/// The number of connections to close per [`TICK`]. It is at least one, so a few connections are
/// closed sooner than they have to be.
fn batch_size(connections: usize, over: Duration) -> usize {
    let ticks = (over.as_millis() / TICK.as_millis()).max(1) as usize;
    connections.div_ceil(ticks).max(1)
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicUsize, Ordering};

    use bytes::Bytes;
    use futures_util::FutureExt;
    use futures_util::future::BoxFuture;
    use parking_lot::Mutex;

    use super::super::super::handle::tests::StubHandle;
    use super::super::super::handle::{DeliveryError, Description};
    use super::super::super::registry::{NewConnection, Registration};
    use super::*;
    use crate::execute::ConnectionRecord;
    use turnpike_model::connection::ConnectionId;
    use turnpike_model::id::{ApiId, StageName};

    /// A connection that ends as soon as it is closed.
    struct Closing {
        closed: Arc<AtomicUsize>,
        registration: Arc<Mutex<Option<Registration>>>,
    }

    impl ConnectionHandle for Closing {
        fn deliver(&self, _: Bytes) -> BoxFuture<'static, Result<(), DeliveryError>> {
            std::future::ready(Ok(())).boxed()
        }

        fn describe(&self) -> BoxFuture<'static, Option<Description>> {
            std::future::ready(None).boxed()
        }

        fn record(&self) -> BoxFuture<'static, Option<ConnectionRecord>> {
            std::future::ready(None).boxed()
        }

        fn close(&self, _: CloseConnection) -> BoxFuture<'static, ()> {
            let (closed, registration) = (Arc::clone(&self.closed), Arc::clone(&self.registration));
            async move {
                closed.fetch_add(1, Ordering::Relaxed);
                registration.lock().take();
            }
            .boxed()
        }
    }

    #[test]
    fn batches_spread_the_connections_over_the_time() {
        for (connections, seconds, expected) in
            [(100_000, 10, 500), (100, 10, 1), (1, 10, 1), (1000, 0, 1000), (0, 0, 1)]
        {
            assert_eq!(
                batch_size(connections, Duration::from_secs(seconds)),
                expected,
                "{connections} in {seconds} s"
            );
        }
    }

    #[actix::test]
    async fn a_drain_closes_every_connection_once_even_if_it_is_registered_later() {
        let registry = Registry::default();
        let (api, stage) = (ApiId::new("a"), StageName::new("s"));
        let closed = Arc::new(AtomicUsize::new(0));
        let register = || {
            let handle = Closing { closed: Arc::clone(&closed), registration: Arc::default() };
            let id = ConnectionId::random(1);
            let new = NewConnection { id, api: &api, stage: &stage, principal: None, groups: &[] };
            let registration = Arc::clone(&handle.registration);
            *registration.lock() = Some(registry.register(&new, handle));
        };
        (0..100).for_each(|_| register());
        registry.drain(Duration::from_millis(200)).await;
        assert_eq!((closed.load(Ordering::Relaxed), registry.live_connections()), (100, 0));
        register();
        registry.drain(Duration::ZERO).await;
        assert_eq!((closed.load(Ordering::Relaxed), registry.live_connections()), (101, 0));
    }

    #[actix::test]
    async fn a_drain_stops_when_a_later_one_begins_or_draining_ends() {
        let registry = Registry::default();
        let (api, stage) = (ApiId::new("a"), StageName::new("s"));
        let register = || {
            let id = ConnectionId::random(1);
            let new = NewConnection { id, api: &api, stage: &stage, principal: None, groups: &[] };
            registry.register(&new, StubHandle)
        };
        // These connections never end, so a drain ends only by being stopped.
        let _registrations: Vec<_> = (0..3).map(|_| register()).collect();
        registry.begin_draining();
        let slow = registry.close_all(Duration::from_secs(3600));
        let fast = async {
            let fast = registry.close_all(Duration::ZERO);
            let undo = async { registry.end_draining() };
            futures_util::join!(fast, undo);
        };
        futures_util::join!(slow, fast);
        assert!(registry.live_connections() == 3 && !registry.is_draining());
        let _late = register();
        let connections = registry.stage("a", "s").expect("the stage has connections");
        assert!(connections.count(&Audience::All) > 0, "connections are accepted again");
    }
}
