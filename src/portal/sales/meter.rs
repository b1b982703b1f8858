//! Measures the requests that account keys have made, and carries them over when plans change.

use futures_util::future::join_all;
use time::Date;

use crate::account::Account;
use crate::error::Result;
use crate::sales::{Change, Sales};
use turnpike_catalog::{Edit, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::usage::{Record, Window, date};
use turnpike_model::rest::{Quota, UsagePlan};

/// A customer's usage in the other plans that share a stage with a plan.
pub(crate) struct FormerUsage(Vec<(UsagePlanId, Record)>);

impl FormerUsage {
    fn requests(&self, plan: &UsagePlanId, period: Window) -> u64 {
        self.0.iter().filter(|(id, _)| id == plan).map(|(_, it)| requests(it, period)).sum()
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
    /// `carried` is the first day of a period and the requests that were deducted from it.
    pub(crate) fn new(quota: &Quota, record: &Record, period: Window, carried: (i32, u64)) -> Self {
        let carried = if carried.0 == period.first.to_julian_day() { carried.1 } else { 0 };
        let granted: i128 = period.days().map(|day| i128::from(record.day(day).granted)).sum();
        let limit = i128::from(quota.allowance(period)) + granted + i128::from(carried);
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

    /// Reads the usage as the catalog has it, which counts leased tokens as used.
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
        let mut records = Vec::new();
        let measurements = others.iter().map(|it| self.catalog.measure_usage(it, key, period));
        for (other, measured) in others.iter().zip(join_all(measurements).await) {
            records.extend(measured?.records.into_iter().map(|it| (other.id.clone(), it)));
        }
        Ok(FormerUsage(records))
    }

    /// Deducts the requests that the customer made in other plans from this plan's current period.
    /// Otherwise, a customer could collect the quotas of all plans for a stage by switching.
    ///
    /// Nodes may spend their leases of those plans until they have applied the commit, so all leased
    /// tokens are deducted too. [`Sales::correct_carried`] then returns what was not spent.
    pub(crate) fn carry_over(
        &self,
        account: &mut Account,
        plan: &UsagePlan,
        former: &FormerUsage,
    ) -> Result<Edit> {
        let Some(quota) = plan.quota else { return Ok(Edit::new()) };
        let (today, key) = (self.today()?, account.record.account_key.clone());
        let (period, mut edit, mut total) = (quota.period.window(today), Edit::new(), 0);
        for other in self.alternatives(account, plan)? {
            // Read first, so that a lease in between is a conflict.
            let months = keys::usage_of(&other.id, &key);
            edit = self.catalog.read(|documents| edit.unchanged(documents, &months));
            let recorded = requests(&self.recorded(&other, &key, period)?, period);
            total += recorded.max(former.requests(&other.id, period));
        }
        // A former plan may have been deleted with its usage.
        let (first, known) = account.record.plans.get(&plan.id).map_or((0, 0), |it| it.carried);
        let total = if first == period.first.to_julian_day() { total.max(known) } else { total };
        Ok(edit.and(self.set_carried(account, plan, period, total)?))
    }

    /// Replaces the estimate of [`Sales::carry_over`] once the former plans' usage is final.
    pub(crate) async fn correct_carried(
        &self,
        portal: &str,
        customer: &str,
        id: &UsagePlanId,
    ) -> Result<()> {
        let before = self.account(portal, customer)?;
        let former = self.former_usage(&before, id).await?;
        let revision = |account: &Account| account.found.as_ref().map(|found| found.revision);
        if former.0.is_empty() || !self.is_member(&before, id) {
            return Ok(());
        }
        self.change(|| {
            let (mut account, plan) = (self.account(portal, customer)?, self.plan(id)?.value);
            // After another change, the measurement may be outdated. The next switch corrects it.
            let quota = plan.quota.filter(|_| revision(&account) == revision(&before));
            let Some(quota) = quota else { return Ok(Change::new(Edit::new(), ())) };
            let period = quota.period.window(self.today()?);
            let total = former.0.iter().map(|(_, record)| requests(record, period)).sum();
            let edit = self.set_carried(&mut account, &plan, period, total)?;
            let is_empty = edit.keys().next().is_none();
            Ok(Change::new(if is_empty { edit } else { account.save(edit) }, ()))
        })
        .await
    }

    /// The current and former plans of a customer that share a stage with a plan.
    fn alternatives(&self, account: &Account, plan: &UsagePlan) -> Result<Vec<UsagePlan>> {
        let mut others = self.known_plans(account)?;
        others.retain(|other| other.id != plan.id && plan.shared_stage(other).is_some());
        Ok(others)
    }

    fn set_carried(
        &self,
        account: &mut Account,
        plan: &UsagePlan,
        period: Window,
        total: u64,
    ) -> Result<Edit> {
        let (today, first) = (self.today()?, period.first.to_julian_day());
        let carried = &mut account.record.plans.entry(plan.id.clone()).or_default().carried;
        let before = if carried.0 == first { carried.1 } else { 0 };
        if total == before {
            return Ok(Edit::new());
        }
        *carried = (first, total);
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
            let standing = Standing::new(&quota, &record, quota.period.window(today), carried);
            assert_eq!((standing.used, standing.limit), (used, limit));
            assert_eq!(limit.saturating_sub(used), quota.remaining(&record, today));
        }
    }
}
