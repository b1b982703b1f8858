//! The leases of one plan on one node: which keys want tokens, how many they keep, and what is
//! given back.
//!
//! Only decides. The plan's [`actor`](crate::usage::actor), or the simulation, does what is decided.

use std::collections::HashMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::Instant;

use super::demand::{Demand, REVIEW_INTERVAL, Terms};
use super::lease_size::MAX_LOSS_DIVISOR;
use super::ledger::MAX_BATCH;
use super::local_quota::LocalQuota;
use super::renewal::LeaseRequest;
use super::unsettled::Unsettled;
use super::usage_changes::{Batch, UsageChange};
use crate::usage::days::day::Day;
use turnpike_model::id::ApiKeyId;

/// Number of reviews after which an unused key is forgotten.
const IDLE_REVIEWS: u32 = 600;
/// An idle key among many gets the checks that take locks in one of this many reviews.
const THOROUGH_EVERY: u32 = 16;
/// Maximum number of keys that keep a reserve. A node that stops must have the time to return all.
pub(crate) const MAX_RESERVES: usize = 100_000;
/// Maximum time after a withdrawal of a key's tokens in which no lease is asked for.
const WITHDRAWAL_PAUSE: Duration = Duration::from_millis(300);

/// When the keys that want tokens need their commit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Urgency {
    /// Their tokens last until the next review.
    #[default]
    Later,
    /// At the usual pace of commits.
    Soon,
    /// An occasional caller among many is waiting.
    Now,
}

/// The keys of a plan that are in use, and what is under way for them.
#[derive(Default)]
pub(crate) struct Leases {
    keys: HashMap<ApiKeyId, TrackedKey>,
    wanting: HashMap<ApiKeyId, Arc<LocalQuota>>,
    urgency: Urgency,
    /// Number of keys that were used in the last minutes.
    active: usize,
    is_recording: bool,
    /// The batch that could not be recorded yet. Nothing is recorded before it.
    unfinished: Option<Batch>,
    /// Changes for the next batch.
    pending: Vec<UsageChange>,
    is_renewing: bool,
    is_closing: bool,
    /// The cluster's allowance for slow links and disks.
    allowance: Duration,
    /// The plan's quota, as of the last key that wanted tokens.
    limit: u64,
    /// Number of members of the cluster.
    nodes: u64,
}

/// A key, and what the last review found.
struct TrackedKey {
    quota: Arc<LocalQuota>,
    spent: u64,
    demand: Demand,
    /// When its last lease was asked for.
    asked: Option<Instant>,
    /// Whether another node has run out of tokens since then, so that the key keeps no reserve.
    is_recalled: bool,
    /// When leases may be asked for again.
    paused_until: Option<Instant>,
}

impl Leases {
    /// Adds a key that has come into use.
    pub(crate) fn add(&mut self, quota: Arc<LocalQuota>) {
        let spent = quota.tokens.spent();
        let key = quota.key.clone();
        let tracked = TrackedKey {
            quota,
            spent,
            demand: Demand::default(),
            asked: None,
            is_recalled: false,
            paused_until: None,
        };
        self.active += 1;
        self.keys.insert(key, tracked);
    }

    pub(crate) fn set_allowance(&mut self, allowance: Duration) {
        self.allowance = allowance;
    }

    pub(crate) fn set_nodes(&mut self, nodes: u64) {
        self.nodes = nodes;
    }

    fn terms(&self) -> Terms {
        // Even a crash of all nodes then loses no more than the usual bound.
        let max_reserve = self.limit / (MAX_LOSS_DIVISOR * self.nodes.max(1));
        Terms::new(self.active, max_reserve, self.allowance)
    }

    /// Notes that a key wants tokens.
    pub(crate) fn want(&mut self, quota: Arc<LocalQuota>) {
        self.limit = quota.limits.load().plan.quota.map_or(0, |it| it.limit);
        let urgency =
            self.keys.get(&quota.key).map_or(Urgency::Soon, |it| it.urgency(self.terms()));
        self.urgency = self.urgency.max(urgency);
        self.wanting.insert(quota.key.clone(), quota);
    }

    pub(crate) fn urgency(&self) -> Urgency {
        self.urgency
    }

    /// Whether a key wants tokens.
    pub(crate) fn is_wanting(&self) -> bool {
        !self.wanting.is_empty()
    }

    /// The leases to ask for now. They count as under way until [`Leases::renewed`].
    pub(crate) fn requests(&mut self, today: Day) -> Vec<LeaseRequest> {
        self.urgency = Urgency::Later;
        if self.is_closing {
            return Vec::new();
        }
        self.is_renewing = true;
        // Tokens of another day are given back first.
        let old = self.wanting.values().filter(|quota| quota.tokens.unspent().0 != today);
        self.pending.extend(old.filter_map(|quota| give_back(quota, 0)));
        let ready = self.wanting.iter().filter(|(key, _)| !self.is_paused(key));
        let mut keys =
            Vec::from_iter(ready.map(|(key, quota)| (!quota.has_waiters(), key.clone())));
        keys.sort_unstable();
        if keys.len() > MAX_BATCH {
            self.urgency = Urgency::Now;
        } else if keys.len() < self.wanting.len() {
            self.urgency = Urgency::Soon;
        }
        keys.iter().take(MAX_BATCH).filter_map(|(_, key)| self.request(key)).collect()
    }

    fn request(&mut self, key: &ApiKeyId) -> Option<LeaseRequest> {
        let (quota, terms) = (Unsettled::new(&self.wanting.remove(key)?), self.terms());
        // The lease is on its way, so requests that start to wait need not ask again.
        quota.is_starved.store(true, Ordering::Release);
        let demand = self.keys.get_mut(key).and_then(|tracked| {
            (tracked.asked, tracked.is_recalled) = (Some(Instant::now()), false);
            tracked.demand.to_lease(tracked.spent_lately(), terms)
        });
        Some(LeaseRequest { quota, demand })
    }

    /// Notes that the leases that were asked for have been granted or refused.
    pub(crate) fn renewed(&mut self) {
        self.is_renewing = false;
    }

    /// Reviews all keys. Returns changes to record now, if nothing else is being recorded: idle
    /// tokens to give back, and requests that were served without a token.
    pub(crate) fn review(&mut self, today: Day) -> Vec<UsageChange> {
        let (can_record, terms) = (self.can_record(), self.terms());
        let (mut changes, mut reserves) = (Vec::new(), 0);
        self.active = 0;
        for tracked in self.keys.values_mut() {
            let keep = tracked.review(today, terms, reserves < MAX_RESERVES);
            let TrackedKey { quota, demand, .. } = tracked;
            self.active += usize::from(demand.is_active());
            let unspent = quota.tokens.unspent().1;
            reserves += usize::from(unspent.min(keep) > 0);
            if can_record && unspent > keep {
                changes.extend(give_back(quota, keep));
            }
            if can_record && (!terms.has_reserves() || demand.idle.is_multiple_of(THOROUGH_EVERY)) {
                changes.extend(unrecorded(quota));
                changes.extend(give_back_stale(quota));
            }
        }
        if self.is_wanting() {
            self.urgency = self.urgency.max(Urgency::Soon);
        }
        if can_record {
            changes.append(&mut self.pending);
        }
        changes
    }

    /// Adds changes to record as soon as that is possible.
    pub(crate) fn add_pending(&mut self, changes: Vec<UsageChange>) {
        self.pending.extend(changes);
    }

    /// The pending changes, if they can be recorded now.
    pub(crate) fn take_pending(&mut self) -> Vec<UsageChange> {
        if self.can_record() { std::mem::take(&mut self.pending) } else { Vec::new() }
    }

    /// Gives back all tokens of a key, and pauses its leases for a moment: the node that asked for
    /// the withdrawal has that time to decide what is left.
    pub(crate) fn withdraw(&mut self, key: &ApiKeyId) {
        let Some(tracked) = self.keys.get_mut(key) else { return };
        tracked.paused_until = Some(Instant::now() + WITHDRAWAL_PAUSE + 2 * self.allowance);
        self.pending.extend(give_back(&tracked.quota, 0));
        self.pending.extend(give_back_stale(&tracked.quota));
    }

    /// Ends the pause after a withdrawal.
    pub(crate) fn resume(&mut self, key: &ApiKeyId) {
        if let Some(tracked) = self.keys.get_mut(key) {
            tracked.paused_until = None;
        }
    }

    fn is_paused(&self, key: &ApiKeyId) -> bool {
        let paused_until = self.keys.get(key).and_then(|tracked| tracked.paused_until);
        paused_until.is_some_and(|until| Instant::now() < until)
    }

    /// Whether this node has no tokens of a key, and none are on their way in or out.
    pub(crate) fn is_free_of(&self, key: &ApiKeyId) -> bool {
        let is_free =
            |quota: &LocalQuota| quota.settlement.observe(|| quota.is_empty()) == (true, true);
        self.keys.get(key).is_none_or(|tracked| is_free(&tracked.quota))
    }

    /// Gives back the tokens of a key that another node can have: half, or all if they idle.
    /// They become pending. Returns whether any tokens are on their way back.
    pub(crate) fn spare(&mut self, key: &ApiKeyId) -> bool {
        let Some(tracked) = self.keys.get_mut(key) else { return false };
        tracked.is_recalled = true;
        if self.unfinished.is_some() {
            return false;
        }
        let quota = &tracked.quota;
        let keep = if tracked.spent_lately() == 0 { 0 } else { quota.tokens.unspent().1 / 2 };
        self.pending.extend(give_back(quota, keep));
        self.pending.extend(give_back_stale(quota));
        !quota.returning.is_empty()
    }

    /// The batch to record now: the unfinished one if there is one, else these changes under a new
    /// number. None while another batch is being recorded, or where there is nothing to record.
    pub(crate) fn begin_batch(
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
    pub(crate) fn end_batch(&mut self, unfinished: Option<Batch>) -> bool {
        self.is_recording = false;
        self.unfinished = unfinished;
        self.unfinished.is_none()
    }

    /// Asks for no more leases. Returns whether nothing is under way any more; what is under way
    /// may bring tokens, which have to be given back as well.
    pub(crate) fn close(&mut self) -> bool {
        self.is_closing = true;
        !self.is_recording && !self.is_renewing
    }

    /// All that is left to record after [`Leases::close`], in this order.
    pub(crate) fn last_batches(&mut self, number: impl FnOnce() -> u64) -> Vec<Batch> {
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
    pub(crate) fn idle_keys(&self) -> Vec<ApiKeyId> {
        let is_idle = |tracked: &&TrackedKey| {
            let idle = tracked.demand.idle;
            idle > IDLE_REVIEWS
                && idle.is_multiple_of(THOROUGH_EVERY)
                && tracked.quota.is_empty()
                && tracked.quota.returning.is_empty()
        };
        self.keys.values().filter(is_idle).map(|tracked| tracked.quota.key.clone()).collect()
    }

    /// Forgets a key.
    pub(crate) fn remove(&mut self, key: &ApiKeyId) {
        self.keys.remove(key);
    }

    /// The number of keys that are in use, and of their unspent tokens.
    pub(crate) fn totals(&self) -> (usize, u64) {
        let unspent = self.keys.values().map(|tracked| tracked.quota.tokens.unspent().1).sum();
        (self.keys.len(), unspent)
    }

    /// Whether no other batch has to be recorded first.
    pub(crate) fn can_record(&self) -> bool {
        !self.is_recording && self.unfinished.is_none()
    }
}

impl TrackedKey {
    /// Number of tokens that were spent since the last review.
    fn spent_lately(&self) -> u64 {
        self.quota.tokens.spent().saturating_sub(self.spent)
    }

    /// Updates the demand. Returns how many tokens to keep.
    fn review(&mut self, today: Day, terms: Terms, has_room: bool) -> u64 {
        let spent = self.spent_lately();
        self.spent += spent;
        self.demand.review(spent, spent > 0 || self.quota.unrecorded.is_counting(), terms);
        let terms = if has_room && !self.is_recalled { terms } else { terms.without_reserves() };
        if self.quota.tokens.unspent().0 == today { self.demand.kept(spent, terms) } else { 0 }
    }

    fn urgency(&self, terms: Terms) -> Urgency {
        let has_waiters = self.quota.has_waiters();
        if !terms.has_reserves() {
            Urgency::Soon
        } else if has_waiters && self.asked.is_none_or(|asked| asked.elapsed() >= REVIEW_INTERVAL) {
            Urgency::Now
        } else if !has_waiters
            && self.demand.is_covered_by(self.quota.tokens.unspent().1, self.spent_lately(), terms)
        {
            Urgency::Later
        } else {
            Urgency::Soon
        }
    }
}

/// Makes all tokens of a key unspendable, because its plan has changed. Returns those that have to
/// be given back. The quota may have something left again.
pub(crate) fn revoke_tokens(quota: &Arc<LocalQuota>) -> Option<UsageChange> {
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
    quota.returning.add(day, tokens);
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
