//! The requests that remain of a key's quota, as this node can determine without a message.
//!
//! The catalog counts leased tokens as used, so the tokens that this process has leased but not
//! spent must be added. The unspent tokens alone would not be exact: a lease is in the catalog
//! before its tokens arrive, and returned tokens leave before the catalog shows them. This module
//! therefore notes each commit before it is proposed, and counts it when the usage document shows
//! the commit's number. The result does not change when this process leases or returns tokens.

use std::collections::BTreeMap;

use parking_lot::Mutex;
use time::Date;

use crate::usage::days::day::{Day, date};
use turnpike_catalog::{Documents, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::usage::{Record, Window, month};
use turnpike_model::rest::{Quota, Usage};

/// This process's leases and returns for one key, on the day of its latest lease.
#[derive(Default)]
pub(crate) struct Balance(Mutex<State>);

#[derive(Default)]
struct State {
    day: Day,
    /// Tokens that were spent before the day's first lease.
    spent_before: u64,
    leased: Commits,
    returned: Commits,
    /// The latest result of [`Balance::read`], until the usage document changes.
    cached: Option<(Day, Quota, u64)>,
}

/// The tokens of a series of commits, which are proposed one at a time.
#[derive(Default)]
struct Commits {
    earlier: u64,
    /// The number and the tokens of the latest commit, which may not have been applied.
    latest: Option<(u64, u64)>,
}

/// A commit that is about to be proposed.
pub(crate) struct Proposal {
    pub(crate) number: u64,
    pub(crate) tokens: u64,
    /// The number of this node's previous commit of the same kind, from the usage document.
    pub(crate) applied: Option<u64>,
}

/// Identifies a key's quota on one day.
pub(crate) struct Account<'a> {
    pub(crate) plan: &'a UsagePlanId,
    pub(crate) key: &'a ApiKeyId,
    pub(crate) quota: Quota,
    pub(crate) day: Day,
    pub(crate) node: u64,
}

impl Commits {
    /// The tokens of all commits up to the one with the number `applied`.
    fn total(&self, applied: Option<u64>) -> u64 {
        let latest = self.latest.filter(|(number, _)| Some(*number) == applied);
        self.earlier + latest.map_or(0, |(_, tokens)| tokens)
    }

    fn propose(&mut self, Proposal { number, tokens, applied }: Proposal) {
        *self = Self { earlier: self.total(applied), latest: Some((number, tokens)) };
    }
}

impl Balance {
    /// Notes a lease. `spent` is the number of tokens that requests have taken on all days.
    pub(crate) fn lease(&self, day: Day, spent: u64, proposal: Proposal) {
        let mut state = self.0.lock();
        if state.day != day {
            *state = State { day, spent_before: spent, ..State::default() };
        }
        state.leased.propose(proposal);
    }

    /// Notes a change of a month's usage, with the tokens that it returns by day. A change that
    /// returns nothing matters too, because it replaces the number in the usage document.
    pub(crate) fn give_back(
        &self,
        first: Date,
        returned: &BTreeMap<Day, u64>,
        number: u64,
        applied: Option<u64>,
    ) {
        let mut state = self.0.lock();
        if date(state.day).map(month) == Some(first) {
            let tokens = returned.get(&state.day).copied().unwrap_or_default();
            state.returned.propose(Proposal { number, tokens, applied });
        }
    }

    /// Drops the cached result, because the usage document has changed.
    pub(crate) fn invalidate(&self) {
        self.0.lock().cached = None;
    }

    /// The result of [`Balance::read`], if it is still valid.
    pub(crate) fn cached(&self, account: &Account<'_>) -> Option<u64> {
        let (day, quota, ceiling) = self.0.lock().cached?;
        (day == account.day && quota == account.quota).then_some(ceiling)
    }

    /// The value of `spent` at which the quota is exhausted, unless other nodes use or return
    /// tokens. Returns `None` if the usage cannot be read.
    pub(crate) fn read(
        &self,
        documents: &Documents<'_>,
        account: &Account<'_>,
        spent: u64,
    ) -> Option<u64> {
        let Account { plan, key, quota, day, node } = *account;
        let today = date(day)?;
        let mut months = Vec::new();
        for first in (Window { last: today, ..quota.period.window(today) }).months() {
            let found = documents.get(&keys::usage(plan, key, first)).ok()?;
            months.extend(found.map(|found| (first, found.value)));
        }
        let current: Option<&Usage> =
            months.iter().find(|(first, _)| *first == month(today)).map(|(_, usage)| usage);
        let leased = current.and_then(|usage| usage.leased.get(&node).copied());
        let posted = current.and_then(|usage| usage.posted.get(&node).copied());
        let mut record = Record::new(months);
        let mut state = self.0.lock();
        let mut spent_before = spent;
        if state.day == day {
            let own = state.leased.total(leased).saturating_sub(state.returned.total(posted));
            record.correct(today, -i64::try_from(own).ok()?);
            spent_before = state.spent_before;
        }
        let ceiling = quota.remaining(&record, today).saturating_add(spent_before);
        state.cached = Some((day, quota, ceiling));
        Some(ceiling)
    }
}
