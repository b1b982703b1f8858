//! One key's counts and leases in one plan, and what they leave of its quota.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use serde::{Deserialize, Serialize};
use time::Date;

use super::seats::SeatId;
use super::terms::{Terms, date_of};
use crate::{Document, Documents, Edit, Error, Stored, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::Usage;
use turnpike_model::rest::usage::{Crossed, Day, month};

/// Thresholds of a quota's use that are logged and counted, in percent.
const THRESHOLDS: [u64; 2] = [100, 80];
/// Number of months before the current one whose usage is kept. A report covers up to ninety days.
const KEPT_MONTHS: usize = 4;

/// The exceptions to the seats' allowances for one key. Most keys have none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Leases {
    /// The lease of each seat that has one.
    pub seats: BTreeMap<SeatId, Lease>,
    /// The amount that a node has asked for in vain. While less is free, all nodes give up their claims.
    pub wanted: u64,
}

impl Document for Leases {}

/// The amount that a seat may admit for one key before it has to report. It replaces the allowance.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Lease {
    /// The amount. Zero means that the seat has given up its allowance.
    pub amount: u64,
    /// The last day of the lease, in days since 1970.
    pub until: u32,
    #[serde(flatten)]
    pub(crate) deduction: Deduction,
}

/// The members of a stored [`Lease`] that describe its deduction (`migrations/usage.rs`).
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Deduction {
    /// The day from whose grant the amount is deducted, in days since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) deducted: Option<u32>,
}

impl Lease {
    /// A lease of an amount up to and including the day `until`.
    pub fn new(amount: u64, until: u32) -> Self {
        Self { amount, until, deduction: Deduction::default() }
    }
}

/// The state of a key's quota.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Position {
    /// The quota and its grants, less the reported counts.
    pub remaining: u64,
    /// The part of `remaining` that seats which are down or lost may have used.
    pub withheld: u64,
    /// The part of `remaining` that no seat claims. While it is negative, no claim may be used.
    pub free: i128,
}

impl Position {
    /// The most that a seat with this claim can have while all other claims stay.
    pub fn available(self, claim: u64) -> u64 {
        (self.free + i128::from(claim)).clamp(0, u64::MAX.into()) as u64
    }
}

/// The documents of one key in one plan, with the changes that are to be committed.
pub struct Account {
    plan: UsagePlanId,
    key: ApiKeyId,
    months: BTreeMap<Date, Draft<Usage>>,
    leases: Draft<Leases>,
    /// The months that are too old to keep.
    expired: Vec<Date>,
}

struct Draft<T> {
    /// The revision is zero if the document does not exist.
    stored: Stored<T>,
    is_changed: bool,
}

impl<T: Document + Default> Draft<T> {
    fn read(documents: &Documents<'_>, key: &keys::Key<T>) -> Result<Self, Error> {
        let missing = || Stored { revision: 0, value: T::default() };
        Ok(Self { stored: documents.get(key)?.unwrap_or_else(missing), is_changed: false })
    }

    fn change(&mut self) -> &mut T {
        self.is_changed = true;
        &mut self.stored.value
    }

    fn found(&self) -> Option<&Stored<T>> {
        (self.stored.revision > 0).then_some(&self.stored)
    }
}

impl Account {
    /// Reads the key's leases, and its counts in the current period.
    pub fn read(documents: &Documents<'_>, terms: &Terms, key: &ApiKeyId) -> Result<Self, Error> {
        let (plan, mut months) = (&terms.plan, BTreeMap::new());
        for first in terms.elapsed.months() {
            months.insert(first, Draft::read(documents, &keys::usage(plan, key, first))?);
        }
        let leases = Draft::read(documents, &keys::leases(plan, key))?;
        Ok(Self { plan: plan.clone(), key: key.clone(), months, leases, expired: Vec::new() })
    }

    /// The key's leases.
    pub fn leases(&self) -> &Leases {
        &self.leases.stored.value
    }

    /// A seat's lease, unless it has expired.
    pub fn lease(&self, terms: &Terms, seat: SeatId) -> Option<Lease> {
        self.leases().seats.get(&seat).copied().filter(|lease| terms.today <= lease.until)
    }

    /// The most that a seat may have admitted in this period without reporting it.
    pub fn claim(&self, terms: &Terms, seat: SeatId) -> u64 {
        match self.leases().seats.get(&seat) {
            Some(lease) if terms.today <= lease.until => lease.amount,
            // The quota's period has become longer since.
            Some(lease) if terms.first_day <= lease.until => {
                lease.amount.max(terms.allowance(seat))
            }
            _ => terms.allowance(seat),
        }
    }

    /// The state of the quota. A plan without one has nothing remaining.
    pub fn position(&self, terms: &Terms) -> Position {
        let mut remaining = i128::from(terms.limit.unwrap_or(0));
        for (first, draft) in &self.months {
            for (day, Day { used, granted }) in &draft.stored.value.days {
                if first.replace_day(*day).is_ok_and(|date| terms.elapsed.contains(date)) {
                    remaining += i128::from(*granted) - i128::from(*used);
                }
            }
        }
        let (mut claimed, mut withheld) = terms.sums;
        for (seat, lease) in &self.leases().seats {
            remaining += i128::from(lease.deducted_in(terms.elapsed));
            if let Some(share) = terms.shares.get(seat) {
                let difference = i128::from(self.claim(terms, *seat)) - i128::from(share.allowance);
                claimed += difference;
                withheld += if share.is_down { difference } else { 0 };
            }
        }
        let remaining = remaining.clamp(0, u64::MAX.into());
        let withheld = withheld.min(remaining) as u64;
        Position { remaining: remaining as u64, withheld, free: remaining - claimed }
    }

    /// Whether a node waits for the others to give up their claims.
    pub fn is_scarce(&self, position: Position) -> bool {
        self.leases().wanted > 0 && position.free < i128::from(self.leases().wanted)
    }

    /// The counts of a day since 1970, to change them.
    pub fn day_mut(&mut self, documents: &Documents<'_>, day: u32) -> Result<&mut Day, Error> {
        let (date, name) = (date_of(day), |first| keys::usage(&self.plan, &self.key, first));
        let draft = match self.months.entry(month(date)) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Draft::read(documents, &name(date))?),
        };
        if draft.found().is_none() && !draft.is_changed {
            let earlier =
                std::iter::successors(Some(month(date)), |it| it.previous_day().map(month));
            let old = earlier.take(13).skip(KEPT_MONTHS + 1);
            self.expired.extend(old.filter(|first| documents.exists(&name(*first))));
        }
        Ok(draft.change().days.entry(date.day()).or_default())
    }

    /// Replaces or removes a seat's lease, together with its deduction.
    pub fn set_lease(
        &mut self,
        documents: &Documents<'_>,
        seat: SeatId,
        lease: Option<Lease>,
    ) -> Result<(), Error> {
        let former = self.leases().seats.get(&seat).copied();
        if former == lease {
            return Ok(());
        }
        for (day, change) in Deduction::changes(former, lease) {
            let granted = &mut self.day_mut(documents, day)?.granted;
            *granted = granted.saturating_add(change);
        }
        match lease {
            Some(lease) => self.leases.change().seats.insert(seat, lease),
            None => self.leases.change().seats.remove(&seat),
        };
        Ok(())
    }

    /// Sets [`Leases::wanted`]. A repeated call is written too, for the nodes that missed the first.
    pub fn set_wanted(&mut self, wanted: u64) {
        if wanted > 0 || self.leases().wanted > 0 {
            self.leases.change().wanted = wanted;
        }
    }

    /// Ends what lost seats withhold from this key in the current period.
    pub fn forgive_losses(
        &mut self,
        documents: &Documents<'_>,
        terms: &Terms,
    ) -> Result<(), Error> {
        let nothing = Lease::new(0, terms.last_day);
        for (seat, _) in terms.shares.iter().filter(|(_, share)| share.is_lost) {
            if self.claim(terms, *seat) > 0 {
                self.set_lease(documents, *seat, Some(nothing))?;
            }
        }
        Ok(())
    }

    /// Notes and returns the highest threshold that the counts reach, unless it is known in this period.
    pub fn cross_threshold(&mut self, terms: &Terms, position: Position) -> Option<u64> {
        let limit = terms.limit.filter(|limit| *limit > 0)?;
        let used = u128::from(limit.saturating_sub(position.remaining));
        let is_reached = |percent: &u64| used * 100 >= u128::from(limit) * u128::from(*percent);
        let percent = THRESHOLDS.into_iter().find(is_reached)?;
        let first = terms.elapsed.first.to_julian_day();
        let mut known = self.months.values().filter_map(|draft| draft.stored.value.crossed);
        if known.any(|it| (it.first, it.limit) == (first, limit) && it.percent >= percent) {
            return None;
        }
        let current = self.months.get_mut(&month(terms.elapsed.last))?;
        current.change().crossed = Some(Crossed { first, limit, percent });
        Some(percent)
    }

    /// Adds the changes to an edit, on condition that the changed documents are as they were read.
    pub fn save(&self, mut edit: Edit) -> Edit {
        let name = |first| keys::usage(&self.plan, &self.key, first);
        edit = self.expired.iter().fold(edit, |edit, first| edit.discard(&name(*first)));
        for (first, draft) in self.months.iter().filter(|(_, draft)| draft.is_changed) {
            edit = edit.upsert(&name(*first), draft.found(), &draft.stored.value);
        }
        let name = || keys::leases(&self.plan, &self.key);
        match (self.leases.is_changed, self.leases.found()) {
            (true, Some(found)) if found.value == Leases::default() => edit.delete(&name(), found),
            (true, found) => edit.upsert(&name(), found, self.leases()),
            (false, _) => edit,
        }
    }
}
