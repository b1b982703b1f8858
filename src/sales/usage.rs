//! The usage of one subscription, and the export of all customers' usage for billing.

use std::collections::BTreeMap;

use futures_util::future::{LocalBoxFuture, try_join_all};

use crate::error::{Error, Result};
use crate::meter::{Standing, end, requests};
use crate::sales::Sales;
use crate::types::{Page, Usage, UsageRow};
use turnpike_model::id::UsagePlanId;
use turnpike_model::rest::QuotaPeriod;
use turnpike_model::rest::usage::Window;

/// Number of days in the series of a subscription. It covers the longest quota period.
const SERIES_DAYS: i64 = 31;
/// Maximum number of days in an export, as in GetUsage.
const MAX_EXPORT_DAYS: i64 = 90;

impl Sales {
    /// Returns a customer's usage of a plan. If a node does not respond, its leases count as used.
    pub fn usage<'a>(
        &'a self,
        portal: &'a str,
        customer: &'a str,
        plan: &'a UsagePlanId,
    ) -> LocalBoxFuture<'a, Result<Usage>> {
        Box::pin(async move {
            let (account, plan) = (self.account(portal, customer)?.record, self.plan(plan)?.value);
            let last = self.today()?;
            let series = Window { first: last - time::Duration::days(SERIES_DAYS - 1), last };
            let mut measured =
                self.catalog.measure_usage(&plan, &[account.account_key], series).await?;
            let record = measured.records.pop().unwrap_or_default();
            let days = series.days().map(|day| (day, record.day(day).used)).collect();
            let Some(quota) = plan.quota else {
                let used = requests(&record, QuotaPeriod::Month.window(last));
                return Ok(Usage {
                    used,
                    carried: 0,
                    limit: None,
                    remaining: None,
                    resets: None,
                    days,
                });
            };
            let period = quota.period.window(last);
            let carried = account.plans.get(&plan.id).map(|it| it.carried).unwrap_or_default();
            let Standing { used, carried, limit } = Standing::new(&quota, &record, period, carried);
            let (remaining, resets) = (Some(limit.saturating_sub(used)), Some(end(period)));
            Ok(Usage { used, carried, limit: Some(limit), remaining, resets, days })
        })
    }

    /// Exports the usage of one page of customers: a row for each active subscription, and for each
    /// ended one with requests on these days. Fails if a node or a commit times out.
    pub fn export_usage<'a>(
        &'a self,
        portal: &'a str,
        days: Window,
        position: Option<&'a str>,
        limit: usize,
    ) -> LocalBoxFuture<'a, Result<Page<UsageRow>>> {
        Box::pin(async move {
            if !(0..MAX_EXPORT_DAYS).contains(&(days.last - days.first).whole_days()) {
                return Err(Error::Invalid(format!(
                    "The range from `from` to `to` must have 1 to {MAX_EXPORT_DAYS} days."
                )));
            }
            let Page { items: accounts, position } = self.accounts(portal, "", position, limit)?;
            let mut by_plan: BTreeMap<UsagePlanId, Vec<UsageRow>> = BTreeMap::new();
            for account in &accounts {
                for plan in self.known_plans(account)? {
                    let (customer, is_subscribed) =
                        (account.customer(), self.is_member(account, &plan.id));
                    let rows = by_plan.entry(plan.id.clone()).or_default();
                    rows.push(UsageRow { customer, plan, is_subscribed, days: Vec::new() });
                }
            }
            try_join_all(by_plan.values_mut().map(|rows| self.fill(rows, days))).await?;
            let mut items: Vec<_> = by_plan.into_values().flatten().collect();
            items.retain(|row| row.is_subscribed || row.days.iter().any(|requests| *requests > 0));
            items.sort_by_cached_key(|row| (row.customer.email.clone(), row.customer.id.clone()));
            Ok(Page { items, position })
        })
    }

    /// Fills in the days of one plan's rows.
    async fn fill(&self, rows: &mut [UsageRow], days: Window) -> Result<()> {
        let Some(plan) = rows.first().map(|row| row.plan.clone()) else { return Ok(()) };
        let keys: Vec<_> = rows.iter().map(|row| row.customer.account_key.clone()).collect();
        self.catalog.fresh().await?;
        let measured = self.catalog.measure_usage(&plan, &keys, days).await?;
        if !measured.silent.is_empty() {
            return Err(Error::Unavailable(format!(
                "The usage cannot be exact, because nodes {:?} did not respond. Try again when they \
                 are running, or remove them from the cluster.",
                measured.silent
            )));
        }
        // A commit in flight normally changes only today's or yesterday's usage.
        if measured.is_stalled && (self.today()? - days.last).whole_days() <= 1 {
            return Err(Error::Unavailable(
                "The usage cannot be exact, because the cluster did not finish recording it in time. \
                 Check `turnpike cluster status`, and try again."
                    .to_owned(),
            ));
        }
        for (row, record) in rows.iter_mut().zip(&measured.records) {
            row.days = days.days().map(|day| record.day(day).used).collect();
        }
        Ok(())
    }
}
