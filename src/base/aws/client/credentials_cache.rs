//! A cache for credentials, which fetches them at their first use and renews them before they
//! expire.
//!
//! Valid credentials are read without waiting, and fetches take turns. Failures are cached for a few
//! seconds. Credentials of a machine are used beyond their expiry while they can't be renewed: AWS
//! prolongs them in an outage of its metadata services.

use std::sync::Arc;

use arc_swap::ArcSwap;
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;

use super::Error;
use super::session::Session;
use crate::client::turns::Turns;
use turnpike_observe::clock::Clock;

/// Time before expiry at which credentials are renewed, in seconds. Meanwhile the old ones are
/// used.
const RENEW_BEFORE_EXPIRY: i64 = 300;
/// Time before expiry from which credentials are not used, in seconds: a call takes its time, and
/// clocks differ.
const UNUSED_BEFORE_EXPIRY: i64 = 15;
/// Minimum interval between two fetches, in seconds. Failures are cached until then, and
/// credentials that arrive close to their expiry are not renewed for each request.
const MIN_FETCH_INTERVAL: i64 = 5;

/// Fetches credentials.
pub(super) type Fetch = Arc<dyn Fn() -> BoxFuture<'static, Result<Session, Error>> + Send + Sync>;

/// Cached credentials from one source. Cheap to clone.
#[derive(Clone)]
pub(super) struct CredentialsCache(Arc<Inner>);

struct Inner {
    fetch: Fetch,
    clock: Clock,
    state: ArcSwap<State>,
    turns: Turns,
}

#[derive(Default)]
struct State {
    session: Option<Arc<Session>>,
    /// Why the last fetch failed, if it did.
    failure: Option<Error>,
    /// Time of the last fetch, in seconds since 1970.
    fetched: i64,
}

/// The state of the cached credentials.
enum Found {
    Good(Arc<Session>),
    /// Valid, but due for renewal.
    Ending(Arc<Session>),
    Failed(Error),
    Nothing,
}

impl CredentialsCache {
    /// An empty cache. Fetches run in `runtime`.
    pub(super) fn new(fetch: Fetch, clock: Clock, runtime: Handle) -> Self {
        let (state, turns) = (ArcSwap::default(), Turns::new(runtime));
        Self(Arc::new(Inner { fetch, clock, state, turns }))
    }

    /// The credentials, fetched if there are none.
    pub(super) async fn get(&self) -> Result<Arc<Session>, Error> {
        match self.0.find() {
            Found::Good(session) => Ok(session),
            Found::Ending(session) => {
                let inner = Arc::clone(&self.0);
                self.0.turns.try_run(async move { inner.renew().await });
                Ok(session)
            }
            Found::Failed(error) => Err(error),
            Found::Nothing => {
                let inner = Arc::clone(&self.0);
                let fetched = self.0.turns.run(async move { inner.fetch_if_missing().await });
                fetched.await.unwrap_or(Err(Error::Stopped))
            }
        }
    }
}

impl Inner {
    fn find(&self) -> Found {
        let now = self.clock.seconds();
        let state = self.state.load();
        let pauses = (0..MIN_FETCH_INTERVAL).contains(&(now - state.fetched));
        let left = |session: &Session| left(session, state.fetched, now);
        match (&state.session, &state.failure) {
            (Some(session), _) if left(session) > RENEW_BEFORE_EXPIRY => {
                Found::Good(Arc::clone(session))
            }
            (Some(session), _) if left(session) > UNUSED_BEFORE_EXPIRY && pauses => {
                Found::Good(Arc::clone(session))
            }
            (Some(session), _) if left(session) > UNUSED_BEFORE_EXPIRY => {
                Found::Ending(Arc::clone(session))
            }
            (_, Some(error)) if pauses => Found::Failed(error.clone()),
            _ => Found::Nothing,
        }
    }

    /// Fetches credentials, unless the fetch before has brought some.
    async fn fetch_if_missing(&self) -> Result<Arc<Session>, Error> {
        if let Found::Nothing = self.find() {
            self.renew().await;
        }
        match self.find() {
            Found::Good(session) | Found::Ending(session) => Ok(session),
            Found::Failed(error) => Err(error),
            Found::Nothing => Err(Error::Stopped),
        }
    }

    async fn renew(&self) {
        let result = (self.fetch)().await;
        let fetched = self.clock.seconds();
        let result = result.and_then(|session| {
            match left(&session, fetched, fetched) > UNUSED_BEFORE_EXPIRY {
                true => Ok(session),
                false => Err(Error::NoCredentials(
                    "the fetched credentials have already expired".to_owned(),
                )),
            }
        });
        let state = match result {
            Ok(session) => State { session: Some(Arc::new(session)), failure: None, fetched },
            Err(error) => {
                tracing::warn!(%error, "AWS credentials could not be fetched");
                State { session: self.state.load().session.clone(), failure: Some(error), fetched }
            }
        };
        self.state.store(Arc::new(state));
    }
}

/// How long credentials can be used, in seconds. `fetched` is the time of the last fetch, whether
/// it failed or not.
fn left(session: &Session, fetched: i64, now: i64) -> i64 {
    let valid = session.expires.map_or(i64::MAX, |expires| expires.saturating_sub(now));
    match session.outlasts {
        true => valid.max(fetched + RENEW_BEFORE_EXPIRY - now),
        false => valid,
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, Ordering};
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;

    /// Credentials that are valid for 1000 s from their fetch. The access key counts the fetches.
    fn cache(time: &Arc<AtomicI64>, fails: &Arc<AtomicI64>) -> CredentialsCache {
        cache_of(time, fails, |session| session)
    }

    fn cache_of(
        time: &Arc<AtomicI64>,
        fails: &Arc<AtomicI64>,
        finish: fn(Session) -> Session,
    ) -> CredentialsCache {
        let now = Arc::clone(time);
        let clock = Clock::from_fn(move || {
            UNIX_EPOCH + Duration::from_secs(now.load(Ordering::SeqCst).unsigned_abs())
        });
        let (time, fails, count) =
            (Arc::clone(time), Arc::clone(fails), Arc::new(AtomicI64::new(0)));
        let fetch: Fetch = Arc::new(move || {
            let (time, fails, count) = (Arc::clone(&time), Arc::clone(&fails), Arc::clone(&count));
            Box::pin(async move {
                tokio::task::yield_now().await;
                let number = count.fetch_add(1, Ordering::SeqCst) + 1;
                match fails.load(Ordering::SeqCst) {
                    0 => {
                        let ends = Some(time.load(Ordering::SeqCst) + 1000);
                        Ok(finish(Session::new(number.to_string(), "s", None, ends)))
                    }
                    _ => Err(Error::NoCredentials(number.to_string())),
                }
            })
        });
        CredentialsCache::new(fetch, clock, Handle::current())
    }

    #[tokio::test]
    async fn credentials_are_kept_and_renewed_before_they_end() {
        let (time, fails) = (Arc::new(AtomicI64::new(10_000)), Arc::new(AtomicI64::new(0)));
        let cache = cache(&time, &fails);
        let name = async || cache.get().await.map(|session| session.access_key_id.clone());
        let at_once = futures_util::future::join_all((0..10).map(|_| cache.get())).await;
        assert!(
            at_once
                .iter()
                .all(|found| found.as_ref().is_ok_and(|session| session.access_key_id == "1"))
        );
        // (seconds later, whether fetching fails, what is used at once, what after a fetch that
        // this may start)
        for (later, failing, first, then) in [
            (699, 0, "1", "1"),
            (1, 0, "1", "2"),
            (700, 1, "2", "2"),
            (1, 1, "2", "2"),
            (5, 0, "2", "4"),
            (5_000, 0, "5", "5"),
        ] {
            time.fetch_add(later, Ordering::SeqCst);
            fails.store(failing, Ordering::SeqCst);
            assert_eq!(name().await.ok().as_deref(), Some(first), "{later} s later");
            cache.0.turns.idle().await;
            for _ in 0..10 {
                tokio::task::yield_now().await;
            }
            assert_eq!(name().await.ok().as_deref(), Some(then), "after that, {later} s later");
        }
    }

    #[tokio::test]
    async fn a_failure_is_remembered_for_a_while() {
        let (time, fails) = (Arc::new(AtomicI64::new(10_000)), Arc::new(AtomicI64::new(1)));
        let cache = cache(&time, &fails);
        for (later, failing, expected) in
            [(0, 1, Err("1")), (4, 0, Err("1")), (1, 1, Err("2")), (5, 0, Ok("3"))]
        {
            time.fetch_add(later, Ordering::SeqCst);
            fails.store(failing, Ordering::SeqCst);
            let found = cache.get().await;
            let shown = match &found {
                Ok(session) => Ok(session.access_key_id.as_str()),
                Err(Error::NoCredentials(number)) => Err(number.as_str()),
                Err(other) => panic!("{other}"),
            };
            assert_eq!(shown, expected, "{later} s later");
        }
    }

    #[tokio::test]
    async fn credentials_of_a_machine_are_used_on_in_an_outage() {
        let (time, fails) = (Arc::new(AtomicI64::new(10_000)), Arc::new(AtomicI64::new(0)));
        let cache = cache_of(&time, &fails, Session::outlasting);
        // (seconds later, whether fetching fails, what is used)
        for (later, failing, expected) in [
            (0, 0, "1"),
            (5_000, 1, "1"), // They have ended, and a second fetch fails.
            (100, 1, "1"),   // A third one, in the background.
            (5_000, 1, "1"),
            (5_000, 0, "5"),
        ] {
            time.fetch_add(later, Ordering::SeqCst);
            fails.store(failing, Ordering::SeqCst);
            let found = cache.get().await.expect("credentials");
            assert_eq!(found.access_key_id, expected, "{later} s later");
            cache.0.turns.idle().await;
            for _ in 0..10 {
                tokio::task::yield_now().await;
            }
        }
    }
}
