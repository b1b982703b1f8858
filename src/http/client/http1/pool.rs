//! Idle connections by origin. The one that was used last is reused first.

use std::cell::RefCell;
use std::hash::{Hash, Hasher};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use foldhash::HashMap;
use tokio::time::Instant;

use super::connection::Connection;
use super::{EndpointTls, Origin};

/// Maximum number of idle connections for each origin and worker. With fewer than there are calls at
/// once, connections would be closed and opened all the time.
const MAX_IDLE: usize = 2048;
/// Time after its last use at which an idle connection is closed. Many servers close theirs after 60
/// to 75 seconds.
const IDLE_TIMEOUT: Duration = Duration::from_secs(50);

#[derive(Default)]
pub(super) struct Pool {
    places: RefCell<HashMap<Place, IdleConnections>>,
}

/// The idle connections of one place. Clones share them, so that a call looks them up only once.
#[derive(Clone, Default)]
pub(super) struct IdleConnections(Rc<RefCell<Vec<Idle>>>);

/// What a connection can be reused for: the same origin, and the same client certificate.
pub(super) struct Place {
    pub(super) origin: Arc<Origin>,
    /// TLS settings, if they differ from the default. Holding them keeps their address unique.
    pub(super) tls: Option<Arc<EndpointTls>>,
}

impl Place {
    #[inline]
    fn tls(&self) -> Option<*const EndpointTls> {
        self.tls.as_ref().map(Arc::as_ptr)
    }
}

impl PartialEq for Place {
    #[inline]
    fn eq(&self, other: &Self) -> bool {
        self.origin == other.origin && self.tls() == other.tls()
    }
}

impl Eq for Place {}

impl Hash for Place {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // It has the host and mostly the port: enough to tell most places apart.
        self.origin.authority.hash(state);
    }
}

struct Idle {
    connection: Box<Connection>,
    until: Instant,
}

impl Pool {
    /// The idle connections of a place.
    #[inline]
    pub(super) fn of(&self, place: Place) -> IdleConnections {
        let mut places = self.places.borrow_mut();
        if let Some(idle) = places.get(&place) {
            return idle.clone();
        }
        // A new origin is the occasion to drop those that are no longer called.
        let now = Instant::now();
        places.retain(|_, known| known.is_in_use(now));
        places.entry(place).or_default().clone()
    }
}

impl IdleConnections {
    /// Takes a connection that was open at its last use, and is not too old: a firewall may have
    /// forgotten that one without telling either end.
    #[inline]
    pub(super) fn take(&self, now: Instant) -> Option<Box<Connection>> {
        let mut connections = self.0.borrow_mut();
        while let Some(last) = connections.pop() {
            if !last.is_stale(now) && last.connection.is_quiet() {
                return Some(last.connection);
            }
        }
        None
    }

    /// Returns a connection whose response was read to its end. It was last `used` at any time
    /// of that call.
    #[inline]
    pub(super) fn put(&self, mut connection: Box<Connection>, used: Instant) {
        connection.shrink();
        let mut connections = self.0.borrow_mut();
        if connections.first().is_some_and(|first| first.is_stale(used)) {
            connections.retain(|known| !known.is_stale(used));
        }
        if connections.len() < MAX_IDLE {
            connections.push(Idle { connection, until: used + IDLE_TIMEOUT });
        }
    }

    /// Whether a call is under way, or there was one lately.
    fn is_in_use(&self, now: Instant) -> bool {
        Rc::strong_count(&self.0) > 1 || self.0.borrow().last().is_some_and(|it| !it.is_stale(now))
    }
}

impl Idle {
    #[inline]
    fn is_stale(&self, now: Instant) -> bool {
        self.until < now
    }
}

#[cfg(test)]
mod tests {
    use super::super::connection::Stream;
    use super::super::fuzz::Pieces;
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn connection() -> Box<Connection> {
        Connection::new(Stream::Memory(Pieces::default()))
    }

    fn place(host: &str) -> Place {
        let (origin, _) = Origin::parse(&format!("http://{host}")).expect("an origin");
        Place { origin: Arc::new(origin), tls: None }
    }

    #[test]
    fn old_connections_are_neither_taken_nor_kept() {
        let (idle, start) = (IdleConnections::default(), Instant::now());
        let late = start + IDLE_TIMEOUT + SECOND;
        for (now, is_taken) in [(start + IDLE_TIMEOUT, true), (late, false)] {
            idle.put(connection(), start);
            assert_eq!(idle.take(now).is_some(), is_taken);
        }
        for used in [start, start + SECOND, late] {
            idle.put(connection(), used);
        }
        assert_eq!(idle.0.borrow().len(), 2);
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_place_drops_those_that_are_no_longer_called() {
        let pool = Pool::default();
        pool.of(place("old")).put(connection(), Instant::now());
        let under_way = pool.of(place("slow"));
        tokio::time::advance(IDLE_TIMEOUT + SECOND).await;
        pool.of(place("recent")).put(connection(), Instant::now());
        pool.of(place("new"));
        under_way.put(connection(), Instant::now());
        assert!(!pool.places.borrow().contains_key(&place("old")));
        for (host, has_one) in [("slow", true), ("recent", true), ("new", false)] {
            assert_eq!(pool.of(place(host)).take(Instant::now()).is_some(), has_one, "{host}");
        }
    }
}
