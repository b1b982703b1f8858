//! The keys of one issuer: fetched when a token needs them, and kept for an hour.
//!
//! Known keys are read without waiting, and fetches take turns. Any caller can make up the ID of a
//! key, so that an unknown one leads to a fetch only if the last one was some seconds ago. While the
//! issuer can't be reached, known keys stay in use.

use std::sync::Arc;

use arc_swap::ArcSwap;
use futures_util::future::BoxFuture;
use tokio::runtime::Handle;

use crate::client::turns::Turns;
use turnpike_identity::jwks::KeySet;
use turnpike_observe::clock::Clock;

/// Age at which keys are fetched again while they are still used, in seconds.
const RENEWAL_AGE: i64 = 45 * 60;
/// Maximum age of keys whose issuer can be reached, in seconds.
const MAX_AGE: i64 = 60 * 60;
/// Maximum age of keys whose issuer can't be reached, in seconds.
const MAX_AGE_IN_OUTAGE: i64 = 24 * 60 * 60;
/// Minimum interval between two fetches, in seconds.
const MIN_FETCH_INTERVAL: i64 = 10;

/// Fetches the keys, or says why that failed.
pub(super) type Fetch = Arc<dyn Fn() -> BoxFuture<'static, Result<KeySet, String>> + Send + Sync>;

/// The cached keys of one issuer.
pub(super) struct KeyCache(Arc<Inner>);

struct Inner {
    fetch: Fetch,
    clock: Clock,
    state: ArcSwap<State>,
    turns: Turns,
}

#[derive(Default)]
struct State {
    keys: Arc<KeySet>,
    /// Time when the keys were fetched, in seconds since 1970. None if they never were.
    fetched: Option<i64>,
    /// Time of the last fetch, whether it failed or not.
    tried: Option<i64>,
    /// Why the last fetch failed, if it did.
    failure: Option<String>,
}

/// What is known of a key.
enum Found {
    Known(Arc<KeySet>),
    /// Known, but due for renewal.
    Aging(Arc<KeySet>),
    /// The issuer has no such key.
    Unknown,
    Failed(String),
    /// The keys have to be fetched.
    Missing,
}

impl KeyCache {
    /// An empty cache. Fetches run in `runtime`.
    pub(super) fn new(fetch: Fetch, clock: Clock, runtime: Handle) -> Self {
        let (state, turns) = (ArcSwap::default(), Turns::new(runtime));
        Self(Arc::new(Inner { fetch, clock, state, turns }))
    }

    /// The issuer's keys, if the one with this ID is among them.
    pub(super) async fn get(&self, key: &str) -> Result<Option<Arc<KeySet>>, String> {
        match self.0.find(key) {
            Found::Known(keys) => Ok(Some(keys)),
            Found::Aging(keys) => {
                let inner = Arc::clone(&self.0);
                self.0.turns.try_run(async move { inner.renew().await });
                Ok(Some(keys))
            }
            Found::Unknown => Ok(None),
            Found::Failed(why) => Err(why),
            Found::Missing => {
                let (inner, key) = (Arc::clone(&self.0), key.to_owned());
                let fetched = self.0.turns.run(async move { inner.fetch_if_missing(&key).await });
                fetched.await.unwrap_or_else(|| Err("the node is stopping".to_owned()))
            }
        }
    }
}

impl Inner {
    fn find(&self, key: &str) -> Found {
        let now = self.clock.seconds();
        let state = self.state.load();
        let pauses = state.tried.is_some_and(|tried| is_within(MIN_FETCH_INTERVAL, tried, now));
        let is_young = |age| state.fetched.is_some_and(|fetched| is_within(age, fetched, now));
        if state.keys.has(key) && is_young(MAX_AGE_IN_OUTAGE) {
            let keys = Arc::clone(&state.keys);
            return match pauses || is_young(RENEWAL_AGE) {
                true => Found::Known(keys),
                false if state.failure.is_some() || is_young(MAX_AGE) => Found::Aging(keys),
                false => Found::Missing,
            };
        }
        match &state.failure {
            _ if !pauses => Found::Missing,
            Some(why) => Found::Failed(why.clone()),
            None => Found::Unknown,
        }
    }

    /// Fetches the keys, unless the fetch before has brought this one.
    async fn fetch_if_missing(&self, key: &str) -> Result<Option<Arc<KeySet>>, String> {
        if let Found::Missing = self.find(key) {
            self.renew().await;
        }
        match self.find(key) {
            Found::Known(keys) | Found::Aging(keys) => Ok(Some(keys)),
            Found::Unknown => Ok(None),
            Found::Failed(why) => Err(why),
            Found::Missing => {
                Err("the system clock changed while the keys were being fetched".to_owned())
            }
        }
    }

    async fn renew(&self) {
        let result = (self.fetch)().await;
        let now = Some(self.clock.seconds());
        let state = match result {
            Ok(keys) => State { keys: Arc::new(keys), fetched: now, tried: now, failure: None },
            Err(why) => {
                let old = self.state.load();
                let keys = Arc::clone(&old.keys);
                State { keys, fetched: old.fetched, tried: now, failure: Some(why) }
            }
        };
        self.state.store(Arc::new(state));
    }
}

/// Whether less than `seconds` have passed since `then`. If the clock was set back, they have.
fn is_within(seconds: i64, then: i64, now: i64) -> bool {
    (0..seconds).contains(&(now - then))
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicU64, Ordering};
    use std::time::{Duration, UNIX_EPOCH};

    use super::*;

    /// An issuer with a key whose ID is the number of the fetch, and one called `old` until the
    /// third.
    #[derive(Clone, Default)]
    struct Issuer {
        time: Arc<AtomicU64>,
        fails: Arc<AtomicU64>,
        fetches: Arc<AtomicU64>,
    }

    impl Issuer {
        fn cache(&self) -> KeyCache {
            let (issuer, time) = (self.clone(), Arc::clone(&self.time));
            let clock = Clock::from_fn(move || {
                UNIX_EPOCH + Duration::from_secs(time.load(Ordering::SeqCst))
            });
            let fetch: Fetch = Arc::new(move || {
                let issuer = issuer.clone();
                Box::pin(async move {
                    let number = issuer.fetches.fetch_add(1, Ordering::SeqCst) + 1;
                    tokio::task::yield_now().await;
                    if issuer.fails.load(Ordering::SeqCst) == 1 {
                        return Err("down".to_owned());
                    }
                    let key =
                        |id: String| format!(r#"{{"kty":"RSA","kid":"{id}","n":"AQ","e":"AQ"}}"#);
                    let old = if number < 3 { "old".to_owned() } else { "gone".to_owned() };
                    let keys = [key(number.to_string()), key(old)].join(",");
                    KeySet::parse(&format!(r#"{{"keys":[{keys}]}}"#))
                        .map_err(|error| error.to_string())
                })
            });
            KeyCache::new(fetch, clock, Handle::current())
        }
    }

    #[tokio::test]
    async fn keys_are_fetched_when_they_are_due_and_no_more_often() {
        let issuer = Issuer::default();
        issuer.time.store(1_000_000, Ordering::SeqCst);
        let cache = issuer.cache();
        let at_once = futures_util::future::join_all((0..10).map(|_| cache.get("old"))).await;
        assert!(at_once.iter().all(|found| matches!(found, Ok(Some(_)))));
        // (seconds later, whether the issuer is down, the key, whether it is known, fetches so far)
        for (later, is_down, key, expected, fetches) in [
            (0, 0, "old", Ok(true), 1),
            (0, 0, "made up", Ok(false), 1),
            (9, 0, "made up", Ok(false), 1),
            (1, 0, "made up", Ok(false), 2),
            (0, 0, "another", Ok(false), 2),
            (0, 0, "2", Ok(true), 2),
            (44 * 60, 0, "old", Ok(true), 2),
            // Renewed in the background; the new keys have no such one.
            (60, 0, "old", Ok(true), 3),
            (0, 0, "old", Ok(false), 3),
            // After an hour the request waits for the new keys.
            (3600, 0, "3", Ok(false), 4),
            (3600, 1, "4", Ok(true), 5),
            (9, 1, "4", Ok(true), 5),
            (1, 1, "4", Ok(true), 6),
            (0, 1, "made up", Err("down"), 6),
            (10, 1, "made up", Err("down"), 7),
            (24 * 3600, 1, "4", Err("down"), 8),
            (0, 0, "4", Err("down"), 8),
            (10, 0, "9", Ok(true), 9),
        ] {
            issuer.time.fetch_add(later, Ordering::SeqCst);
            issuer.fails.store(is_down, Ordering::SeqCst);
            let found = cache.get(key).await.map(|keys| keys.is_some());
            let row = format!("{later} s later, {key}, {fetches} fetches");
            assert_eq!(found, expected.map_err(str::to_owned), "{row}");
            // What this may have started in the background.
            for _ in 0..10 {
                tokio::task::yield_now().await;
            }
            cache.0.turns.idle().await;
            assert_eq!(issuer.fetches.load(Ordering::SeqCst), fetches, "{row}");
        }
    }
}
