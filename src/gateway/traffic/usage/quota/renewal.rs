//! Takes leases: what is read from the catalog, what is decided, and the commit.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use time::Date;
use tokio::time::Instant;

use super::balance::Proposal;
use super::lease_size::LeaseSizing;
use super::ledger::{Ledger, MAX_ATTEMPTS, MAX_SPLIT, WHOLE_ATTEMPTS, log_unavailable};
use super::local_quota::LocalQuota;
use super::unsettled::Unsettled;
use crate::usage::days::day::{Day, date};
use crate::usage::lease_store::LeaseStore;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_model::rest::usage::{Crossed, Record, Window, month};
use turnpike_model::rest::{Usage, UsagePlan};

/// Time for which a node that is cut off tries to find out whether its lease was committed.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(60);

/// A key that wants tokens.
pub(crate) struct LeaseRequest {
    pub(crate) quota: Unsettled,
    /// Tokens that are spent in a second, where that is known.
    pub(crate) demand: Option<f64>,
}

/// The result of a lease request.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Renewed {
    /// The key has tokens, or needs none.
    Filled,
    /// By what is recorded, the quota is used up.
    Exhausted,
}

/// The leases to take in one commit.
struct Decision {
    edit: Edit,
    /// By request. None where the plan has no quota any more.
    leases: Vec<Option<Lease>>,
}

/// A lease, as decided on the documents of one commit.
#[derive(Clone, Copy, Default)]
struct Lease {
    /// Zero where nothing is left, or the node has enough.
    tokens: u64,
    /// Level at which the next lease should be asked for.
    low: u64,
    /// The threshold of the quota's use that this lease reaches first in the period, in percent.
    threshold: Option<u64>,
    /// Upper bound of the tokens that were lost when this node's process before crashed.
    lost: u64,
}

impl<S: LeaseStore> Ledger<'_, S> {
    /// Takes leases for all of these keys in one commit, or in one for each where that conflicts
    /// with another node's. Returns nothing where leases can't be decided on: the plan was deleted,
    /// or another day is open.
    pub(crate) async fn renew(
        &self,
        requests: &[LeaseRequest],
        day: Day,
    ) -> Result<Vec<Renewed>, turnpike_catalog::Error> {
        for attempt in 1..=WHOLE_ATTEMPTS {
            self.prepare(attempt).await?;
            match self.lease(requests, day).await {
                Err(turnpike_catalog::Error::Conflict { .. }) => {}
                result => return result,
            }
            requests.iter().for_each(|it| _ = it.quota.conflicts.fetch_add(1, Ordering::Relaxed));
        }
        let each = stream::iter(requests).map(|request| self.lease_one(request, day));
        // No commit is dropped after another one's error: its tokens would be lost.
        let all: Vec<_> = each.buffered(MAX_SPLIT).collect().await;
        all.into_iter().map(|one| Ok(one?.pop().unwrap_or(Renewed::Filled))).collect()
    }

    async fn lease_one(
        &self,
        request: &LeaseRequest,
        day: Day,
    ) -> Result<Vec<Renewed>, turnpike_catalog::Error> {
        for attempt in 1.. {
            self.prepare(attempt).await?;
            match self.lease(std::slice::from_ref(request), day).await {
                Err(turnpike_catalog::Error::Conflict { .. }) if attempt < MAX_ATTEMPTS => {
                    request.quota.conflicts.fetch_add(1, Ordering::Relaxed);
                }
                result => return result,
            }
        }
        Ok(Vec::new())
    }

    async fn lease(
        &self,
        requests: &[LeaseRequest],
        day: Day,
    ) -> Result<Vec<Renewed>, turnpike_catalog::Error> {
        let Some(today) = date(day) else { return Ok(Vec::new()) };
        let number = self.store.unique_number();
        // Read before the plan is, so that a plan that changes meanwhile makes the leases stale.
        let generations: Vec<u64> =
            requests.iter().map(|request| request.quota.generation()).collect();
        let decided = self.decide(requests, (today, day), number).inspect_err(log_unavailable)?;
        let Some(Decision { edit, leases }) = decided else { return Ok(Vec::new()) };
        let taken = leases.iter().position(|lease| lease.is_some_and(|lease| lease.tokens > 0));
        if let Some(first) = taken.and_then(|first| requests.get(first)) {
            match self.store.commit(edit).await {
                Err(turnpike_catalog::Error::Unknown(_))
                    if self.was_taken(&first.quota, today, number).await => {}
                result => {
                    result?;
                }
            }
        }
        let quotas = requests.iter().map(|request| &request.quota);
        let renewed = quotas.zip(leases).zip(generations).map(|((quota, lease), generation)| {
            lease.map_or(Renewed::Filled, |lease| self.fill(quota, day, lease, generation))
        });
        Ok(renewed.collect())
    }

    /// Hands a lease that was committed to the requests of its key.
    fn fill(&self, quota: &LocalQuota, day: Day, lease: Lease, generation: u64) -> Renewed {
        let limits = quota.limits.load();
        if lease.tokens > 0 {
            quota.fill(day, lease.tokens, lease.low, generation);
            quota.has_leased.store(true, Ordering::Release);
            limits.metrics.leased();
            limits.metrics.stranded(lease.lost);
        }
        if let Some(percent) = lease.threshold {
            tracing::warn!(
                plan = %self.plan,
                key = %quota.key,
                percent,
                "an API key has reached a quota usage threshold"
            );
            limits.metrics.crossed(percent);
        }
        let has_any = quota.tokens.unspent().1 > 0 || lease.tokens > 0;
        if has_any { Renewed::Filled } else { Renewed::Exhausted }
    }

    /// Decides on all leases, as of one commit. None where the plan was deleted or another day is
    /// open.
    fn decide(
        &self,
        requests: &[LeaseRequest],
        (today, day): (Date, Day),
        number: u64,
    ) -> Result<Option<Decision>, turnpike_catalog::Error> {
        self.store.read(|documents| {
            let Some(plan) = documents.get(&keys::usage_plan(self.plan))? else { return Ok(None) };
            // The edit relies on the open day, so that no lease is taken of a day that has ended
            // when the edit is applied.
            let open = documents.get(&keys::open_day())?.filter(|open| open.value.day == day);
            let Some(open) = open else { return Ok(None) };
            let mut edit = Edit::new()
                .rely_on(&keys::open_day(), &open)
                .rely_on(&keys::usage_plan(self.plan), &plan);
            let mut leases = Vec::with_capacity(requests.len());
            for request in requests {
                let one = self.decide_one(documents, &plan, request, (today, day), number)?;
                leases.push(one.map(|(own, lease)| {
                    edit = std::mem::take(&mut edit).and(own);
                    lease
                }));
            }
            Ok(Some(Decision { edit, leases }))
        })
    }

    /// Decides on one lease. None if the plan has no quota any more, or the key has left it.
    fn decide_one(
        &self,
        documents: &Documents<'_>,
        plan: &Stored<UsagePlan>,
        LeaseRequest { quota: local, demand }: &LeaseRequest,
        (today, day): (Date, Day),
        number: u64,
    ) -> Result<Option<(Edit, Lease)>, turnpike_catalog::Error> {
        let Some(quota) = plan.value.quota else { return Ok(None) };
        let window = quota.period.window(today);
        // The usage of a key that has left is final, so that another plan can take it over.
        let membership = keys::usage_plan_key(self.plan, &local.key);
        if !documents.exists(&membership) {
            return Ok(None);
        }
        let mut edit = Edit::new().require(&membership);
        let mut months = Vec::new();
        let mut current: Option<Stored<Usage>> = None;
        for first in (Window { last: today, ..window }).months() {
            let key = keys::usage(self.plan, &local.key, first);
            let Some(stored) = documents.get(&key)? else { continue };
            months.push((first, stored.value.clone()));
            if first == month(today) {
                current = Some(stored);
            } else {
                edit = edit.rely_on(&key, &stored);
            }
        }
        let reported: Vec<Crossed> = months.iter().filter_map(|(_, usage)| usage.crossed).collect();
        let (held_day, held) = local.tokens.unspent();
        let sizing = LeaseSizing {
            limit: quota.allowance(window),
            remaining: quota.remaining(&Record::new(months), today),
            held: if held_day == day { held } else { 0 },
            demand: *demand,
            nodes: self.store.nodes(),
        };
        let tokens = sizing.tokens_for(local.waiting.load(Ordering::Relaxed) as u64);
        if tokens == 0 {
            return Ok(Some((edit, Lease::default())));
        }
        let crossed = newly_crossed(&sizing, tokens, window, &reported);
        let mut usage = current.as_ref().map(|found| found.value.clone()).unwrap_or_default();
        usage.days.entry(today.day()).or_default().used += tokens;
        usage.crossed = crossed.or(usage.crossed);
        usage.forget_former_nodes(|node| self.store.is_member(node));
        let applied = usage.leased.insert(self.store.node(), number);
        local.balance.lease(day, local.tokens.spent(), Proposal { number, tokens, applied });
        let before = usage.held.insert(self.store.node(), sizing.held + tokens).unwrap_or_default();
        let lost = if local.has_leased.load(Ordering::Acquire) { 0 } else { before };
        let key = keys::usage(self.plan, &local.key, today);
        let edit = match &current {
            Some(found) => edit.update(&key, found, &usage),
            None => self.discard_old(documents, edit.create(&key, &usage), &local.key, today),
        };
        let threshold = crossed.map(|crossed| crossed.percent);
        Ok(Some((edit, Lease { tokens, low: sizing.low(tokens), threshold, lost })))
    }

    /// Whether a lease was committed whose commit was not answered.
    async fn was_taken(&self, quota: &LocalQuota, today: Date, number: u64) -> bool {
        let deadline = Instant::now() + RESOLVE_TIMEOUT;
        for attempt in (2..MAX_ATTEMPTS).chain(std::iter::repeat(MAX_ATTEMPTS)) {
            if self.prepare(attempt).await.is_ok() {
                let key = keys::usage(self.plan, &quota.key, today);
                let found: Result<Option<Stored<Usage>>, _> =
                    self.store.read(|documents| documents.get(&key));
                return found.is_ok_and(|found| {
                    found.is_some_and(|found| {
                        found.value.leased.get(&self.store.node()) == Some(&number)
                    })
                });
            }
            if Instant::now() > deadline {
                break;
            }
        }
        tracing::warn!(
            plan = %self.plan,
            key = %quota.key,
            "could not determine whether a quota lease was committed; its tokens may be lost"
        );
        false
    }
}

/// The threshold that a lease reaches, unless that was reported in this period already.
fn newly_crossed(
    sizing: &LeaseSizing,
    lease: u64,
    window: Window,
    reported: &[Crossed],
) -> Option<Crossed> {
    let percent = sizing.threshold(lease)?;
    let crossed = Crossed { first: window.first.to_julian_day(), limit: sizing.limit, percent };
    let is_reported = reported.iter().any(|known| {
        known.first == crossed.first && known.limit == crossed.limit && known.percent >= percent
    });
    (!is_reported).then_some(crossed)
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};
    use std::sync::Arc;

    use super::*;
    use crate::usage::days::calendar::Reading;
    use crate::usage::days::clocks::ClockReplies;
    use crate::usage::limits::{Limits, trial_plan};
    use crate::usage::quota::leases::{Leases, revoke_tokens};
    use crate::usage::quota::usage_changes::Batch;
    use turnpike_catalog::TestCatalog;
    use turnpike_model::id::{ApiKeyId, UsagePlanId};
    use turnpike_model::rest::usage::OpenDay;
    use turnpike_model::rest::{Quota, QuotaPeriod, UsagePlanKey};

    const TODAY: Day = 20_782;

    /// A store in which the plan changes as soon as a lease is committed.
    struct ChangingPlan {
        catalog: RefCell<TestCatalog>,
        quota: Arc<LocalQuota>,
        number: Cell<u64>,
        is_changing: Cell<bool>,
    }

    impl LeaseStore for ChangingPlan {
        fn node(&self) -> u64 {
            1
        }

        fn nodes(&self) -> u64 {
            1
        }

        fn unique_number(&self) -> u64 {
            self.number.replace(self.number.get() + 1)
        }

        fn read<T>(&self, look: impl FnOnce(&Documents<'_>) -> T) -> T {
            self.catalog.borrow().read(look)
        }

        async fn fresh(&self) -> Result<(), turnpike_catalog::Error> {
            Ok(())
        }

        async fn commit(&self, edit: Edit) -> Result<u64, turnpike_catalog::Error> {
            let committed = self.catalog.borrow_mut().apply(&edit.propose()?)?;
            if self.is_changing.take() {
                let returned = revoke_tokens(&self.quota);
                assert!(returned.is_none(), "there are no tokens to give back yet");
            }
            Ok(committed)
        }

        async fn recall(&self, _: &UsagePlanId, _: &[&ApiKeyId]) -> bool {
            false
        }

        async fn ask_clocks(&self, _: Reading) -> ClockReplies {
            ClockReplies { answers: Vec::new(), members: 1, is_learner: false }
        }
    }

    #[tokio::test]
    async fn nobody_spends_a_lease_of_a_plan_that_has_changed_meanwhile() {
        let quota = Quota { limit: 100, offset: 0, period: QuotaPeriod::Day, since: 0 };
        let plan = trial_plan(quota);
        let limits = Arc::new(Limits::new(plan.clone()));
        let local = Arc::new(LocalQuota::new(ApiKeyId::new("key"), limits));
        let store = ChangingPlan {
            catalog: RefCell::default(),
            quota: Arc::clone(&local),
            number: Cell::new(1),
            is_changing: Cell::new(false),
        };
        let member = UsagePlanKey { key: local.key.clone() };
        let created = Edit::new()
            .create(&keys::usage_plan(&plan.id), &plan)
            .create(&keys::usage_plan_key(&plan.id, &local.key), &member);
        store
            .commit(created.create(&keys::open_day(), &OpenDay { day: TODAY }))
            .await
            .expect("a plan");
        let used = || {
            let key = keys::usage(&plan.id, &local.key, date(TODAY).expect("a day"));
            let found: Option<Stored<Usage>> =
                store.read(|documents| documents.get(&key)).expect("usage");
            found.map(|found| found.value.days.values().map(|day| day.used).sum::<u64>())
        };
        let ledger = Ledger { store: &store, plan: &plan.id };
        let request = [LeaseRequest { quota: Unsettled::new(&local), demand: None }];
        store.is_changing.set(true);
        assert_eq!(ledger.renew(&request, TODAY).await.expect("leases"), [Renewed::Filled]);
        assert!(used().is_some_and(|used| used > 0), "a lease was committed");
        assert_eq!(local.tokens.unspent().1, 0, "nobody can spend it");
        // The next review gives it back.
        let mut leases = Leases::default();
        leases.add(Arc::clone(&local));
        let mut batch = Batch::new(store.unique_number(), leases.review(TODAY));
        assert!(ledger.record(&mut batch).await);
        assert_eq!(used(), Some(0));
        // Of the changed plan there are new leases.
        assert_eq!(ledger.renew(&request, TODAY).await.expect("leases"), [Renewed::Filled]);
        assert_eq!(Some(local.tokens.unspent().1), used());
        assert!(local.tokens.unspent().1 > 0);
    }
}
