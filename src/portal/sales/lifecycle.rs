//! Derives a customer's events and billing periods from the changes of the account key. The portal
//! and AWS's operations both change that key, so they have the same effects.

use futures_util::future::LocalBoxFuture;
use serde_json::json;

use crate::account::Account;
use crate::error::Result;
use crate::records::{CustomerRecord, Owner, PlanHistory, Request, Shop};
use crate::sales::{Change, Sales};
use crate::types::Period;
use crate::webhook::{EventType, Outbox};
use turnpike_catalog::{Documents, Edit, Error, keys};
use turnpike_model::id::UsagePlanId;
use turnpike_model::rest::ApiKey;
use turnpike_observe::clock::{Clock, rfc3339};

/// Time for which deleted customers and plans remain in exports, in seconds.
pub(crate) const RETENTION: i64 = 400 * 86_400;
/// Maximum number of ended periods for one customer and plan.
const MAX_PERIODS: usize = 24;
/// Number of a plan's keys that one commit covers.
const BATCH: usize = 200;

impl PlanHistory {
    /// Ends the current period. Beyond the limit, the two periods with the shortest gap are joined.
    fn close(&mut self, now: i64) {
        self.ended.push(Period { start: self.since.take(), end: Some(now) });
        if self.ended.len() > MAX_PERIODS {
            let gap = |at: &usize| Some(self.ended[*at].start? - self.ended[at - 1].end?);
            let at = (1..self.ended.len()).min_by_key(gap).unwrap_or(1);
            self.ended[at - 1].end = self.ended.remove(at).end;
        }
    }
}

impl Account {
    /// Updates the record for a new state of the account key, and returns the edit with the events.
    /// `after` is `None` if the key is deleted.
    pub(crate) fn follow(
        &mut self,
        documents: &Documents<'_>,
        clock: &Clock,
        after: Option<&ApiKey>,
    ) -> std::result::Result<Edit, Error> {
        let outbox = Outbox::of(documents, &self.portal, clock)?;
        let now = clock.seconds();
        let before = self.key.as_ref().map(|found| &found.value);
        let lists = |key: Option<&ApiKey>, plan: &UsagePlanId| {
            key.is_some_and(|key| key.plans.contains(plan))
        };
        let mut left = before.map(|key| documents.plans_of(key)).transpose()?.unwrap_or_default();
        left.retain(|plan| !lists(after, &plan.value.id));
        let mut joined = Vec::new();
        for id in after.iter().flat_map(|key| &key.plans).filter(|id| !lists(before, id)) {
            joined.extend(documents.get(&keys::usage_plan(id))?.map(|found| found.value));
        }
        let mut edit = Edit::new();
        for plan in left.iter().map(|found| &found.value) {
            let history = self.record.plans.entry(plan.id.clone()).or_default();
            let successor = joined.first().map(|plan| &plan.id);
            let data = json!({"start": history.since.map(rfc3339), "replacedBy": successor});
            history.name.clone_from(&plan.name);
            history.close(now);
            edit = edit.and(outbox.event(EventType::Canceled, &self.record, Some(plan), data));
        }
        let replaces: Vec<_> = left.iter().map(|plan| &plan.value.id).collect();
        let is_adoption = before.is_none() && self.record.holds_account_key;
        for plan in &joined {
            self.record.plans.entry(plan.id.clone()).or_default().since = Some(now);
            let data = json!({"replaces": replaces, "existingKey": is_adoption});
            edit = edit
                .discard(&keys::customer_request::<Request>(
                    &self.portal,
                    &self.record.id,
                    &plan.id,
                ))
                .and(outbox.event(EventType::Activated, &self.record, Some(plan), data));
        }
        self.record.plans.retain(|plan, history| {
            let end = history.ended.last().and_then(|period| period.end);
            end.is_some_and(|end| now - end < RETENTION)
                || documents.exists(&keys::usage_plan(plan))
        });
        match after {
            Some(key) if key.enabled == self.is_suspended() => {
                let kind = if key.enabled { EventType::Resumed } else { EventType::Suspended };
                edit = edit.and(outbox.event(kind, &self.record, None, json!({})));
            }
            Some(_) => {}
            None => {
                self.record.was_suspended = self.is_suspended();
                self.record.holds_account_key = false;
            }
        }
        Ok(edit)
    }
}

impl Sales {
    /// The edit that must accompany a change of an API key by an AWS operation, in case it is a
    /// customer's account key. `after` is `None` if the key is deleted.
    pub fn follow_key(
        documents: &Documents<'_>,
        clock: &Clock,
        before: &ApiKey,
        after: Option<&ApiKey>,
    ) -> std::result::Result<Edit, Error> {
        let owner = documents.get(&keys::account_owner::<Owner>(&before.id))?;
        let Some(Owner { portal, customer }) = owner.map(|found| found.value) else {
            return Ok(Edit::new());
        };
        let found = documents.get(&keys::portal_customer::<CustomerRecord>(&portal, &customer))?;
        let Some(record) = found.as_ref().map(|found| found.value.clone()) else {
            return Ok(Edit::new());
        };
        let key = documents.get(&keys::api_key(&before.id))?;
        let mut account = Account { portal, record, found, key };
        let events = account.follow(documents, clock, after)?;
        Ok(account.save(events))
    }

    /// The edit that writes the account key, with its events. The caller adds [`Account::save`].
    pub(crate) fn change_account_key(&self, account: &mut Account, key: &ApiKey) -> Result<Edit> {
        let events = self.catalog.read(|all| account.follow(all, &self.clock, Some(key)))?;
        Ok(self.save_account_key(account, key).and(events))
    }

    /// The edit that ends an active subscription. The caller adds [`Account::save`].
    pub(crate) fn leave(&self, account: &mut Account, plan: &UsagePlanId) -> Result<Edit> {
        let mut key = self.account_key(account);
        Ok(Edit::new().leave_plan(plan, &mut key).and(self.change_account_key(account, &key)?))
    }

    async fn reject_all(&self, portal: &str, plan: &UsagePlanId) -> Result<()> {
        let mut after: Option<String> = None;
        loop {
            let batch = self.change(|| {
                let page =
                    self.page::<Request>(&keys::portal_requests(portal), after.as_deref(), BATCH)?;
                let mut edit = Edit::new();
                for request in page.items.iter().filter(|request| request.plan == *plan) {
                    let Some(account) = self.find_account(portal, &request.customer)? else {
                        continue;
                    };
                    let rejection = self.request_ended(EventType::Rejected, &account, plan)?;
                    edit = account.save(edit.and(rejection));
                }
                Ok(Change::new(edit, page.position))
            });
            let Some(position) = batch.await? else { return Ok(()) };
            after = Some(position);
        }
    }

    /// Ends all customers' requests for and subscriptions to a plan that is about to be deleted.
    pub fn end_subscriptions<'a>(
        &'a self,
        plan: &'a UsagePlanId,
    ) -> LocalBoxFuture<'a, Result<()>> {
        Box::pin(async move {
            let shops = self.catalog.pick_all(&keys::shops::<Shop>());
            for shop in &shops {
                self.reject_all(shop.name(), plan).await?;
            }
            let mut next = (!shops.is_empty()).then(String::new);
            while let Some(position) = next {
                let after = Some(position.as_str()).filter(|it| !it.is_empty());
                let batch = self.change(|| {
                    let page = self.page(&keys::usage_plan_keys(plan), after, BATCH)?;
                    let mut edit = Edit::new();
                    for member in &page.items {
                        let owner = self.indexed_account(&keys::account_owner(&member.key))?;
                        let Some(mut account) = owner else { continue };
                        let leaving = self.leave(&mut account, plan)?;
                        edit = account.save(edit.and(leaving));
                    }
                    Ok(Change::new(edit, page.position))
                });
                next = batch.await?;
            }
            Ok(())
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn many_short_subscriptions_do_not_displace_a_long_one() {
        let mut history = PlanHistory::default();
        for (start, end) in
            [(0, 1000)].into_iter().chain((0..99).map(|n| (5000 + 2 * n, 5001 + 2 * n)))
        {
            history.since = Some(start);
            history.close(end);
        }
        assert_eq!(history.ended.len(), MAX_PERIODS);
        assert_eq!(history.ended[0], Period { start: Some(0), end: Some(1000) });
        assert_eq!(history.ended[1].start, Some(5000));
        assert_eq!(history.ended[MAX_PERIODS - 1].end, Some(5197));
    }
}
