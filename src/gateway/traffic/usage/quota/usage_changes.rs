//! Changes of the usage that is recorded: tokens that are given back, and requests that were served
//! without one.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use time::Date;
use tokio::time::Instant;

use super::ledger::{Ledger, MAX_ATTEMPTS, MAX_BATCH, MAX_SPLIT, WHOLE_ATTEMPTS, log_unavailable};
use super::unsettled::Unsettled;
use crate::usage::days::day::{Day, date};
use crate::usage::lease_store::LeaseStore;
use turnpike_catalog::{Edit, Error, Stored, keys};
use turnpike_model::id::ApiKeyId;
use turnpike_model::rest::Usage;
use turnpike_model::rest::usage::month;

/// Time that a node that stops has to give back its tokens.
pub(crate) const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Delay between attempts to give them back.
const RETRY_DELAY: Duration = Duration::from_millis(50);

/// A change of the number of requests that is recorded as used on a day.
pub(crate) struct UsageChange {
    pub(crate) quota: Unsettled,
    pub(crate) day: Day,
    /// Negative where tokens are given back.
    pub(crate) requests: i64,
}

/// Changes that are recorded together, each of them once.
pub(crate) struct Batch {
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
    pub(crate) fn new(number: u64, changes: Vec<UsageChange>) -> Self {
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
    pub(crate) async fn record(&self, batch: &mut Batch) -> bool {
        for attempt in 1..=MAX_ATTEMPTS {
            if batch.months.is_empty() {
                return true;
            }
            if self.prepare(attempt).await.is_err() {
                return false;
            }
            let (size, step) = part_sizes(attempt);
            let (mut left, mut is_available) = (Vec::new(), true);
            // A key is settled when its change is dropped, which must not wait for the whole batch.
            while is_available && !batch.months.is_empty() {
                let changes = batch.months.split_off(batch.months.len().saturating_sub(step));
                let results =
                    join_all(changes.chunks(size).map(|part| self.write(part, batch.number))).await;
                for (part, result) in changes.chunks(size).zip(results) {
                    let Err(error) = result else {
                        part.iter().for_each(|it| it.quota.returning.confirm(&it.returned));
                        continue;
                    };
                    left.extend_from_slice(part);
                    if is_available && !matches!(error, Error::Conflict { .. } | Error::Unknown(_))
                    {
                        log_unavailable(&error);
                        is_available = false;
                    }
                }
            }
            batch.months.append(&mut left);
            if !is_available {
                return false;
            }
        }
        batch.months.is_empty()
    }

    /// Records the last batches of a node that stops, one after the other. Returns whether all of
    /// them were recorded in time.
    pub(crate) async fn record_last(&self, batches: Vec<Batch>) -> bool {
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

    async fn write(&self, changes: &[MonthChange], number: u64) -> Result<(), Error> {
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
                quota.returning.attempt(returned, number);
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
                    None => {
                        self.discard_old(documents, edit.create(&key, &usage), &quota.key, *month)
                    }
                };
            }
            Ok::<_, Error>((!is_empty).then_some(edit))
        })?;
        match edit {
            Some(edit) => self.store.commit(edit).await.map(|_| ()),
            None => Ok(()),
        }
    }
}

/// The number of keys in each commit of an attempt, and in all commits that run at the same time.
fn part_sizes(attempt: u32) -> (usize, usize) {
    if attempt <= WHOLE_ATTEMPTS { (MAX_BATCH, 4 * MAX_BATCH) } else { (1, MAX_SPLIT) }
}
