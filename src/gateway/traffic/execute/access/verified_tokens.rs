//! The tokens that a node has verified, for all its authorizers.
//!
//! A token is known by a fingerprint, which is a fraction of its size. Its key is secret and no
//! fingerprint leaves the process, so a forged token matches with a chance of 2^-128 for each entry.

use std::hash::Hasher;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, LazyLock, Weak};
use std::time::Duration;

use quick_cache::sync::Cache;
use quick_cache::{OptionsBuilder, Weighter};
use siphasher::sip128::{Hasher128, SipHasher13};
use tokio::time::Instant;

use crate::authorizer::Permission;
use crate::stage::PermissionCache;
use turnpike_observe::process;

/// The cache takes at most the node's memory divided by this, within [`SIZES`].
const SHARE_OF_MEMORY: u64 = 12;
/// Minimum and maximum size of the cache, in bytes.
const SIZES: (u64, u64) = (16 << 20, 256 << 20);
/// Approximate memory of an entry, excluding its strings, in bytes.
const OVERHEAD: u64 = size_of::<Permission>() as u64 + 192;
/// Typical size of an entry, in bytes.
const TYPICAL_ENTRY: u64 = 1024;
/// Number of parts with their own lock. A sweep keeps requests waiting for one part at a time.
const SHARDS: usize = 32;
/// Interval between sweeps for entries that have expired or lost their authorizer.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);

/// The node's cache.
pub(super) static VERIFIED_TOKENS: LazyLock<VerifiedTokens> = LazyLock::new(|| {
    VerifiedTokens::new((process::memory().unwrap_or(0) / SHARE_OF_MEMORY).clamp(SIZES.0, SIZES.1))
});

/// Where one authorizer's result for one token is kept, until the authorizer's cache is flushed.
pub(super) struct Place<'a> {
    fingerprint: (u64, u64),
    owner: &'a Arc<PermissionCache>,
    flushes: u64,
}

#[derive(Clone)]
struct Entry {
    permission: Arc<Permission>,
    expires: Instant,
    /// Also keeps any other cache from getting the address that is part of the fingerprint.
    owner: Weak<PermissionCache>,
    flushes: u64,
}

#[derive(Clone)]
struct Weigh;

impl Weighter<(u64, u64), Entry> for Weigh {
    fn weight(&self, _: &(u64, u64), entry: &Entry) -> u64 {
        OVERHEAD + entry.permission.size()
    }
}

pub(super) struct VerifiedTokens {
    key: [u8; 16],
    entries: Cache<(u64, u64), Entry, Weigh, foldhash::fast::RandomState>,
    has_sweeper: AtomicBool,
}

impl VerifiedTokens {
    fn new(size: u64) -> Self {
        let mut options = OptionsBuilder::new();
        options.shards(SHARDS).estimated_items_capacity((size / TYPICAL_ENTRY) as usize);
        let options = options.weight_capacity(size).build().expect("both capacities are given");
        let entries = Cache::with_options(options, Weigh, Default::default(), Default::default());
        Self { key: rand::random(), entries, has_sweeper: AtomicBool::new(false) }
    }

    /// `owner` is the cache of the token's authorizer, which is replaced when the authorizer changes.
    pub(super) fn place<'a>(&self, owner: &'a Arc<PermissionCache>, token: &str) -> Place<'a> {
        let (mut hasher, flushes) = (SipHasher13::new_with_key(&self.key), owner.flushes());
        hasher.write_usize(Arc::as_ptr(owner).addr());
        hasher.write_u64(flushes);
        hasher.write(token.as_bytes());
        Place { fingerprint: hasher.finish128().as_u64(), owner, flushes }
    }

    pub(super) fn get(&self, place: &Place<'_>) -> Option<Arc<Permission>> {
        let entry = self.entries.get(&place.fingerprint)?;
        (entry.expires > Instant::now()).then_some(entry.permission)
    }

    pub(super) fn insert(&self, place: &Place<'_>, permission: Arc<Permission>, ttl: Duration) {
        let (expires, owner) = (Instant::now() + ttl, Arc::downgrade(place.owner));
        let entry = Entry { permission, expires, owner, flushes: place.flushes };
        self.entries.insert(place.fingerprint, entry);
    }

    /// Starts the thread that sweeps, unless it runs. A sweep would stall a worker's connections.
    pub(super) fn keep_swept(&'static self) {
        if self.has_sweeper.swap(true, Ordering::Relaxed) {
            return;
        }
        let started = std::thread::Builder::new().name("token cache".to_owned()).spawn(|| {
            loop {
                std::thread::sleep(SWEEP_INTERVAL);
                self.sweep();
            }
        });
        self.has_sweeper.store(started.is_ok(), Ordering::Relaxed);
    }

    /// Removes what nobody looks up any more, which would otherwise crowd out new tokens.
    fn sweep(&self) {
        let now = Instant::now();
        self.entries.retain(|_, entry| {
            let owner = entry.owner.upgrade();
            entry.expires > now && owner.is_some_and(|owner| owner.flushes() == entry.flushes)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOUR: Duration = Duration::from_secs(3600);

    fn owner() -> Arc<PermissionCache> {
        Arc::new(PermissionCache::new(1000, 0))
    }

    /// Inserts a token whose claims take 300 bytes at most.
    fn insert(cache: &VerifiedTokens, owner: &Arc<PermissionCache>, token: &str, ttl: Duration) {
        let permission = Permission::of_principal(format!("{token:.300}"), Vec::new());
        cache.insert(&cache.place(owner, token), Arc::new(permission), ttl);
    }

    #[tokio::test(start_paused = true)]
    async fn only_the_same_token_at_the_same_authorizer_is_found_until_a_flush_or_its_expiry() {
        let (cache, one, other) = (VerifiedTokens::new(SIZES.0), owner(), owner());
        let [known, forged] = ["ann", "bob"].map(|claims| format!("{claims}.{}", "s".repeat(342)));
        let has = |owner, token| cache.get(&cache.place(owner, token)).is_some();
        insert(&cache, &one, &known, HOUR);
        assert!(has(&one, &known) && !has(&one, &forged) && !has(&other, &known));
        one.flush(1);
        assert!(!has(&one, &known));
        insert(&cache, &one, &known, HOUR);
        assert!(has(&one, &known));
        tokio::time::advance(HOUR).await;
        assert!(!has(&one, &known));
    }

    #[tokio::test(start_paused = true)]
    async fn a_sweep_removes_expired_tokens_and_those_of_flushed_or_replaced_authorizers() {
        let (cache, kept, flushed) = (VerifiedTokens::new(SIZES.0), owner(), owner());
        insert(&cache, &kept, "kept", 2 * HOUR);
        insert(&cache, &kept, "expired", HOUR);
        insert(&cache, &flushed, "flushed", 2 * HOUR);
        insert(&cache, &owner(), "replaced", 2 * HOUR);
        flushed.flush(1);
        tokio::time::advance(HOUR).await;
        assert_eq!(cache.entries.len(), 4);
        cache.sweep();
        assert_eq!(cache.entries.len(), 1);
        assert!(cache.get(&cache.place(&kept, "kept")).is_some());
    }

    #[tokio::test]
    async fn a_node_of_one_gib_keeps_a_hundred_thousand_tokens_and_no_more_than_its_limit() {
        let size = (1 << 30) / SHARE_OF_MEMORY;
        let (cache, owner) = (VerifiedTokens::new(size), owner());
        (0..130_000).for_each(|number| insert(&cache, &owner, &format!("{number:0300}"), HOUR));
        assert!(cache.entries.len() >= 100_000 && cache.entries.weight() <= size);
    }
}
