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
    /// Returns a customer's usage of a plan.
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
            let key = &account.account_key;
            let mut measured =
                self.catalog.measure_usage(&plan, std::slice::from_ref(key), series).await?;
            let record = measured.records.pop().unwrap_or_default();
            let days = series.days().map(|day| (day, record.day(day).used)).collect();
            let incomplete = measured.gaps.warning();
            let Some(quota) = plan.quota else {
                let used = requests(&record, QuotaPeriod::Month.window(last));
                return Ok(Usage { used, incomplete, days, ..Usage::default() });
            };
            let period = quota.period.window(last);
            let history = account.plans.get(&plan.id).cloned().unwrap_or_default();
            let Standing { used, carried, limit } =
                Standing::new(&quota, &record, period, &history);
            let position =
                self.catalog.position(&self.catalog.terms(&plan, &measured.gaps)?, key)?;
            let remaining = limit.saturating_sub(used);
            let withheld = remaining.min(position.withheld + history.carried_into(period).1);
            let (limit, remaining, resets) = (Some(limit), Some(remaining), Some(end(period)));
            Ok(Usage { used, carried, limit, remaining, withheld, incomplete, resets, days })
        })
    }
}
