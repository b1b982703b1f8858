//! The counters of rate-based rules.
//!
//! Each node decides independently, from its own requests and those that other nodes have reported.
//! No node owns a key, so nothing has to move when a node fails. This module decides which
//! requests to report; the data plane carries the reports.
//!
//! Counts are exact and belong to one key each. A full table evicts the keys with the fewest
//! requests, so a flood of new keys neither resets a busy key nor adds to another key's count.

mod due;
mod fingerprint;
mod rule;
mod shard;
mod table;
#[cfg(test)]
mod tests;
mod window;

use std::net::IpAddr;
use std::sync::OnceLock;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicU64, AtomicUsize};
use std::task::{Context, Poll};
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};

use due::Due;
use rule::Subject;
pub use rule::{RateKey, RateReport, RateRule};
use shard::{Shard, Situation};
pub use window::Window;

/// Number of shards. With the capacity of a shard, it limits the counters to about 85 MiB.
const SHARDS: usize = 192;
/// Number of shards that one call of [`Rates::release_expired`] visits.
const RELEASED_SHARDS: usize = 16;
/// Maximum number of addresses that [`Rates::limited_addresses`] returns, as at AWS.
const MAX_LISTED: usize = 10_000;

/// The request counts of all rate-based rules on one node. All times are durations since 1970.
#[derive(Default)]
pub struct Rates {
    /// The first request or report allocates the shards.
    shards: OnceLock<Box<[Mutex<Shard>; SHARDS]>>,
    /// This lock is taken after a shard's lock, never before it.
    due: Mutex<Due>,
    secret: [AtomicU64; 2],
    nodes: AtomicU32,
    is_cut_off: AtomicBool,
    next_released: AtomicUsize,
}

impl Rates {
    /// Counts one request. Returns whether the key now has more requests in the window than the
    /// rule allows, across the cluster.
    pub fn count(&self, rule: &RateRule, key: RateKey<'_>, now: Duration) -> bool {
        let secret = [self.secret[0].load(Relaxed), self.secret[1].load(Relaxed)];
        let fingerprint = key.fingerprint(secret, rule);
        let queue = |is_near| self.queue(&Subject::new(fingerprint, rule, &key), is_near);
        self.shard(fingerprint).count(fingerprint, rule, &key, self.situation(now), queue)
    }

    /// Whether a key is within the rule's limit, as far as this node knows. If [`Self::count`] has
    /// limited the key nevertheless, this node is cut off and allows only its share.
    #[cold]
    pub fn is_within_limit(&self, rule: &RateRule, key: RateKey<'_>, now: Duration) -> bool {
        let secret = [self.secret[0].load(Relaxed), self.secret[1].load(Relaxed)];
        let (fingerprint, at) = (key.fingerprint(secret, rule), self.situation(now));
        at.is_cut_off && self.shard(fingerprint).total(fingerprint, at.now) <= rule.limit
    }

    /// The addresses that currently exceed the rule's limit, in order.
    pub fn limited_addresses(&self, rule: &RateRule, now: Duration) -> Vec<IpAddr> {
        let at = self.situation(now);
        let limited = self.allocated().iter().flat_map(|shard| shard.lock().limited(rule, at));
        let mut addresses: Vec<_> = limited.take(MAX_LISTED).collect();
        addresses.sort_unstable();
        addresses.dedup();
        addresses
    }

    /// Sets the key of fingerprints. All nodes need the same secret; a new one resets the counts.
    pub fn set_secret(&self, secret: &[u8; 32]) {
        for (word, bytes) in self.secret.iter().zip(secret.as_chunks().0) {
            word.store(u64::from_le_bytes(*bytes), Relaxed);
        }
    }

    /// Sets the size of the cluster. A node that is cut off also limits keys to its share.
    pub fn set_cluster(&self, nodes: usize, is_cut_off: bool) {
        self.nodes.store(u32::try_from(nodes).unwrap_or(u32::MAX), Relaxed);
        self.is_cut_off.store(is_cut_off, Relaxed);
    }

    /// Completes when a report is due. Only one task may wait.
    pub fn poll_due(&self, context: &Context<'_>) -> Poll<()> {
        self.due.lock().poll(context)
    }

    /// Takes up to `most` due reports. Every other node should receive each of them once.
    pub fn take_reports(&self, most: usize, now: Duration) -> Vec<RateReport> {
        let (due, now) = (self.due.lock().take(most), self.situation(now).now);
        due.into_iter()
            .filter_map(|subject| self.shard(subject.fingerprint).report(subject, now))
            .collect()
    }

    /// Adds the requests that another node has reported.
    pub fn merge(&self, report: &RateReport, now: Duration) {
        let queue = |is_near| self.queue(&report.subject, is_near);
        self.shard(report.subject.fingerprint).merge(report, self.situation(now), queue);
    }

    /// Releases the expired keys of the next few shards. Callers run this about once a second.
    pub fn release_expired(&self, now: Duration) {
        let first = self.next_released.fetch_add(RELEASED_SHARDS, Relaxed) % SHARDS;
        for shard in self.allocated().iter().skip(first).take(RELEASED_SHARDS) {
            shard.lock().release(self.situation(now).now);
        }
    }

    #[cold]
    fn queue(&self, subject: &Subject, is_near: bool) -> bool {
        self.due.lock().push(*subject, is_near)
    }

    fn allocated(&self) -> &[Mutex<Shard>] {
        self.shards.get().map_or(&[], |shards| &shards[..])
    }

    #[inline]
    fn shard(&self, fingerprint: u64) -> MutexGuard<'_, Shard> {
        let shards =
            self.shards.get_or_init(|| Box::new(std::array::from_fn(|_| Mutex::default())));
        // Tables use the lowest and the highest bits of a fingerprint.
        shards[(fingerprint >> 24) as u32 as usize % SHARDS].lock()
    }

    #[inline]
    fn situation(&self, now: Duration) -> Situation {
        Situation {
            nodes: self.nodes.load(Relaxed),
            is_cut_off: self.is_cut_off.load(Relaxed),
            now: u32::try_from(now.as_secs()).unwrap_or(u32::MAX),
        }
    }
}
