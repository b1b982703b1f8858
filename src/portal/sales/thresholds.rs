//! Reports quotas at 80 % and 100 %, once per period. The leader follows the changes of usage
//! documents, so the work depends on the traffic and not on the number of customers.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::json;
use time::Date;

use crate::account::Account;
use crate::error::Result;
use crate::meter::{Standing, end};
use crate::sales::Sales;
use crate::webhook::EventType;
use turnpike_catalog::usage::{Gaps, SeatId, Terms};
use turnpike_catalog::{Edit, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::UsagePlan;
use turnpike_model::rest::usage::{Record, Window};
use turnpike_observe::clock::rfc3339;

/// The reported percentages, in ascending order.
const THRESHOLDS: [u64; 2] = [80, 100];
/// Maximum number of a plan's keys that wait for a check. Beyond it, the plan is scanned instead.
const MAX_CHANGED: usize = 100_000;
/// Number of a plan's keys that one round of a scan reads, and that one measurement covers.
const BATCH: usize = 500;

/// The subscriptions that need a check.
#[derive(Default)]
pub(crate) struct Thresholds {
    changed: BTreeMap<UsagePlanId, BTreeSet<ApiKeyId>>,
    /// The plans whose keys all need a check, each with the last key that was read.
    scans: BTreeMap<UsagePlanId, Option<String>>,
    /// The lost seats at the start of the last scan of all plans.
    lost: Option<Vec<SeatId>>,
}

/// A threshold that was reached but not reported.
#[derive(Debug, PartialEq)]
struct Reached {
    period: Window,
    percent: u64,
    standing: Standing,
}

impl Thresholds {
    /// Notes a changed document.
    pub(crate) fn note(&mut self, document: &str) {
        if let Some((plan, key)) = keys::parse_usage(document) {
            self.add(plan, key);
        } else if let Some((plan, key)) = keys::parse_usage_plan(document) {
            match key {
                Some(key) => self.add(plan, key),
                // The quota may have been lowered.
                None => drop(self.scans.insert(plan, None)),
            }
        }
    }

    fn add(&mut self, plan: UsagePlanId, key: ApiKeyId) {
        let keys = self.changed.entry(plan.clone()).or_default();
        if keys.len() < MAX_CHANGED {
            keys.insert(key);
        } else {
            self.scans.entry(plan).or_default();
        }
    }

    /// Checks the noted subscriptions. Those whose result is still open remain for the next round.
    pub(crate) async fn check(&mut self, sales: &Sales) -> Result<()> {
        // The first scan covers the changes that this node has not followed. A lost seat can exhaust
        // a quota without a change of its usage.
        let lost = sales.catalog.seats()?.0.into_iter().filter_map(|(id, it)| it.lost.map(|_| id));
        if self.lost.replace(lost.collect()) != self.lost {
            let plans = sales.catalog.pick_all(&keys::usage_plans());
            self.scans.extend(plans.iter().map(|plan| (UsagePlanId::new(plan.name()), None)));
        }
        for (plan, after) in std::mem::take(&mut self.scans) {
            let page = sales.page(&keys::usage_plan_keys(&plan), after.as_deref(), BATCH)?;
            page.items.into_iter().for_each(|member| self.add(plan.clone(), member.key));
            self.scans.extend(page.position.map(|last| (plan, Some(last))));
        }
        let mut result = Ok(());
        for (plan, keys) in std::mem::take(&mut self.changed) {
            for batch in Vec::from_iter(keys).chunks(BATCH) {
                let open = sales.check_quotas(&plan, batch).await.unwrap_or_else(|error| {
                    result = Err(error);
                    batch.to_vec()
                });
                open.into_iter().for_each(|key| self.add(plan.clone(), key));
                tokio::task::yield_now().await;
            }
        }
        result
    }
}

impl Sales {
    /// Reports the thresholds that these keys have reached. Returns the keys that need another check.
    async fn check_quotas(&self, id: &UsagePlanId, keys: &[ApiKeyId]) -> Result<Vec<ApiKeyId>> {
        let Some(plan) = self.value(&keys::usage_plan(id))? else { return Ok(Vec::new()) };
        let today = self.today()?;
        // A period may have ended since its last requests.
        let days = Window { first: today.previous_day().unwrap_or(today), last: today };
        let terms = self.catalog.terms(&plan, &Gaps::default())?;
        let (mut accounts, mut estimated, mut edit) = (Vec::new(), Vec::new(), Edit::new());
        for key in keys {
            let Some(mut account) = self.indexed_account(&keys::account_owner(key))? else {
                continue;
            };
            if !account.record.plans.contains_key(id) {
                // A stored customer may lack the entry of a plan that an AWS operation has added.
                account.record.plans.insert(id.clone(), Default::default());
                edit = account.save(edit);
            } else if !self
                .reached(&account, &plan, &terms, &self.recorded(&plan, key, days)?, days)?
                .is_empty()
            {
                accounts.push(account);
            } else if plan.quota.is_some() && self.awaits_correction(&account, id) {
                estimated.push(account);
            }
        }
        if edit.keys().next().is_some() {
            self.catalog.commit(edit).await?;
            return Ok(keys.to_vec());
        }
        let mut open: Vec<_> = accounts.iter().map(|it| it.record.account_key.clone()).collect();
        if !open.is_empty() {
            self.report(&plan, &terms, accounts, &open, days).await?;
        }
        // A correction asks all nodes, so each round makes only one. Without a silent member's
        // counts, the result would be another estimate.
        if let Some(account) = estimated.first().filter(|_| !self.catalog.has_silent_member()) {
            self.correct_carried(&account.portal, &account.record.id, id).await?;
        }
        open.extend(estimated.into_iter().map(|it| it.record.account_key));
        Ok(open)
    }

    async fn report(
        &self,
        plan: &UsagePlan,
        terms: &Terms,
        accounts: Vec<Account>,
        keys: &[ApiKeyId],
        days: Window,
    ) -> Result<()> {
        let records = self.catalog.measure_usage(plan, keys, days).await?.records;
        let mut edit = Edit::new();
        for (mut account, record) in accounts.into_iter().zip(records) {
            let confirmed = self.reached(&account, plan, terms, &record, days)?;
            for Reached { period, percent, standing } in &confirmed {
                let data = json!({
                    "percent": percent,
                    "used": standing.used,
                    "limit": standing.limit,
                    "periodStart": period.first.to_string(),
                    "resets": rfc3339(end(*period)),
                });
                edit = edit.and(self.event(EventType::Threshold, &account, Some(plan), data)?);
                let reported =
                    &mut account.record.plans.entry(plan.id.clone()).or_default().reported;
                reported.insert(period.first.to_julian_day(), *percent);
                // Only the current and the previous period are checked.
                if reported.len() > 2 {
                    let kept = periods(plan, days).map(|it| it.first.to_julian_day());
                    let kept: Vec<_> = kept.collect();
                    reported.retain(|first, _| kept.contains(first));
                }
            }
            if !confirmed.is_empty() {
                edit = account.save(edit);
            }
        }
        if edit.keys().next().is_some() {
            self.catalog.commit(edit).await?;
        }
        Ok(())
    }

    /// The thresholds that a record reaches and that the portal's webhook has not been sent.
    fn reached(
        &self,
        account: &Account,
        plan: &UsagePlan,
        terms: &Terms,
        record: &Record,
        days: Window,
    ) -> Result<Vec<Reached>> {
        let (Some(quota), Some(history)) = (plan.quota, account.record.plans.get(&plan.id)) else {
            return Ok(Vec::new());
        };
        let withheld = self.catalog.position(terms, &account.record.account_key)?.withheld;
        let mut all = Vec::new();
        for period in periods(plan, days) {
            let standing = Standing::new(&quota, record, period, history);
            let reported = history.reported.get(&period.first.to_julian_day());
            // If lost seats withhold the rest, the customer is rejected until the period ends.
            let is_blocked =
                period.contains(days.last) && standing.used + withheld >= standing.limit;
            let limit = if is_blocked { standing.used } else { standing.limit };
            let new =
                percentages(Standing { limit, ..standing }, reported.copied().unwrap_or_default());
            all.extend(new.map(|percent| Reached { period, percent, standing }));
        }
        if !all.is_empty() {
            let since = self.settings(&account.portal)?.webhook.map(|webhook| webhook.since);
            all.retain(|it| since.is_some_and(|since| since < end(it.period)));
        }
        Ok(all)
    }
}

/// The quota periods that contain the first and the last of these days.
fn periods(plan: &UsagePlan, days: Window) -> impl Iterator<Item = Window> {
    let window = |day: Date| plan.quota.map(|quota| quota.period.window(day));
    let (first, last) = (window(days.first), window(days.last));
    first.filter(|_| first != last).into_iter().chain(last)
}

fn percentages(Standing { used, limit, .. }: Standing, reported: u64) -> impl Iterator<Item = u64> {
    THRESHOLDS.into_iter().filter(move |percent| {
        let is_reached = u128::from(used) * 100 >= u128::from(limit) * u128::from(*percent);
        *percent > reported && used > 0 && is_reached
    })
}

#[cfg(test)]
mod tests {
    use time::macros::date;

    use super::*;

    #[test]
    fn each_threshold_is_reported_once() {
        for (used, limit, reported, expected) in [
            (79, 100, 0, &[][..]),
            (80, 100, 0, &[80]),
            (99, 100, 80, &[]),
            (100, 100, 80, &[100]),
            (50, 10, 0, &[80, 100]),
            (50, 10, 100, &[]),
            (0, 0, 0, &[]),
            (u64::MAX - 1, u64::MAX, 0, &[80]),
        ] {
            let found: Vec<_> =
                percentages(Standing { used, carried: 0, limit }, reported).collect();
            assert_eq!(found, expected, "{used} of {limit}");
        }
    }

    #[test]
    fn the_previous_period_is_checked_on_the_first_day_of_the_next() {
        let quota = json!({"limit": 1, "offset": 0, "period": "MONTH", "since": 0});
        let plan = json!({"id": "p", "name": "p", "created": 0, "quota": quota});
        let plan = serde_json::from_value(plan).expect("a plan");
        for (first, last, expected) in [
            (date!(2026 - 10 - 31), date!(2026 - 11 - 01), 2),
            (date!(2026 - 11 - 01), date!(2026 - 11 - 02), 1),
        ] {
            assert_eq!(periods(&plan, Window { first, last }).count(), expected);
        }
    }
}
