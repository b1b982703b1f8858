//! What an API key may do: its use of a plan on this node, and its access to one stage.

use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;

use super::last_use::UseTracker;
use crate::usage::allowance::Allowance;
use crate::usage::days::calendar::Calendar;
use crate::usage::days::day::Day;
use crate::usage::handle::PlanHandle;
use crate::usage::limits::Limits;
use crate::usage::quota::balance::Account;
use crate::usage::quota::leased_tokens::Taken;
use crate::usage::quota::local_quota::LocalQuota;
use crate::usage::rates::key_rates::{Exceeded, KeyRates, StageRates};
use crate::usage::rates::rate_limiter::RateLimiter;
use crate::usage::rates::waiters::Waiter;
use turnpike_catalog::{Catalog, keys};
use turnpike_model::id::{ApiId, ApiKeyId, StageName, UsagePlanId};
use turnpike_model::rest::{KeyLink, Verb};

/// Maximum time that a request waits for a token that its quota may still have, on a local
/// network.
const TOKEN_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of commits that a request may have to wait for on a slow network: a recall of tokens, and
/// the leases of other nodes that conflict with its own.
const TOKEN_COMMITS: u32 = 8;
/// Maximum number of times that a request's wait restarts because other nodes won the commits. A
/// conflict shows that the cluster is available, so a rejection would be wrong.
const MAX_EXTENSIONS: u32 = 3;
/// Time for which requests of a plan that prefers to serve don't wait for tokens, after one has
/// waited in vain. In nanoseconds.
const SKIP_WAIT: u64 = 1_000_000_000;
/// Maximum number of requests with one key that wait for tokens.
const MAX_WAITING: usize = 10_000;

/// A key in a plan, for as long as it is in use on this node.
pub(crate) struct PlanKey {
    pub(crate) quota: Arc<LocalQuota>,
    /// Whether the plan was deleted, or the key has left it.
    is_gone: AtomicBool,
    /// When requests wait for tokens again, by the calendar.
    skip_wait_until: AtomicU64,
    rates: KeyRates,
    granted: Mutex<Vec<Weak<KeyAccess>>>,
    plan: PlanHandle,
    calendar: Arc<Calendar>,
    limiter: RateLimiter,
    catalog: Catalog,
}

/// What an API key may do at one stage, by its usage plan. Valid until the key or the plan changes.
pub struct KeyAccess {
    plan_key: Arc<PlanKey>,
    value: String,
    rates: StageRates,
    reports_limits: bool,
    linked: Option<LinkedKey>,
    tracker: Option<UseTracker>,
    /// [`REVOKED`], [`CURRENT`] or [`EXPIRING`]. Only the last state needs the clock.
    state: AtomicU8,
}

const REVOKED: u8 = 0;
const CURRENT: u8 = 1;
const EXPIRING: u8 = 2;

/// A key that the caller presented, and whose requests count for its account key.
pub(crate) struct LinkedKey {
    pub(crate) id: ApiKeyId,
    pub(crate) link: KeyLink,
}

/// Why a request could not be counted against a quota.
#[derive(Debug, PartialEq)]
pub enum Denied {
    /// The quota is used up.
    Quota,
    /// Whether the quota has anything left could not be found out in time.
    Unknown,
    /// The plan was deleted meanwhile, or the key has left it.
    Gone,
}

impl PlanKey {
    pub(crate) fn new(
        quota: LocalQuota,
        plan: PlanHandle,
        calendar: Arc<Calendar>,
        limiter: RateLimiter,
        catalog: Catalog,
    ) -> Self {
        Self {
            quota: Arc::new(quota),
            is_gone: AtomicBool::new(false),
            skip_wait_until: AtomicU64::new(0),
            rates: KeyRates::default(),
            granted: Mutex::default(),
            plan,
            calendar,
            limiter,
            catalog,
        }
    }

    /// Grants access to a stage. Tokens of rates that have not changed are kept.
    pub(crate) fn grant(
        self: &Arc<Self>,
        value: &str,
        linked: Option<LinkedKey>,
        tracker: Option<UseTracker>,
        api: &ApiId,
        stage: &StageName,
    ) -> Arc<KeyAccess> {
        let limits = self.quota.limits.load_full();
        let expires = linked.as_ref().is_some_and(|key| key.link.expires.is_some());
        let access = Arc::new(KeyAccess {
            plan_key: Arc::clone(self),
            value: value.to_owned(),
            rates: self.rates.at_stage(&limits, &self.quota.key, api, stage),
            reports_limits: limits.plan.reports_limits(),
            linked,
            tracker,
            state: AtomicU8::new(if expires { EXPIRING } else { CURRENT }),
        });
        let mut granted = self.granted.lock();
        granted.retain(|access| access.strong_count() > 0);
        granted.push(Arc::downgrade(&access));
        access
    }

    /// Revokes all access that was granted: it has to be looked up again.
    pub(crate) fn revoke_access(&self) {
        for access in self.granted.lock().drain(..).filter_map(|access| access.upgrade()) {
            access.revoke();
        }
    }

    /// Notes whether the key is no longer in the plan, which ends all waiting for tokens.
    pub(crate) fn set_gone(&self, is_gone: bool) {
        self.is_gone.store(is_gone, Ordering::Release);
        self.quota.notify_waiters();
    }

    /// Whether the catalog has the key in the plan.
    pub(crate) fn is_member(&self) -> bool {
        let membership = keys::usage_plan_key(&self.quota.limits.load().plan.id, &self.quota.key);
        self.catalog.read(|documents| documents.exists(&membership))
    }

    /// Tells the actor, unless the flag shows that it was told.
    fn want_tokens(&self, was_told: &AtomicBool) {
        if !was_told.swap(true, Ordering::AcqRel) {
            self.plan.want_tokens(&self.quota);
        }
    }

    /// Takes a leased token of a day. Returns whether there was one.
    fn take(&self, day: Day) -> bool {
        let taken = self.quota.tokens.take(day);
        if taken == Taken::Low {
            self.want_tokens(&self.quota.is_wanting);
        }
        taken != Taken::Nothing
    }

    /// Counts a request against the quota.
    async fn spend(&self, limits: &Limits) -> Result<(), Denied> {
        if limits.plan.quota.is_none() {
            self.quota.unrecorded.add(self.calendar.today());
            return Ok(());
        }
        if self.take(self.calendar.open_day()) {
            return Ok(());
        }
        let serves_anyway = limits.prefers_serving();
        if serves_anyway && self.calendar.now() < self.skip_wait_until.load(Ordering::Relaxed) {
            self.quota.unrecorded.add(self.calendar.today());
            return Ok(());
        }
        limits.metrics.waited();
        let result = Box::pin(self.wait_for_token()).await;
        if result == Err(Denied::Unknown) && serves_anyway {
            let until = self.calendar.now().saturating_add(SKIP_WAIT);
            self.skip_wait_until.store(until, Ordering::Relaxed);
            self.quota.unrecorded.add(self.calendar.today());
            return Ok(());
        }
        result
    }

    async fn wait_for_token(&self) -> Result<(), Denied> {
        let _waiter = Waiter::join(&self.quota.waiting, MAX_WAITING).ok_or(Denied::Unknown)?;
        for _ in 0..=MAX_EXTENSIONS {
            let conflicts = self.quota.conflicts.load(Ordering::Relaxed);
            let within = TOKEN_TIMEOUT + TOKEN_COMMITS * self.limiter.allowance();
            match timeout(within, self.next_token()).await {
                Ok(result) => return result,
                Err(_) if self.quota.conflicts.load(Ordering::Relaxed) == conflicts => break,
                Err(_) => {}
            }
        }
        Err(Denied::Unknown)
    }

    async fn next_token(&self) -> Result<(), Denied> {
        loop {
            let settled = self.quota.settled.notified();
            tokio::pin!(settled);
            // Enabled before the checks, so that no notification between them and the wait is lost.
            settled.as_mut().enable();
            // Read each time, because midnight may pass meanwhile.
            let today = self.calendar.open_day();
            if self.take(today) {
                return Ok(());
            }
            if self.quota.is_exhausted(today) {
                return Err(Denied::Quota);
            }
            // The flag may lag behind a return to the plan.
            if self.is_gone.load(Ordering::Acquire) && !self.is_member() {
                return Err(Denied::Gone);
            }
            self.want_tokens(&self.quota.is_starved);
            settled.await;
        }
    }
}

impl KeyAccess {
    /// The ID of the key that the caller presented.
    pub fn id(&self) -> &str {
        self.linked.as_ref().map_or(&self.plan_key.quota.key, |key| &key.id).as_str()
    }

    /// Notes a request, if the key's owner can see its last use.
    pub(crate) fn note_use(&self) {
        if let Some(tracker) = &self.tracker {
            tracker.note(self.id(), self.plan_key.calendar.seconds());
        }
    }

    /// The key's value, as the caller sent it.
    pub fn value(&self) -> &str {
        &self.value
    }

    /// The plan's id.
    pub fn plan(&self) -> UsagePlanId {
        self.plan_key.quota.limits.load().plan.id.clone()
    }

    /// Whether neither the key nor the plan has changed since the look-up, and the key has not expired.
    pub fn is_current(&self) -> bool {
        let state = self.state.load(Ordering::Acquire);
        state == CURRENT || state == EXPIRING && !self.has_expired()
    }

    #[cold]
    fn has_expired(&self) -> bool {
        let now = self.plan_key.calendar.seconds();
        self.linked.as_ref().is_some_and(|key| key.link.has_expired(now))
    }

    pub(crate) fn revoke(&self) {
        self.state.store(REVOKED, Ordering::Release);
    }

    /// Whether responses report the key's limits to the caller.
    pub(crate) fn reports_limits(&self) -> bool {
        self.reports_limits
    }

    /// Whether this node has found the quota exhausted today.
    pub(crate) fn is_exhausted(&self) -> bool {
        self.plan_key.quota.is_exhausted(self.plan_key.calendar.open_day())
    }

    /// The state of the quota, if the plan has one. Tokens that other nodes hold count as used.
    pub(crate) fn quota_allowance(&self) -> Option<Allowance> {
        let PlanKey { quota: local, calendar, catalog, .. } = &*self.plan_key;
        let limits = local.limits.load();
        let (plan, quota) = (&limits.plan.id, limits.plan.quota?);
        let day = match calendar.open_day() {
            0 => calendar.today(),
            open => open,
        };
        let account = Account { plan, key: &local.key, quota, day, node: catalog.cluster().id() };
        let ceiling = local.balance.cached(&account).or_else(|| {
            catalog.read(|documents| local.balance.read(documents, &account, local.tokens.spent()))
        })?;
        let unrecorded: u64 = local.unrecorded.counts().iter().map(|(_, count)| count).sum();
        let remaining = ceiling.saturating_sub(local.tokens.spent() + unrecorded);
        Allowance::of_quota(quota, remaining, day, Duration::from_nanos(calendar.now()).as_secs())
    }

    /// The state of the rate limit for a method, estimated from this node's latest draw.
    pub(crate) fn rate_allowance(&self, resource: &str, verb: Verb) -> Option<Allowance> {
        self.rates.allowance(resource, verb)
    }

    /// Takes a token of the rate limit that applies to a method.
    pub async fn pass(&self, resource: &str, verb: Verb) -> Result<(), Exceeded> {
        self.rates.pass(&self.plan_key.limiter, resource, verb).await
    }

    /// Counts a request against the quota, if the plan has one. Waits for a moment where this node
    /// has no tokens and the quota may have some.
    pub async fn spend(&self) -> Result<(), Denied> {
        let limits = self.plan_key.quota.limits.load();
        let result = self.plan_key.spend(&limits).await;
        match &result {
            Ok(()) => limits.metrics.allowed(),
            Err(Denied::Quota) => limits.metrics.refused(),
            Err(Denied::Gone) => {}
            Err(Denied::Unknown) => limits.metrics.undecided(),
        }
        result
    }
}
