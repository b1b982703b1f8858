//! Changes of the usage that is recorded: tokens that are given back, and requests that were served
//! without one.

use std::collections::BTreeMap;
use std::time::Duration;

use time::Date;
use tokio::time::Instant;

use super::day::{Day, date};
use super::lease_store::LeaseStore;
use super::ledger::{Ledger, MAX_ATTEMPTS, log_unavailable};
use super::unsettled::Unsettled;
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_model::id::ApiKeyId;
use turnpike_model::rest::Usage;
use turnpike_model::rest::usage::month;

/// Time that a node that stops has to give back its tokens.
pub(super) const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay between attempts to give them back.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A change of the number of requests that is recorded as used on a day.
pub(super) struct UsageChange {
    pub(super) quota: Unsettled,
    pub(super) day: Day,
    /// Negative where tokens are given back.
    pub(super) requests: i64,
}

/// Changes that are recorded together, each of them once.
pub(super) struct Batch {
    /// Recorded with each change, so that the node can tell which of them are recorded.
    number: u64,
    months: Vec<MonthChange>,
}

/// The changes of one key's usage in a month, which is one document.
#[derive(Clone)]
struct MonthChange {
    quota: Unsettled,
    month: Date,
    /// Requests by day of the month.
    days: BTreeMap<u8, i64>,
    /// The returned tokens among them, by day.
    returned: BTreeMap<Day, u64>,
}

impl Batch {
    /// `number` must be one that the node has used for nothing else.
    pub(super) fn new(number: u64, changes: Vec<UsageChange>) -> Self {
        let mut months: BTreeMap<(ApiKeyId, Date), MonthChange> = BTreeMap::new();
        for UsageChange { quota, day, requests } in changes {
            let Some(date) = date(day) else { continue };
            let month = month(date);
            let change = months.entry((quota.key.clone(), month)).or_insert_with(|| MonthChange {
                quota,
                month,
                days: BTreeMap::new(),
                returned: BTreeMap::new(),
            });
            *change.days.entry(date.day()).or_default() += requests;
            if requests < 0 {
                *change.returned.entry(day).or_default() += requests.unsigned_abs();
            }
        }
        Self { number, months: months.into_values().collect() }
    }
}

impl<S: LeaseStore> Ledger<'_, S> {
    /// Records a batch. Returns whether all of it is recorded; what is not stays in the batch, to
    /// be tried again. Each change is recorded once, even where a commit was not answered.
    pub(super) async fn record(&self, batch: &mut Batch) -> bool {
        for attempt in 1..=MAX_ATTEMPTS {
            if batch.months.is_empty() {
                return true;
            }
            if self.prepare(attempt).await.is_err() {
                return false;
            }
            // All at once, and then one by one, because that conflicts less.
            let size = if attempt == 1 { batch.months.len() } else { 1 };
            let mut left = Vec::new();
            let mut is_available = true;
            for part in batch.months.chunks(size) {
                if is_available {
                    match self.write(part, batch.number).await {
                        Ok(()) => continue,
                        Err(
                            turnpike_catalog::Error::Conflict { .. }
                            | turnpike_catalog::Error::Unknown(_),
                        ) => {}
                        Err(error) => {
                            log_unavailable(&error);
                            is_available = false;
                        }
                    }
                }
                left.extend(part.iter().cloned());
            }
            batch.months = left;
            if !is_available {
                return false;
            }
        }
        batch.months.is_empty()
    }

    /// Records the last batches of a node that stops, one after the other. Returns whether all of
    /// them were recorded in time.
    pub(super) async fn record_last(&self, batches: Vec<Batch>) -> bool {
        let deadline = Instant::now() + CLOSE_TIMEOUT;
        for mut batch in batches {
            while !self.record(&mut batch).await {
                if Instant::now() > deadline {
                    return false;
                }
                tokio::time::sleep(RETRY_DELAY).await;
            }
        }
        true
    }

    async fn write(
        &self,
        changes: &[MonthChange],
        number: u64,
    ) -> Result<(), turnpike_catalog::Error> {
        let node = self.store.node();
        let edit = self.store.read(|documents| {
            // Nobody can ask for the usage of a plan that was deleted.
            let Some(plan) = documents.get(&keys::usage_plan(self.plan))? else { return Ok(None) };
            let mut edit = Edit::new().rely_on(&keys::usage_plan(self.plan), &plan);
            let mut is_empty = true;
            for MonthChange { quota, month, days, returned } in changes {
                let key = keys::usage(self.plan, &quota.key, *month);
                let found: Option<Stored<Usage>> = documents.get(&key)?;
                let mut usage = found.as_ref().map(|found| found.value.clone()).unwrap_or_default();
                usage.forget_former_nodes(|node| self.store.is_member(node));
                let applied = usage.posted.insert(node, number);
                if applied == Some(number) {
                    // Recorded by an earlier attempt, whose commit was not answered.
                    continue;
                }
                is_empty = false;
                quota.balance.give_back(*month, returned, number, applied);
                match quota.tokens.unspent().1 {
                    0 => usage.held.remove(&node),
                    unspent => usage.held.insert(node, unspent),
                };
                for (day, requests) in days {
                    let used = &mut usage.days.entry(*day).or_default().used;
                    *used = used.saturating_add_signed(*requests);
                }
                edit = match &found {
                    Some(found) => edit.update(&key, found, &usage),
                    None => self.discard_old(edit.create(&key, &usage), &quota.key, *month),
                };
            }
            Ok::<_, turnpike_catalog::Error>((!is_empty).then_some(edit))
        })?;
        match edit {
            Some(edit) => self.store.commit(edit).await.map(|_| ()),
            None => Ok(()),
        }
    }
}
