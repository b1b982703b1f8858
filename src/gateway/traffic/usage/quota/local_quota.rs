//! One key's quota as this node has it: leased tokens that requests may spend, and requests that
//! were served without a token.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use arc_swap::ArcSwap;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::balance::Balance;
use super::leased_tokens::LeasedTokens;
use super::returning::Returning;
use super::settlement::Settlement;
use crate::usage::days::day::{Day, DayCount};
use crate::usage::limits::Limits;
use turnpike_catalog::QuotaBalance;
use turnpike_model::id::ApiKeyId;

/// The quota of a key in a plan, for as long as the key is in use on this node.
pub(crate) struct LocalQuota {
    pub(crate) key: ApiKeyId,
    pub(crate) limits: ArcSwap<Limits>,
    pub(crate) tokens: LeasedTokens,
    pub(crate) returning: Returning,
    pub(crate) balance: Balance,
    pub(crate) unrecorded: UnrecordedRequests,
    pub(crate) settlement: Settlement,
    /// Whether the plan's actor has been asked for more tokens.
    pub(crate) is_wanting: AtomicBool,
    /// Whether it has also been told that requests are waiting.
    pub(crate) is_starved: AtomicBool,
    /// Whether this process has taken a lease of it. Until then, what is recorded as held by this
    /// node was held by a process before.
    pub(crate) has_leased: AtomicBool,
    /// The day on which the quota was found used up, plus one; zero if it was not.
    exhausted: AtomicU64,
    /// Number of requests that wait for a token.
    pub(crate) waiting: AtomicUsize,
    /// Number of leases that have conflicted with another node's commit.
    pub(crate) conflicts: AtomicU64,
    /// Notifies waiting requests that there are tokens, or that there will be none.
    pub(crate) settled: Notify,
    generation: Mutex<Generation>,
}

/// The number of changes that the plan has seen, by which leases of the plan before are told apart.
#[derive(Default)]
struct Generation {
    current: u64,
    /// Leases that were decided on before the last change, and arrived after it.
    stale: Vec<(Day, u64)>,
}

impl LocalQuota {
    pub(crate) fn new(key: ApiKeyId, limits: Arc<Limits>) -> Self {
        Self {
            key,
            limits: ArcSwap::new(limits),
            tokens: LeasedTokens::default(),
            returning: Returning::default(),
            balance: Balance::default(),
            unrecorded: UnrecordedRequests::default(),
            settlement: Settlement::default(),
            is_wanting: AtomicBool::new(false),
            is_starved: AtomicBool::new(false),
            has_leased: AtomicBool::new(false),
            exhausted: AtomicU64::new(0),
            waiting: AtomicUsize::new(0),
            conflicts: AtomicU64::new(0),
            settled: Notify::new(),
            generation: Mutex::default(),
        }
    }

    /// The generation of leases that are decided on from now on.
    pub(crate) fn generation(&self) -> u64 {
        self.generation.lock().current
    }

    /// Makes leases that are on their way stale, because the plan has changed. The caller has to
    /// give back the tokens that are here already.
    pub(crate) fn advance_generation(&self) {
        self.generation.lock().current += 1;
    }

    /// Adds a lease's tokens. If the plan has changed since the lease was decided on, nobody may
    /// spend them, and they wait in [`take_stale`](LocalQuota::take_stale) to be given back.
    pub(crate) fn fill(&self, day: Day, lease: u64, low: u64, generation: u64) {
        let mut known = self.generation.lock();
        if known.current == generation {
            // Tokens of another day were given back before the lease was asked for.
            let _ = self.tokens.add(day, lease, low);
        } else {
            known.stale.push((day, lease));
        }
    }

    /// Removes the tokens of stale leases, to be given back.
    pub(crate) fn take_stale(&self) -> Vec<(Day, u64)> {
        std::mem::take(&mut self.generation.lock().stale)
    }

    /// Whether no leased tokens are here, neither to be spent nor to be given back.
    pub(crate) fn is_empty(&self) -> bool {
        self.tokens.unspent().1 == 0 && self.generation.lock().stale.is_empty()
    }

    /// The unspent tokens and the unrecorded requests.
    pub(crate) fn balances(&self) -> Vec<QuotaBalance> {
        let mut leased = self.generation.lock().stale.clone();
        leased.push(self.tokens.unspent());
        let unspent = leased.into_iter().map(|(day, tokens)| (day, tokens, 0));
        let uncounted = self.unrecorded.counts().into_iter().map(|(day, count)| (day, 0, count));
        let all = unspent.chain(uncounted).filter(|(_, unspent, count)| unspent + count > 0);
        let key = || self.key.to_string();
        all.map(|(day, unspent, uncounted)| QuotaBalance { key: key(), day, unspent, uncounted })
            .collect()
    }

    /// Forgets that the quota was used up: it may have something left again.
    pub(crate) fn reopen(&self) {
        self.exhausted.store(0, Ordering::Release);
        self.balance.invalidate();
    }

    /// Remembers that the quota is used up on this day, and tells those who wait.
    pub(crate) fn exhaust(&self, day: Day) {
        self.exhausted.store(u64::from(day) + 1, Ordering::Release);
        self.notify_waiters();
    }

    /// Whether the quota was found used up on this day.
    pub(crate) fn is_exhausted(&self, day: Day) -> bool {
        self.exhausted.load(Ordering::Acquire) == u64::from(day) + 1
    }

    pub(crate) fn has_waiters(&self) -> bool {
        self.waiting.load(Ordering::Relaxed) > 0
    }

    /// Lets waiting requests check again.
    pub(crate) fn notify_waiters(&self) {
        self.is_wanting.store(false, Ordering::Release);
        self.is_starved.store(false, Ordering::Release);
        self.settled.notify_waiters();
    }
}

/// Requests that were served without a token and are not yet recorded in the catalog, by day.
#[derive(Debug, Default)]
pub(crate) struct UnrecordedRequests {
    today: DayCount,
    earlier: Mutex<Vec<(Day, u64)>>,
}

impl UnrecordedRequests {
    pub(crate) fn add(&self, day: Day) {
        if let Some(earlier) = self.today.add(day, 1) {
            self.earlier.lock().push(earlier);
        }
    }

    /// Whether requests of the latest day are counted.
    pub(crate) fn is_counting(&self) -> bool {
        self.today.get().1 > 0
    }

    /// Removes and returns all counts, to be recorded.
    pub(crate) fn drain(&self) -> Vec<(Day, u64)> {
        let mut all = std::mem::take(&mut *self.earlier.lock());
        all.extend(Some(self.today.reduce_to(0)).filter(|(_, count)| *count > 0));
        all
    }

    /// All counts, without removing them.
    pub(crate) fn counts(&self) -> Vec<(Day, u64)> {
        let mut all = self.earlier.lock().clone();
        all.extend(Some(self.today.get()).filter(|(_, count)| *count > 0));
        all
    }
}
