//! Measures the requests that account keys have made, and carries them over when plans change.

use std::time::Duration;

use futures_util::future::try_join_all;
use time::Date;

use crate::account::Account;
use crate::error::Result;
use crate::records::PlanHistory;
use crate::sales::{Change, Sales};
use turnpike_catalog::usage::Gaps;
use turnpike_catalog::{Edit, MeasuredUsage, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::usage::{Record, Window, date};
use turnpike_model::rest::{Quota, UsagePlan};

/// Time for which a correction waits until all nodes have applied the change of plans.
const SWITCH_TIMEOUT: Duration = Duration::from_secs(1);

/// A customer's usage in the other plans that share a stage with a plan.
pub(crate) struct FormerUsage(Vec<(UsagePlan, MeasuredUsage)>);

impl FormerUsage {
    fn requests(&self, period: Window) -> u64 {
        self.0.iter().flat_map(|(_, it)| &it.records).map(|it| requests(it, period)).sum()
    }
}

impl PlanHistory {
    /// The requests that were carried into a period, and the further amount that is reserved.
    pub(crate) fn carried_into(&self, period: Window) -> (u64, u64) {
        let all = if self.carried.0 == period.first.to_julian_day() { self.carried.1 } else { 0 };
        let reserved = self.reserved.unwrap_or(0).min(all);
        (all - reserved, reserved)
    }
}

/// The state of a quota in one period.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Standing {
    /// The requests that count against the quota, including those that were carried over.
    pub(crate) used: u64,
    pub(crate) carried: u64,
    /// The allowance, including grants.
    pub(crate) limit: u64,
}

impl Standing {
    pub(crate) fn new(
        quota: &Quota,
        record: &Record,
        period: Window,
        history: &PlanHistory,
    ) -> Self {
        let (carried, reserved) = history.carried_into(period);
        let granted: i128 = period.days().map(|day| i128::from(record.day(day).granted)).sum();
        let limit = i128::from(quota.allowance(period)) + granted + i128::from(carried + reserved);
        let limit = u64::try_from(limit.max(0)).unwrap_or(u64::MAX);
        Self { used: requests(record, period) + carried, carried, limit }
    }
}

/// The number of requests on these days.
pub(crate) fn requests(record: &Record, days: Window) -> u64 {
    days.days().map(|day| record.day(day).used).sum()
}

/// The end of a period, in seconds since 1970.
pub(crate) fn end(period: Window) -> i64 {
    period.last.midnight().assume_utc().unix_timestamp() + 86_400
}

impl Sales {
    /// The current quota day.
    pub(crate) fn today(&self) -> Result<Date> {
        Ok(date(self.catalog.quota_time(self.clock.seconds())?))
    }

    /// Reads the usage that nodes have reported.
    pub(crate) fn recorded(
        &self,
        plan: &UsagePlan,
        key: &ApiKeyId,
        days: Window,
    ) -> Result<Record> {
        Ok(self.catalog.read(|documents| documents.usage(plan, key, days))?)
    }

    pub(crate) async fn former_usage(
        &self,
        account: &Account,
        id: &UsagePlanId,
    ) -> Result<FormerUsage> {
        let plan = self.plan(id)?.value;
        let Some(quota) = plan.quota else { return Ok(FormerUsage(Vec::new())) };
        let period = quota.period.window(self.today()?);
        let others = self.alternatives(account, &plan)?;
        let key = std::slice::from_ref(&account.record.account_key);
        let measurements = others.iter().map(|it| self.catalog.measure_usage(it, key, period));
        let measured = try_join_all(measurements).await?;
        Ok(FormerUsage(others.into_iter().zip(measured).collect()))
    }

    /// Deducts the requests that the customer made in other plans from this plan's current period.
    /// Otherwise, a customer could collect the quotas of all plans for a stage by switching.
    ///
    /// Nodes may use their claims in those plans until they have applied the commit, so a reserve is
    /// deducted too. [`Sales::correct_carried`] then returns what was not used.
    pub(crate) fn carry_over(
        &self,
        account: &mut Account,
        plan: &UsagePlan,
        former: &FormerUsage,
    ) -> Result<Edit> {
        let Some(quota) = plan.quota else { return Ok(Edit::new()) };
        let (today, key) = (self.today()?, account.record.account_key.clone());
        let (period, mut edit) = (quota.period.window(today), Edit::new());
        let (mut recorded, mut claims) = (0, Vec::new());
        for other in self.alternatives(account, plan)? {
            // Read first, so that a report or a lease in between is a conflict.
            let months = keys::usage_of(&other.id, &key);
            edit = self.catalog.read(|documents| edit.unchanged(documents, &months));
            recorded += requests(&self.recorded(&other, &key, period)?, period);
            let it = self.catalog.position(&self.catalog.terms(&other, &Gaps::default())?, &key)?;
            claims
                .push((it.remaining.saturating_sub(it.free.try_into().unwrap_or(0)), it.remaining));
        }
        // A former plan may have been deleted with its usage.
        let known = account.record.plans.get(&plan.id).map_or(0, |it| it.carried_into(period).0);
        let carried = former.requests(period).max(known);
        let amounts = (carried, recorded.saturating_sub(carried));
        Ok(edit.and(self.set_carried(account, plan, &quota, amounts, &claims)?))
    }

    /// Replaces the estimate of [`Sales::carry_over`] once the former plans' usage is final.
    pub(crate) async fn correct_carried(
        &self,
        portal: &str,
        customer: &str,
        id: &UsagePlanId,
    ) -> Result<()> {
        let before = self.account(portal, customer)?;
        if !self.awaits_correction(&before, id) {
            return Ok(());
        }
        let settled =
            self.catalog.settled(self.catalog.read(|all| all.index()), SWITCH_TIMEOUT).await;
        let (former, mut claims) = (self.former_usage(&before, id).await?, Vec::new());
        for (other, MeasuredUsage { gaps, .. }) in &former.0 {
            let silent =
                gaps.silent.iter().chain(&gaps.late).chain(&settled.lagging).copied().collect();
            let open = Gaps { silent, ..Gaps::default() };
            if !open.silent.is_empty() || gaps.is_stale {
                let terms = self.catalog.terms(other, &open)?;
                let position = self.catalog.position(&terms, &before.record.account_key)?;
                claims.push((position.withheld, position.remaining));
            }
        }
        let revision = |account: &Account| account.found.as_ref().map(|found| found.revision);
        self.change(|| {
            let (mut account, plan) = (self.account(portal, customer)?, self.plan(id)?.value);
            // After another change, the measurement may be outdated. The leader tries again.
            let quota = plan.quota.filter(|_| revision(&account) == revision(&before));
            let Some(quota) = quota else { return Ok(Change::new(Edit::new(), ())) };
            let period = quota.period.window(self.today()?);
            let history = account.record.plans.get(id).cloned().unwrap_or_default();
            let carried = if former.0.is_empty() {
                history.carried_into(period).0
            } else {
                former.requests(period)
            };
            let edit = self.set_carried(&mut account, &plan, &quota, (carried, 0), &claims)?;
            let is_same = edit.keys().next().is_none()
                && account.record.plans[id].reserved == history.reserved;
            Ok(Change::new(if is_same { edit } else { account.save(edit) }, ()))
        })
        .await
    }

    /// Whether the usage that an active subscription has carried over is still an estimate.
    pub(crate) fn awaits_correction(&self, account: &Account, id: &UsagePlanId) -> bool {
        account.record.plans.get(id).is_some_and(|it| it.reserved.is_some())
            && self.is_member(account, id)
    }

    /// The current and former plans of a customer that share a stage with a plan. Requests and units
    /// cannot be converted, so only plans that count the same quantity are included.
    fn alternatives(&self, account: &Account, plan: &UsagePlan) -> Result<Vec<UsagePlan>> {
        let mut others = self.known_plans(account)?;
        others.retain(|other| other.id != plan.id && plan.shared_stage(other).is_some());
        others.retain(|other| other.measure() == plan.measure());
        Ok(others)
    }

    /// Deducts the `carried` requests, and reserves those that are `unconfirmed`. `claims` has the
    /// claimed and the remaining amount of each former plan whose usage is not final.
    fn set_carried(
        &self,
        account: &mut Account,
        plan: &UsagePlan,
        quota: &Quota,
        (carried, unconfirmed): (u64, u64),
        claims: &[(u64, u64)],
    ) -> Result<Edit> {
        let today = self.today()?;
        let period = quota.period.window(today);
        let record = self.recorded(plan, &account.record.account_key, period)?;
        let history = account.record.plans.entry(plan.id.clone()).or_default();
        let limit = Standing::new(quota, &record, period, history).limit;
        let left = limit.saturating_sub(requests(&record, period) + carried + unconfirmed);
        // A former plan with more quota left covers its claims from that surplus. Otherwise, the
        // allowances of a large plan would block a small one.
        let uncovered =
            claims.iter().map(|(claimed, rest)| claimed.saturating_sub(rest.saturating_sub(left)));
        let reserved = unconfirmed + uncovered.fold(0, u64::saturating_add).min(left);
        let known = history.carried_into(period);
        let (before, total) = (known.0 + known.1, carried + reserved);
        history.reserved = (!claims.is_empty()).then_some(reserved);
        if total == before {
            return Ok(Edit::new());
        }
        history.carried = (period.first.to_julian_day(), total);
        let key = keys::usage(&plan.id, &account.record.account_key, today);
        let found = self.catalog.get(&key)?;
        let mut usage = found.as_ref().map(|found| found.value.clone()).unwrap_or_default();
        let granted = &mut usage.days.entry(today.day()).or_default().granted;
        *granted = granted.saturating_add_unsigned(before).saturating_sub_unsigned(total);
        Ok(Edit::new().upsert(&key, found.as_ref(), &usage))
    }
}

#[cfg(test)]
mod tests {
    use time::macros::date;

    use super::*;
    use turnpike_model::rest::usage::Day;
    use turnpike_model::rest::{QuotaPeriod, Usage};

    #[test]
    fn carried_requests_count_as_used_in_their_period_only() {
        let quota = Quota { limit: 100, offset: 0, period: QuotaPeriod::Month, since: 0 };
        let (first, today) = (date!(2026 - 11 - 01), date!(2026 - 11 - 10));
        for (granted, carried, (used, limit)) in [
            (0, (0, 0), (7, 100)),
            (-30, (first.to_julian_day(), 30), (37, 100)),
            (-130, (first.to_julian_day(), 130), (137, 100)),
            (20, (first.to_julian_day() - 31, 30), (7, 120)),
        ] {
            let usage = Usage { days: [(9, Day { used: 7, granted })].into(), ..Usage::default() };
            let record = Record::new([(first, usage)]);
            let history = PlanHistory { carried, ..PlanHistory::default() };
            let standing = Standing::new(&quota, &record, quota.period.window(today), &history);
            assert_eq!((standing.used, standing.limit), (used, limit));
            assert_eq!(limit.saturating_sub(used), quota.remaining(&record, today));
        }
    }
}
