//! A cache that is bounded by size, computes each missing value once, and can be flushed.
//!
//! Requests that miss the same value at the same time are coalesced: the first one computes the
//! value, and the others wait for it. If the value turns out not to be cacheable, all of them go on
//! at once. That is why this is not left to the caches of crates, whose waiters compute such a
//! value one after the other.

use std::collections::HashMap;
use std::hash::RandomState;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use quick_cache::Weighter;
use quick_cache::sync::{Cache as Entries, DefaultLifecycle};
use tokio::sync::watch;
use tokio::time::Instant;

/// Approximate memory of an entry besides its key and its value, in bytes.
const OVERHEAD: u64 = 256;
/// Typical size of an entry in bytes, from which the initial capacity follows.
const TYPICAL_ENTRY: u64 = 4096;
/// Room for a key while it is made, in bytes: enough for most tokens.
const TYPICAL_KEY: usize = 2048;
/// Maximum initial capacity, in entries.
const MAX_INITIAL_CAPACITY: usize = 100_000;
/// Minimum interval between searches for expired entries.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);
/// Size of the largest cache that is searched, in bytes. A request waits for the search.
pub(super) const MAX_SWEPT: u64 = 16 * 1024 * 1024;

/// Identifies an entry.
pub(super) type Key = Arc<str>;

/// A key made of a scope and several values, whose order counts.
pub fn cache_key(scope: &str, values: impl Iterator<Item = impl AsRef<str>>) -> Arc<str> {
    let mut key = String::with_capacity(TYPICAL_KEY);
    key.push_str(scope);
    for value in values {
        let value = value.as_ref();
        // With the length in front, no two lists of values give the same key.
        key.push('\n');
        key.push_str(itoa::Buffer::new().format(value.len()));
        key.push(':');
        key.push_str(value);
    }
    key.into()
}

/// A value that can be cached.
pub trait Weighed {
    /// Its approximate size in bytes.
    fn weight(&self) -> u64;
}

/// A value and the time when it expires.
struct Entry<V> {
    value: Arc<V>,
    expires: Instant,
}

struct Weigh;

impl<V: Weighed> Weighter<Key, Arc<Entry<V>>> for Weigh {
    fn weight(&self, key: &Key, entry: &Arc<Entry<V>>) -> u64 {
        OVERHEAD + key.len() as u64 + entry.value.weight()
    }
}

impl Clone for Weigh {
    fn clone(&self) -> Self {
        Self
    }
}

/// Cached values of one kind, by key.
pub struct CoalescingCache<V: Weighed> {
    /// Maximum size in bytes.
    pub(super) size: u64,
    entries: Entries<Key, Arc<Entry<V>>, Weigh, RandomState>,
    /// Keys whose values are being computed. The receivers' channel closes when that has ended.
    computing: Mutex<HashMap<Key, watch::Receiver<()>>>,
    /// The latest flush that was applied, by its number in the catalog.
    flushes: AtomicU64,
    swept: Mutex<Instant>,
}

/// The result of a lookup.
pub enum Lookup<V: Weighed> {
    /// The value is cached.
    Hit(Arc<V>),
    /// The value is not cached. The caller computes it, and may insert it.
    Miss(Reservation<V>),
}

/// The right to insert a value.
pub struct Reservation<V: Weighed> {
    cache: Arc<CoalescingCache<V>>,
    key: Key,
    flushes: u64,
    /// Present if others wait for this value.
    first: Option<watch::Sender<()>>,
}

impl<V: Weighed> CoalescingCache<V> {
    pub(crate) fn new(size: u64, flushes: u64) -> Self {
        let hashing = RandomState::new();
        let items = usize::try_from(size / TYPICAL_ENTRY).unwrap_or(usize::MAX);
        let items = items.min(MAX_INITIAL_CAPACITY);
        Self {
            size,
            entries: Entries::with(items, size, Weigh, hashing, DefaultLifecycle::default()),
            computing: Mutex::default(),
            flushes: AtomicU64::new(flushes),
            swept: Mutex::new(Instant::now()),
        }
    }

    /// Looks a value up. If another request is computing it, waits until that has ended.
    pub async fn look_up(self: &Arc<Self>, key: impl AsRef<str> + Into<Key>) -> Lookup<V> {
        if let Some(value) = self.get(key.as_ref()) {
            return Lookup::Hit(value);
        }
        let (key, mut computed) = match self.reserve_first(key.into()) {
            Ok(reservation) => return Lookup::Miss(reservation),
            Err(waiting) => waiting,
        };
        // Fails when the first request has inserted the value, or has given up.
        let _ = computed.changed().await;
        match self.get(&key) {
            Some(value) => Lookup::Hit(value),
            // The value was not cacheable. Waiting for another request again would make a queue.
            None => Lookup::Miss(self.reserve(key)),
        }
    }

    /// The right to insert a value that replaces a cached one.
    pub fn reserve(self: &Arc<Self>, key: Key) -> Reservation<V> {
        Reservation {
            cache: Arc::clone(self),
            key,
            flushes: self.flushes.load(Ordering::Acquire),
            first: None,
        }
    }

    /// Removes all values, unless this flush was applied before.
    pub fn flush(&self, flushes: u64) {
        if self.flushes.swap(flushes, Ordering::AcqRel) != flushes {
            self.entries.clear();
        }
    }

    /// The number of the latest flush, for values that are kept elsewhere on this cache's behalf.
    pub(crate) fn flushes(&self) -> u64 {
        self.flushes.load(Ordering::Acquire)
    }

    /// Removes one value.
    pub(crate) fn remove(&self, key: &str) {
        self.entries.remove(key);
    }

    /// Looks a value up without waiting.
    pub(crate) fn get(&self, key: &str) -> Option<Arc<V>> {
        let entry = self.entries.get(key)?;
        if entry.expires > Instant::now() {
            return Some(Arc::clone(&entry.value));
        }
        self.entries.remove(key);
        None
    }

    /// Removes expired entries, if that is due. Nobody looks up a token that has been replaced, so
    /// a few callers would otherwise fill the whole cache.
    fn sweep(&self, now: Instant) {
        if self.size <= MAX_SWEPT
            && let Ok(mut swept) = self.swept.try_lock()
            && now >= *swept + SWEEP_INTERVAL
        {
            *swept = now;
            self.entries.retain(|_, entry| entry.expires > now);
        }
    }

    /// A reservation for which others wait. If there is one already, returns the key, and a channel
    /// that closes when that one has ended.
    fn reserve_first(
        self: &Arc<Self>,
        key: Key,
    ) -> Result<Reservation<V>, (Key, watch::Receiver<()>)> {
        let mut computing = self.computing.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(receiver) = computing.get(&key) {
            return Err((key, receiver.clone()));
        }
        let (first, receiver) = watch::channel(());
        computing.insert(Arc::clone(&key), receiver);
        drop(computing);
        let mut reservation = self.reserve(key);
        reservation.first = Some(first);
        Ok(reservation)
    }
}

impl<V: Weighed> Reservation<V> {
    /// Caches a value for some time, unless the cache was flushed while the value was computed.
    pub fn insert(self, value: Arc<V>, ttl: Duration) {
        if self.flushes == self.cache.flushes.load(Ordering::Acquire) {
            let now = Instant::now();
            let entry = Entry { value, expires: now + ttl };
            self.cache.entries.insert(Arc::clone(&self.key), Arc::new(entry));
            self.cache.sweep(now);
        }
    }
}

impl<V: Weighed> Drop for Reservation<V> {
    fn drop(&mut self) {
        if self.first.is_some() {
            self.cache.computing.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.key);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MINUTE: Duration = Duration::from_secs(60);

    impl Weighed for Vec<u8> {
        fn weight(&self) -> u64 {
            self.len() as u64
        }
    }

    type Bytes = CoalescingCache<Vec<u8>>;

    async fn look(cache: &Arc<Bytes>, key: &str) -> Option<Vec<u8>> {
        match cache.look_up(key).await {
            Lookup::Hit(value) => Some(value.to_vec()),
            Lookup::Miss(_) => None,
        }
    }

    fn insert(cache: &Arc<Bytes>, key: &str, value: &[u8]) {
        cache.reserve(key.into()).insert(Arc::new(value.to_vec()), MINUTE);
    }

    #[tokio::test(start_paused = true)]
    async fn values_stay_until_they_expire_or_are_flushed() {
        let cache = Arc::new(Bytes::new(1_000_000, 0));
        assert_eq!(look(&cache, "a").await, None);
        insert(&cache, "a", b"1");
        assert_eq!(look(&cache, "a").await.as_deref(), Some(&b"1"[..]));
        insert(&cache, "a", b"2");
        assert_eq!(look(&cache, "a").await.as_deref(), Some(&b"2"[..]));
        tokio::time::advance(MINUTE).await;
        assert_eq!(look(&cache, "a").await, None);
        let before = cache.reserve("b".into());
        insert(&cache, "c", b"3");
        cache.flush(1);
        before.insert(Arc::new(Vec::new()), MINUTE);
        assert_eq!((look(&cache, "b").await, look(&cache, "c").await), (None, None));
        // The same flush again removes nothing.
        insert(&cache, "c", b"4");
        cache.flush(1);
        assert_eq!(look(&cache, "c").await.as_deref(), Some(&b"4"[..]));
    }

    #[tokio::test(start_paused = true)]
    async fn expired_values_are_removed_even_if_nobody_asks_for_them() {
        let cache = Arc::new(Bytes::new(1_000_000, 0));
        for number in 0..100 {
            tokio::time::advance(MINUTE / 4).await;
            insert(&cache, &number.to_string(), b"1");
        }
        assert_eq!(cache.entries.len(), 4);
        assert!(cache.get("96").is_some());
    }

    #[tokio::test]
    async fn the_size_stays_below_its_maximum() {
        let cache = Arc::new(Bytes::new(100_000, 0));
        for number in 0..1000 {
            insert(&cache, &number.to_string(), &[0; 1000]);
            assert!(cache.entries.weight() <= 100_000);
        }
        assert!(cache.entries.len() > 10);
    }

    #[tokio::test]
    async fn one_computes_and_the_others_wait_for_it() {
        let cache = Arc::new(Bytes::new(1_000_000, 0));
        let Lookup::Miss(first) = cache.look_up("a").await else { panic!("nothing is there yet") };
        let others = futures_util::future::join_all((0..10).map(|_| look(&cache, "a")));
        tokio::pin!(others);
        assert!(futures_util::poll!(&mut others).is_pending());
        first.insert(Arc::new(b"1".to_vec()), MINUTE);
        assert_eq!(others.await, vec![Some(b"1".to_vec()); 10]);
        // If the first request inserts nothing, nobody waits any longer.
        let Lookup::Miss(first) = cache.look_up("b").await else { panic!("nothing is there yet") };
        let others = futures_util::future::join_all((0..10).map(|_| look(&cache, "b")));
        tokio::pin!(others);
        assert!(futures_util::poll!(&mut others).is_pending());
        drop(first);
        assert_eq!(others.await, vec![None; 10]);
        assert!(cache.computing.lock().expect("no panic").is_empty());
    }
}
