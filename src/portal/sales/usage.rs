//! The usage of one subscription.

use futures_util::future::LocalBoxFuture;

use crate::error::Result;
use crate::meter::{Standing, end, requests};
use crate::sales::Sales;
use crate::types::Usage;
use turnpike_model::id::UsagePlanId;
use turnpike_model::rest::QuotaPeriod;
use turnpike_model::rest::usage::Window;

/// Number of days in the series of a subscription. It covers the longest quota period.
const SERIES_DAYS: i64 = 31;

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
}
