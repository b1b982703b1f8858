//! The tokens that a node has verified, for all its authorizers.
//!
//! A token is known by a fingerprint, which is a fraction of its size. Its key is secret and no
//! fingerprint leaves the process, so a forged token matches with a chance of 2^-128 for each entry.

use std::hash::Hasher;
use std::sync::{Arc, LazyLock};
use std::time::Duration;

use parking_lot::Mutex;
use quick_cache::Weighter;
use quick_cache::sync::Cache;
use siphasher::sip128::{Hasher128, SipHasher13};
use tokio::time::Instant;

use super::Permission;
use turnpike_observe::process;

/// The cache takes at most the node's memory divided by this, within [`SIZES`].
const SHARE_OF_MEMORY: u64 = 12;
/// Minimum and maximum size of the cache, in bytes.
const SIZES: (u64, u64) = (16 << 20, 256 << 20);
/// Approximate memory of an entry besides its texts, in bytes.
const OVERHEAD: u64 = size_of::<Permission>() as u64 + 192;
/// Typical size of an entry, in bytes.
const TYPICAL_ENTRY: u64 = 1024;
/// Minimum interval between searches for expired entries. A request waits for the search.
const SWEEP_INTERVAL: Duration = Duration::from_secs(60);

/// The node's cache.
pub(crate) static VERIFIED_TOKENS: LazyLock<VerifiedTokens> = LazyLock::new(|| {
    VerifiedTokens::new((process::memory().unwrap_or(0) / SHARE_OF_MEMORY).clamp(SIZES.0, SIZES.1))
});

/// Stands for a token that was sent to one authorizer.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct Fingerprint([u64; 2]);

/// A token's permission, and the time until which it needs no verification.
type Entry = (Arc<Permission>, Instant);

#[derive(Clone)]
struct Weigh;

impl Weighter<Fingerprint, Entry> for Weigh {
    fn weight(&self, _: &Fingerprint, (permission, _): &Entry) -> u64 {
        OVERHEAD + permission.size()
    }
}

pub(crate) struct VerifiedTokens {
    key: [u8; 16],
    entries: Cache<Fingerprint, Entry, Weigh, foldhash::fast::RandomState>,
    swept: Mutex<Instant>,
}

impl VerifiedTokens {
    fn new(size: u64) -> Self {
        let (items, hashing) = ((size / TYPICAL_ENTRY) as usize, Default::default());
        let entries = Cache::with(items, size, Weigh, hashing, Default::default());
        Self { key: rand::random(), entries, swept: Mutex::new(Instant::now()) }
    }

    /// `authorizer` must change whenever an earlier verification no longer counts.
    pub(crate) fn fingerprint(&self, authorizer: [u64; 2], token: &str) -> Fingerprint {
        let mut hasher = SipHasher13::new_with_key(&self.key);
        authorizer.into_iter().for_each(|part| hasher.write_u64(part));
        hasher.write(token.as_bytes());
        Fingerprint(hasher.finish128().as_u64().into())
    }

    pub(crate) fn get(&self, token: Fingerprint) -> Option<Arc<Permission>> {
        let (permission, expires) = self.entries.get(&token)?;
        (expires > Instant::now()).then_some(permission)
    }

    pub(crate) fn insert(&self, token: Fingerprint, permission: Arc<Permission>, ttl: Duration) {
        let now = Instant::now();
        self.entries.insert(token, (permission, now + ttl));
        // Nobody looks up a token that has been replaced, so a few callers would fill the cache.
        if let Some(mut swept) = self.swept.try_lock()
            && now >= *swept + SWEEP_INTERVAL
        {
            *swept = now;
            self.entries.retain(|_, (_, expires)| *expires > now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    fn insert(cache: &VerifiedTokens, token: &str, ttl: Duration) {
        let permission = Permission::of_principal(format!("{token:.300}"), Vec::new());
        cache.insert(cache.fingerprint([1, 0], token), Arc::new(permission), ttl);
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_same_token_at_the_same_authorizer_is_found_until_it_expires() {
        let cache = VerifiedTokens::new(SIZES.0);
        let [known, forged] = ["ann", "bob"].map(|claims| format!("{claims}.{}", "s".repeat(342)));
        insert(&cache, &known, HOUR);
        let has = |authorizer, token| cache.get(cache.fingerprint(authorizer, token)).is_some();
        assert!(has([1, 0], &known));
        assert!(!has([1, 0], &forged) && !has([2, 0], &known) && !has([1, 1], &known));
        tokio::time::advance(HOUR).await;
        assert!(!has([1, 0], &known));
    }

    #[tokio::test(start_paused = true)]
    async fn expired_tokens_are_removed_even_if_nobody_asks_for_them() {
        let cache = VerifiedTokens::new(SIZES.0);
        for number in 0..100 {
            tokio::time::advance(SWEEP_INTERVAL).await;
            insert(&cache, &number.to_string(), 3 * SWEEP_INTERVAL);
        }
        assert_eq!(cache.entries.len(), 3);
    }

    #[tokio::test]
    async fn a_node_of_one_gib_keeps_a_hundred_thousand_tokens_and_no_more_than_its_limit() {
        let size = (1 << 30) / SHARE_OF_MEMORY;
        let cache = VerifiedTokens::new(size);
        (0..130_000)
            .for_each(|number| insert(&cache, &format!("{number:0700}{number}")[400..], HOUR));
        assert!(cache.entries.len() >= 100_000 && cache.entries.weight() <= size);
    }
}
