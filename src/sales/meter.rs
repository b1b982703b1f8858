//! Measures the requests that account keys have made, and carries them over when plans change.

use futures_util::future::join_all;
use time::Date;

use crate::account::Account;
use crate::error::Result;
use crate::sales::Sales;
use turnpike_catalog::{Edit, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::usage::{Record, Window, date};
use turnpike_model::rest::{Quota, UsagePlan};

/// A customer's usage in the other plans that share a stage with a plan.
pub(crate) struct FormerUsage(Vec<Record>);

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
        let mut others = self.known_plans(account)?;
        others.retain(|other| other.id != plan.id && plan.shared_stage(other).is_some());
        let key = std::slice::from_ref(&account.record.account_key);
        let mut records = Vec::new();
        let measurements = others.iter().map(|it| self.catalog.measure_usage(it, key, period));
        for measured in join_all(measurements).await {
            records.extend(measured?.records);
        }
        Ok(FormerUsage(records))
    }

    /// Deducts the requests that the customer made in other plans from this plan's current period.
    /// Otherwise, a customer could collect the quotas of all plans for a stage by switching.
    pub(crate) fn carry_over(
        &self,
        account: &mut Account,
        plan: &UsagePlan,
        former: &FormerUsage,
    ) -> Result<Edit> {
        let Some(quota) = plan.quota else { return Ok(Edit::new()) };
        let today = self.today()?;
        let period = quota.period.window(today);
        let total: u64 = former.0.iter().map(|record| requests(record, period)).sum();
        let carried = &mut account.record.plans.entry(plan.id.clone()).or_default().carried;
        let first = period.first.to_julian_day();
        let missing = total.saturating_sub(if carried.0 == first { carried.1 } else { 0 });
        if missing == 0 {
            return Ok(Edit::new());
        }
        *carried = (first, total);
        let key = keys::usage(&plan.id, &account.record.account_key, today);
        let found = self.get(&key)?;
        let mut usage = found.as_ref().map(|found| found.value.clone()).unwrap_or_default();
        let granted = &mut usage.days.entry(today.day()).or_default().granted;
        *granted = granted.saturating_sub_unsigned(missing);
        Ok(match &found {
            Some(found) => Edit::new().update(&key, found, &usage),
            None => Edit::new().create(&key, &usage),
        })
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
