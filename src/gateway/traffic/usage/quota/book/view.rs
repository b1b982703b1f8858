//! Derives the keys' permits from this node's copy of the catalog.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::{Book, Permit, Slot};
use crate::usage::host::Members;
use crate::usage::quota::claims::has_room_again;
use crate::usage::report::{MAX_LINES, ReportId, total};
use turnpike_catalog::usage::{Account, Allowances, Seats, Terms};
use turnpike_catalog::{Document, Documents, Error, Key, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_observe::job_failed;

/// Time without a request after which a lease beyond the allowance is given up.
const IDLE_LEASE: Duration = Duration::from_secs(30);

impl Book {
    /// Catches up with the documents. This must precede every other call that takes them.
    pub(crate) fn follow(&mut self, documents: &Documents<'_>) {
        if self.index.replace(documents.index()) == Some(documents.index()) {
            return;
        }
        if let Some(receipt) = self.pending.as_ref().and_then(|it| it.report.id.receipt(documents))
        {
            self.settle(receipt.is_declined);
        }
        self.today = documents.get(&keys::open_day()).ok().flatten().map_or(0, |it| it.value.day);
        let seats = documents.pick(&keys::seats::<Seats>());
        let revision = seats.as_ref().map(|seats| seats.revision());
        if revision != self.seats.0 {
            self.seats = (revision, seats.and_then(|it| it.read().ok()).unwrap_or_default());
        }
        let is_latest = |id: ReportId| id.seat == self.seat && id.receipt(documents).is_some();
        let last_report = self.last_report.as_ref().filter(|report| Some(report.id) == self.last);
        let is_behind = last_report.and_then(|report| report.previous).is_some_and(is_latest);
        let is_in_step = (is_behind || self.last.is_some_and(is_latest))
            && !self.pending.as_ref().is_some_and(|pending| pending.report.is_last);
        if (self.is_in_step, self.is_behind) != (is_in_step, is_behind) {
            (self.is_in_step, self.is_behind) = (is_in_step, is_behind);
            self.plans_changed(None);
        }
    }

    pub(crate) fn set_members(&mut self, members: Members) {
        let before = std::mem::replace(&mut self.members, members);
        if before.leader != self.members.leader {
            self.unchecked = None;
            self.signals.urgent.notify_one();
            self.signals.progress.notify_waiters();
            self.wake_all();
        }
        if (Members { leader: self.members.leader, ..before }) != self.members {
            self.plans.values_mut().for_each(|state| state.terms = None);
            self.plans_changed(None);
        }
    }

    /// Notes a change in the terms of one plan, or of all.
    pub(crate) fn plans_changed(&mut self, plan: Option<UsagePlanId>) {
        match (plan, &mut self.unchecked) {
            (Some(plan), Some(unchecked)) => drop(unchecked.insert(plan)),
            _ => self.unchecked = None,
        }
        self.epoch += 1;
        self.wake_all();
        self.signals.urgent.notify_one();
    }

    fn wake_all(&self) {
        self.waiting.values().for_each(|waiting| waiting.changed.notify_waiters());
    }

    /// Notes a change in a key's documents.
    pub(crate) fn key_changed(&mut self, plan: &str, key: &str) {
        if let Some(slot) = self.find(plan, key) {
            self.invalidate(slot);
        }
    }

    pub(super) fn invalidate(&mut self, slot: Slot) {
        self.tallies[slot].permit.epoch = 0;
        if let Some(waiting) = self.waiting.get(&slot) {
            waiting.changed.notify_waiters();
        }
    }

    /// Reads a key's changed leases, which may ask this node to give up its claim.
    pub(crate) fn leases_changed(&mut self, documents: &Documents<'_>, plan: &str, key: &str) {
        let slot = self.open(&UsagePlanId::new(plan), &ApiKeyId::new(key));
        self.invalidate(slot);
        let permit = self.refresh(documents, slot);
        if permit.scarce.is_some() && permit.claim > self.reserved(slot) {
            let ticket = self.enqueue(slot);
            self.hurry(ticket);
        }
        self.release(slot);
    }

    /// Gives up the leases of a plan that are idle, or no longer needed.
    pub(crate) fn review(&mut self, documents: &Documents<'_>, plan: &UsagePlanId) {
        let leased = self.plans.get(plan).map(|state| state.leased.clone()).unwrap_or_default();
        let allowance =
            self.terms(documents, plan).ok().flatten().map_or(0, |it| self.allowance(&it));
        let (mut reads, now) = (0..MAX_LINES, Instant::now());
        for (slot, used) in leased {
            if self.permit(slot).is_some() || reads.next().is_some() {
                self.tallies[slot].users += 1;
                let permit = self.refresh(documents, slot);
                let is_idle =
                    permit.claim > allowance.max(self.reserved(slot)) && now - used > IDLE_LEASE;
                if (is_idle || permit.is_needless) && self.tallies[slot].unreported.is_empty() {
                    self.tallies[slot].gives_up = is_idle;
                    self.enqueue(slot);
                }
                self.release(slot);
            }
        }
    }

    /// A plan's terms; `None` if the plan was deleted.
    pub(super) fn terms(
        &mut self,
        documents: &Documents<'_>,
        id: &UsagePlanId,
    ) -> Result<Option<Arc<Terms>>, Error> {
        let cached = self.plans.get(id).and_then(|state| state.terms.as_ref());
        if let Some((terms, ..)) = cached.filter(|(_, index, _)| *index == documents.index()) {
            return Ok(Some(Arc::clone(terms)));
        }
        let (plan, allowances) = (keys::usage_plan(id), keys::allowances::<Allowances>(id));
        let today = Some(self.today.into());
        let sources =
            [revision(documents, &plan), revision(documents, &allowances), self.seats.0, today];
        let terms = match cached {
            Some((terms, _, known)) if *known == sources => Arc::clone(terms),
            _ => {
                let Some(plan) = documents.get(&plan)? else { return Ok(None) };
                let allowances = documents.get(&allowances)?.map(|it| it.value).unwrap_or_default();
                let (seats, down) = (&self.seats.1, &self.members.down);
                Arc::new(Terms::new(&plan.value, self.today, seats, &allowances, down))
            }
        };
        if let Some(state) = self.plans.get_mut(id) {
            state.terms = Some((Arc::clone(&terms), documents.index(), sources));
        }
        Ok(Some(terms))
    }

    /// The allowance that this node applies.
    pub(super) fn allowance(&self, terms: &Terms) -> u64 {
        let lowered = self.plans.get(&terms.plan).and_then(|state| state.lowered);
        terms.allowance(self.seat).min(lowered.map_or(u64::MAX, |(amount, _)| amount))
    }

    /// A key's current permit. The caller must be a user of the slot.
    pub(crate) fn refresh(&mut self, documents: &Documents<'_>, slot: Slot) -> Permit {
        if let Some(permit) = self.permit(slot) {
            return *permit;
        }
        let (permit, has_lease) = self.derive(documents, slot).unwrap_or_else(|error| {
            job_failed!("usage-reports", %error, "failed to read a quota");
            Default::default()
        });
        let tally = &mut self.tallies[slot];
        tally.permit = Permit { epoch: self.epoch, ..permit };
        if let Some(state) = self.plans.get_mut(&tally.plan) {
            if !has_lease {
                tally.users -= u32::from(state.leased.remove(&slot).is_some());
            } else if !state.leased.contains_key(&slot) || !tally.unreported.is_empty() {
                tally.users += u32::from(state.leased.insert(slot, Instant::now()).is_none());
            }
        }
        tally.permit
    }

    /// Whether this node's claims are valid today.
    fn has_seat(&self) -> bool {
        let seat = self.seats.1.0.get(&self.seat).filter(|seat| seat.lost.is_none());
        self.is_in_step && seat.is_some_and(|seat| self.today <= seat.last_day())
    }

    /// Computes a permit, and whether it rests on a lease.
    fn derive(&mut self, documents: &Documents<'_>, slot: Slot) -> Result<(Permit, bool), Error> {
        let terms = match self.terms(documents, &self.tallies[slot].plan.clone())? {
            Some(terms) if terms.limit.is_none() => {
                return Ok((Permit { headroom: u64::MAX, ..Permit::default() }, false));
            }
            Some(terms) if terms.today > 0 => terms,
            _ => return Ok(Default::default()),
        };
        let tally = &self.tallies[slot];
        let account = Account::read(documents, &terms, &tally.key)?;
        let (position, lease) = (account.position(&terms), account.lease(&terms, self.seat));
        let (allowance, claim) = (self.allowance(&terms), account.claim(&terms, self.seat));
        // The usage of a key that has left must be final, so that another plan can take it over.
        let is_usable = position.free >= 0
            && self.has_seat()
            && documents.exists(&keys::usage_plan_key(&terms.plan, &tally.key));
        let usable = if is_usable { lease.map_or(allowance, |lease| lease.amount) } else { 0 };
        let missing = self.last_report.as_ref().filter(|_| self.is_behind);
        let usable =
            missing.map_or(usable, |report| report.rest_of(usable, &tally.plan, &tally.key));
        let usable = usable.min(tally.ceiling.unwrap_or(u64::MAX));
        let of_period = tally.unreported.iter().filter(|(day, _)| *day >= terms.first_day);
        let unclaimed = position.remaining - position.withheld;
        let is_scarce = account.is_scarce(position);
        let permit = Permit {
            day: terms.today,
            headroom: usable.saturating_sub(total(&tally.unreported)),
            low: usable / 2,
            obtainable: Some(of_period.fold(unclaimed, |rest, (_, it)| rest.saturating_sub(*it))),
            withheld: position.withheld,
            is_spent: position.remaining == 0,
            scarce: is_scarce.then(|| position.available(0)),
            claim,
            is_needless: claim < allowance
                && !is_scarce
                && has_room_again(position.available(claim), allowance),
            ..Permit::default()
        };
        Ok((permit, lease.is_some()))
    }
}

fn revision<T: Document>(documents: &Documents<'_>, key: &Key<T>) -> Option<u64> {
    documents.pick(key).map(|found| found.revision())
}
