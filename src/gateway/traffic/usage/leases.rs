//! The leases of one plan on one node: which keys want tokens, how many they keep, and what is
//! given back.
//!
//! Only decides. The plan's [`actor`](super::actor), or the simulation, does what is decided.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::day::Day;
use super::local_quota::LocalQuota;
use super::renewal::LeaseRequest;
use super::unsettled::Unsettled;
use super::usage_changes::{Batch, UsageChange};
use turnpike_model::id::ApiKeyId;

/// Interval between reviews of all keys: whether they idle, and how much they spend.
pub(super) const REVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of leases in a commit.
const MAX_BATCH: usize = 500;
/// Time after which an unused key is forgotten.
const IDLE_TIMEOUT: Duration = Duration::from_secs(600);
/// Demand for which a node keeps tokens, in seconds. It gives back the others.
const KEPT_SECONDS: f64 = 5.0;
/// Least demand that is assumed of a key that has come into use since the last review, in tokens
/// per second.
const INITIAL_DEMAND: u32 = 32;
/// Maximum time after a withdrawal of a key's tokens in which no lease is asked for.
const WITHDRAWAL_PAUSE: Duration = Duration::from_millis(300);
/// Weight of the latest review in the moving average of a key's demand.
const DEMAND_WEIGHT: f64 = 0.5;

/// The keys of a plan that are in use, and what is under way for them.
#[derive(Default)]
pub(super) struct Leases {
    keys: HashMap<ApiKeyId, TrackedKey>,
    wanting: HashMap<ApiKeyId, Arc<LocalQuota>>,
    is_recording: bool,
    /// The batch that could not be recorded yet. Nothing is recorded before it.
    unfinished: Option<Batch>,
    /// Changes for the next batch.
    pending: Vec<UsageChange>,
    is_renewing: bool,
    is_closing: bool,
    /// The cluster's allowance for slow links and disks.
    allowance: Duration,
}

/// A key, and what the last review found.
struct TrackedKey {
    quota: Arc<LocalQuota>,
    spent: u64,
    /// Tokens per second, as a moving average.
    demand: Option<f64>,
    last_used: Instant,
    /// When leases may be asked for again.
    paused_until: Option<Instant>,
}

impl Leases {
    /// Adds a key that has come into use.
    pub(super) fn add(&mut self, quota: Arc<LocalQuota>) {
        let spent = quota.tokens.spent();
        let key = quota.key.clone();
        let last_used = Instant::now();
        let tracked = TrackedKey { quota, spent, demand: None, last_used, paused_until: None };
        self.keys.insert(key, tracked);
    }

    pub(super) fn set_allowance(&mut self, allowance: Duration) {
        self.allowance = allowance;
    }

    /// Factor by which leases last longer where commits are slow. The nodes' commits for one key
    /// would otherwise overlap and conflict most of the time.
    fn stretch(&self) -> f64 {
        1.0 + 2.0 * self.allowance.as_secs_f64()
    }

    /// Notes that a key wants tokens.
    pub(super) fn want(&mut self, quota: Arc<LocalQuota>) {
        self.wanting.insert(quota.key.clone(), quota);
    }

    /// Whether a key wants tokens.
    pub(super) fn is_wanting(&self) -> bool {
        !self.wanting.is_empty()
    }

    /// The leases to ask for now. They count as under way until [`Leases::renewed`].
    pub(super) fn requests(&mut self, today: Day) -> Vec<LeaseRequest> {
        if self.is_closing {
            return Vec::new();
        }
        self.is_renewing = true;
        // Tokens of another day are given back first.
        let old = self.wanting.values().filter(|quota| quota.tokens.unspent().0 != today);
        self.pending.extend(old.filter_map(|quota| give_back(quota, 0)));
        let mut keys: Vec<ApiKeyId> =
            self.wanting.keys().filter(|key| !self.is_paused(key)).cloned().collect();
        keys.sort_unstable();
        keys.truncate(MAX_BATCH);
        keys.iter().filter_map(|key| self.request(key)).collect()
    }

    fn request(&mut self, key: &ApiKeyId) -> Option<LeaseRequest> {
        let quota = Unsettled::new(&self.wanting.remove(key)?);
        let demand = self.keys.get(key).and_then(|tracked| {
            // A demand that has risen since the last review counts at once.
            let since = quota.tokens.spent().saturating_sub(tracked.spent) as f64;
            let latest = since / REVIEW_INTERVAL.as_secs_f64();
            tracked
                .demand
                .map(|demand| demand.max(latest))
                .or((since > 0.0).then_some(latest.max(f64::from(INITIAL_DEMAND))))
        });
        Some(LeaseRequest { quota, demand: demand.map(|demand| demand * self.stretch()) })
    }

    /// Notes that the leases that were asked for have been granted or refused.
    pub(super) fn renewed(&mut self) {
        self.is_renewing = false;
    }

    /// Reviews all keys. Returns changes to record now, if nothing else is being recorded: idle
    /// tokens to give back, and requests that were served without a token.
    pub(super) fn review(&mut self, today: Day) -> Vec<UsageChange> {
        let (can_record, stretch) = (self.can_record(), self.stretch());
        let mut changes = Vec::new();
        for tracked in self.keys.values_mut() {
            let keep = tracked.review(today, stretch);
            if can_record {
                let quota = &tracked.quota;
                if quota.tokens.unspent().1 > keep {
                    changes.extend(give_back(quota, keep));
                }
                changes.extend(unrecorded(quota));
                changes.extend(give_back_stale(quota));
            }
        }
        if can_record {
            changes.append(&mut self.pending);
        }
        changes
    }

    /// Adds changes to record as soon as that is possible.
    pub(super) fn add_pending(&mut self, changes: Vec<UsageChange>) {
        self.pending.extend(changes);
    }

    /// The pending changes, if they can be recorded now.
    pub(super) fn take_pending(&mut self) -> Vec<UsageChange> {
        if self.can_record() { std::mem::take(&mut self.pending) } else { Vec::new() }
    }

    /// Gives back all tokens of a key, and pauses its leases for a moment: the node that asked for
    /// the withdrawal has that time to decide what is left.
    pub(super) fn withdraw(&mut self, key: &ApiKeyId) {
        let Some(tracked) = self.keys.get_mut(key) else { return };
        tracked.paused_until = Some(Instant::now() + WITHDRAWAL_PAUSE + 2 * self.allowance);
        self.pending.extend(give_back(&tracked.quota, 0));
        self.pending.extend(give_back_stale(&tracked.quota));
    }

    /// Ends the pause after a withdrawal.
    pub(super) fn resume(&mut self, key: &ApiKeyId) {
        if let Some(tracked) = self.keys.get_mut(key) {
            tracked.paused_until = None;
        }
    }

    fn is_paused(&self, key: &ApiKeyId) -> bool {
        let paused_until = self.keys.get(key).and_then(|tracked| tracked.paused_until);
        paused_until.is_some_and(|until| Instant::now() < until)
    }

    /// Whether this node has no tokens of a key, and none are on their way in or out.
    pub(super) fn is_free_of(&self, key: &ApiKeyId) -> bool {
        let is_empty = self.keys.get(key).is_none_or(|tracked| tracked.quota.is_empty());
        is_empty && !self.is_renewing && self.can_record() && self.pending.is_empty()
    }

    /// Gives back the tokens of a key that another node can have: half, or all if they idle.
    pub(super) fn spare(&self, key: &ApiKeyId) -> Option<UsageChange> {
        let TrackedKey { quota, spent, .. } = self.keys.get(key).filter(|_| self.can_record())?;
        let is_idle = quota.tokens.spent() == *spent;
        give_back(quota, if is_idle { 0 } else { quota.tokens.unspent().1 / 2 })
    }

    /// The batch to record now: the unfinished one if there is one, else these changes under a new
    /// number. None while another batch is being recorded, or where there is nothing to record.
    pub(super) fn begin_batch(
        &mut self,
        changes: Vec<UsageChange>,
        number: impl FnOnce() -> u64,
    ) -> Option<Batch> {
        if self.is_recording || (changes.is_empty() && self.unfinished.is_none()) {
            return None;
        }
        self.is_recording = true;
        match self.unfinished.take() {
            Some(unfinished) => {
                self.pending.extend(changes);
                Some(unfinished)
            }
            None => Some(Batch::new(number(), changes)),
        }
    }

    /// Notes that recording has ended, with what is left of the batch. Returns whether it was
    /// recorded whole.
    pub(super) fn end_batch(&mut self, unfinished: Option<Batch>) -> bool {
        self.is_recording = false;
        self.unfinished = unfinished;
        self.unfinished.is_none()
    }

    /// Asks for no more leases. Returns whether nothing is under way any more; what is under way
    /// may bring tokens, which have to be given back as well.
    pub(super) fn close(&mut self) -> bool {
        self.is_closing = true;
        !self.is_recording && !self.is_renewing
    }

    /// All that is left to record after [`Leases::close`], in this order.
    pub(super) fn last_batches(&mut self, number: impl FnOnce() -> u64) -> Vec<Batch> {
        let mut changes: Vec<UsageChange> = Vec::new();
        for TrackedKey { quota, .. } in self.keys.values() {
            changes.extend(unrecorded(quota));
            changes.extend(give_back(quota, 0));
            changes.extend(give_back_stale(quota));
        }
        changes.append(&mut self.pending);
        self.unfinished.take().into_iter().chain([Batch::new(number(), changes)]).collect()
    }

    /// Keys that were not used for long, and of which this node has no tokens.
    pub(super) fn idle_keys(&self) -> Vec<ApiKeyId> {
        let is_idle = |tracked: &&TrackedKey| {
            tracked.last_used.elapsed() > IDLE_TIMEOUT && tracked.quota.is_empty()
        };
        self.keys.values().filter(is_idle).map(|tracked| tracked.quota.key.clone()).collect()
    }

    /// Forgets a key.
    pub(super) fn remove(&mut self, key: &ApiKeyId) {
        self.keys.remove(key);
    }

    /// The number of keys that are in use, and of their unspent tokens.
    pub(super) fn totals(&self) -> (usize, u64) {
        let unspent = self.keys.values().map(|tracked| tracked.quota.tokens.unspent().1).sum();
        (self.keys.len(), unspent)
    }

    /// Whether no other batch has to be recorded first.
    pub(super) fn can_record(&self) -> bool {
        !self.is_recording && self.unfinished.is_none()
    }
}

impl TrackedKey {
    /// Updates demand and last use. Returns how many tokens to keep.
    fn review(&mut self, today: Day, stretch: f64) -> u64 {
        let before = std::mem::replace(&mut self.spent, self.quota.tokens.spent());
        let spent = self.spent - before;
        let latest = spent as f64 / REVIEW_INTERVAL.as_secs_f64();
        let demand =
            self.demand.map_or(latest, |demand| demand + DEMAND_WEIGHT * (latest - demand));
        self.demand = Some(demand);
        if spent > 0 || self.quota.unrecorded.is_counting() {
            self.last_used = Instant::now();
        }
        let is_of_today = self.quota.tokens.unspent().0 == today;
        if spent > 0 && is_of_today { (demand * stretch * KEPT_SECONDS).ceil() as u64 } else { 0 }
    }
}

/// Makes all tokens of a key unspendable, because its plan has changed. Returns those that have to
/// be given back. The quota may have something left again.
pub(super) fn revoke_tokens(quota: &Arc<LocalQuota>) -> Option<UsageChange> {
    quota.reopen();
    quota.advance_generation();
    give_back(quota, 0)
}

/// Removes all tokens but `keep`, to be given back.
fn give_back(quota: &Arc<LocalQuota>, keep: u64) -> Option<UsageChange> {
    let quota = Unsettled::new(quota);
    let (day, tokens) = quota.tokens.reduce_to(keep);
    (tokens > 0).then(|| returned(&quota, day, tokens))
}

/// Removes the tokens of stale leases, to be given back.
fn give_back_stale(quota: &Arc<LocalQuota>) -> Vec<UsageChange> {
    let quota = Unsettled::new(quota);
    quota.take_stale().into_iter().map(|(day, tokens)| returned(&quota, day, tokens)).collect()
}

fn returned(quota: &Unsettled, day: Day, tokens: u64) -> UsageChange {
    let tokens = i64::try_from(tokens).unwrap_or(i64::MAX);
    UsageChange { quota: quota.clone(), day, requests: -tokens }
}

/// Takes the requests that were served without a token, to be recorded.
fn unrecorded(quota: &Arc<LocalQuota>) -> Vec<UsageChange> {
    let quota = Unsettled::new(quota);
    let change = |(day, count)| {
        let requests = i64::try_from(count).unwrap_or(i64::MAX);
        UsageChange { quota: quota.clone(), day, requests }
    };
    quota.unrecorded.drain().into_iter().map(change).collect()
}
