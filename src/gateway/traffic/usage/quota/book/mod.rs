//! One node's unreported counts, and what it may still admit. It does no I/O.
//!
//! This file admits requests. [`view`] derives the permissions from the catalog, [`reports`] writes and
//! settles reports, and [`entries`] saves and restores the state. [`reserves`] keeps the amounts of
//! requests whose cost is not known yet.

mod entries;
mod reports;
mod reserves;
mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use foldhash::HashMap;
use slab::Slab;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::usage::days::day::Day;
use crate::usage::host::Members;
use crate::usage::report::{Counts, Report, ReportId};
pub(crate) use reserves::Reserve;
use turnpike_catalog::usage::{SeatId, Seats, Terms};
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// The position of a key's [`Tally`]. It is valid from [`Book::open`] until [`Book::release`].
pub(crate) type Slot = usize;
/// The position of a key in the queue for reports.
pub(super) type Ticket = u64;

/// Maximum number of requests with one key that wait for a claim.
const MAX_WAITING: usize = 10_000;

/// Wakes the tasks that work with a book.
#[derive(Default)]
pub(super) struct Signals {
    /// A report may be urgent.
    pub(super) urgent: Notify,
    /// Keys have left the queue, or the members have changed.
    pub(super) progress: Notify,
}

#[derive(Default)]
pub(super) struct Book {
    pub(super) signals: Arc<Signals>,
    node: u64,
    seat: SeatId,
    pub(super) members: Members,
    /// Number of reasons for which the node admits nothing: a stop, and its imminent removal.
    closings: u32,
    /// Whether the node also gives up its seat.
    is_leaving: bool,
    tallies: Slab<Tally>,
    plans: HashMap<UsagePlanId, PlanState>,
    waiting: BTreeMap<Slot, Waiting>,
    /// Number of open reserves.
    pub(super) reserves: usize,
    /// Number of times that the node has canceled all reserves.
    cancellations: u64,

    /// Increases when all permits become stale.
    epoch: u64,
    /// The commit as of which the next four fields were read.
    index: Option<u64>,
    today: Day,
    seats: (Option<u64>, Seats),
    /// Whether the catalog has the reports that were subtracted from the tallies, and no later one.
    is_in_step: bool,
    /// Whether it lacks the last of them. After a restart, the last commit needs a majority again.
    is_behind: bool,
    /// The plans whose allowances need a check; `None` for all.
    unchecked: Option<BTreeSet<UsagePlanId>>,

    /// The keys that have something to report, oldest first. They stay until the report is settled.
    queue: BTreeMap<Ticket, (Slot, Instant)>,
    last_ticket: Ticket,
    urgent: BTreeSet<Ticket>,
    /// All tickets up to this one are urgent too.
    urgent_through: Ticket,
    /// The keys with half of their claim left. They are in the next regular report, however long the
    /// queue is.
    spent: BTreeSet<Ticket>,
    /// The lines by which regular reports have exceeded their average.
    recent_lines: usize,
    last: Option<ReportId>,
    last_report: Option<Arc<Report>>,
    pending: Option<Pending>,
    /// Number of reports whose outcome this process has seen.
    pub(super) settled: u64,
    /// When the queue last had keys, unless a report has said that the node is idle.
    busy: Option<Instant>,
    /// The limit on a report's lines after one was declined.
    max_lines: Option<usize>,
    /// The counts of earlier processes, until a new report has proved that they were unreported.
    recovered: Vec<(UsagePlanId, ApiKeyId, Counts)>,

    /// The entries that the journal does not have yet.
    entries: Vec<u8>,
    is_snapshot: bool,
    /// Number of times that the journal has taken the entries.
    pub(super) writes: u64,
}

/// One key in one plan.
struct Tally {
    plan: UsagePlanId,
    key: ApiKeyId,
    /// Number of callers, tickets, reports and leases that refer to the slot.
    users: u32,
    /// Includes the counts of the pending report.
    unreported: Counts,
    /// The sum of the open reserves. They need a part of the permit's headroom.
    reserved: u64,
    permit: Permit,
    /// The limit on `unreported` and `reserved` that the pending report has promised.
    ceiling: Option<u64>,
    ticket: Ticket,
    /// Whether that ticket's line has yet to be written.
    is_queued: bool,
    /// Whether that line gives up the claim.
    gives_up: bool,
}

/// A key's limits from the catalog, reduced by the amounts admitted since they were read.
#[derive(Clone, Copy, Default)]
pub(super) struct Permit {
    /// The book's epoch, unless the permit is stale.
    epoch: u64,
    /// The day on which requests count; zero for a plan without a quota.
    day: Day,
    /// The amount that can be counted or reserved, including the open reserves.
    headroom: u64,
    /// The headroom below which a report is urgent.
    low: u64,
    /// The most that the key can still get, if that is known.
    pub(super) obtainable: Option<u64>,
    pub(super) withheld: u64,
    /// Whether the reported counts alone have exhausted the quota.
    pub(super) is_spent: bool,
    /// While another request for a lease is open: the amount that no seat claims.
    pub(super) scarce: Option<u64>,
    claim: u64,
    /// Whether the claim is a lease that the allowance could replace.
    is_needless: bool,
    /// Whether a request was rejected under this permit. Only the first one counts the withheld amount.
    pub(super) has_rejected: bool,
}

#[derive(Default)]
struct PlanState {
    keys: HashMap<ApiKeyId, Slot>,
    /// The keys that have a lease, each with the time of its last reported count.
    leased: BTreeMap<Slot, Instant>,
    /// The terms, with the commit at which they were checked and the revisions of their sources.
    terms: Option<(Arc<Terms>, u64, [Option<u64>; 4])>,
    /// A lower allowance that applies already. It is recorded once this ticket has left the queue.
    lowered: Option<(u64, Ticket)>,
}

/// The requests that wait for one key.
#[derive(Default)]
struct Waiting {
    amounts: Vec<u64>,
    sum: u64,
    has_asked: bool,
    /// Signals a change of the permit.
    changed: Arc<Notify>,
}

/// The report whose receipt has not been seen.
struct Pending {
    report: Arc<Report>,
    /// The key of each line.
    slots: Vec<Slot>,
    tickets: Vec<Ticket>,
    since: Instant,
    is_recovered: bool,
}

impl Book {
    pub(super) fn open(&mut self, plan: &UsagePlanId, key: &ApiKeyId) -> Slot {
        let keys = &mut self.plans.entry(plan.clone()).or_default().keys;
        let slot = *keys.entry(key.clone()).or_insert_with(|| {
            self.tallies.insert(Tally {
                plan: plan.clone(),
                key: key.clone(),
                users: 0,
                unreported: Counts::new(),
                reserved: 0,
                permit: Permit::default(),
                ceiling: None,
                ticket: 0,
                is_queued: false,
                gives_up: false,
            })
        });
        self.tallies[slot].users += 1;
        slot
    }

    pub(super) fn release(&mut self, slot: Slot) {
        self.tallies[slot].users -= 1;
        if self.tallies[slot].users == 0 {
            let Tally { plan, key, .. } = self.tallies.remove(slot);
            self.plans.get_mut(&plan).map(|state| state.keys.remove(&key));
            self.drop_if_unused(&plan);
        }
    }

    fn drop_if_unused(&mut self, plan: &UsagePlanId) {
        if self.plans.get(plan).is_some_and(|it| it.keys.is_empty() && it.lowered.is_none()) {
            self.plans.remove(plan);
        }
    }

    fn find(&self, plan: &str, key: &str) -> Option<Slot> {
        self.plans.get(plan)?.keys.get(key).copied()
    }

    pub(super) fn names(&self, slot: Slot) -> (&UsagePlanId, &ApiKeyId) {
        (&self.tallies[slot].plan, &self.tallies[slot].key)
    }

    #[inline]
    pub(super) fn is_closed(&self) -> bool {
        self.closings > 0
    }

    /// A key's permit, unless it is stale.
    #[inline]
    pub(super) fn permit(&mut self, slot: Slot) -> Option<&mut Permit> {
        Some(&mut self.tallies[slot].permit).filter(|permit| permit.epoch == self.epoch)
    }

    /// The day on which an amount counts, if the key's permit covers that amount. New requests leave
    /// enough for the waiting ones.
    #[inline]
    pub(super) fn covered_day(
        &mut self,
        slot: Slot,
        amount: u64,
        has_waited: bool,
        today: impl FnOnce() -> Day,
    ) -> Option<Day> {
        let ahead = if has_waited { 0 } else { self.waiting.get(&slot).map_or(0, |it| it.sum) };
        let &mut Permit { headroom, day, .. } = self.permit(slot)?;
        let free = headroom.saturating_sub(self.reserved(slot)).saturating_sub(ahead);
        (free >= amount && !self.is_closed()).then(|| if day == 0 { today() } else { day })
    }

    /// Counts an amount, with or without a permit.
    #[inline]
    pub(super) fn count(&mut self, slot: Slot, day: Day, amount: u64) {
        let ticket = self.enqueue(slot);
        self.write_count(slot, day, amount);
        let Tally { unreported, permit, .. } = &mut self.tallies[slot];
        match unreported.iter_mut().find(|(known, _)| *known == day) {
            Some((_, sum)) => *sum = sum.saturating_add(amount),
            None => unreported.push((day, amount)),
        }
        permit.headroom = permit.headroom.saturating_sub(amount);
        permit.obtainable = permit.obtainable.map(|it| it.saturating_sub(amount));
        // The first count is urgent, so that the cluster knows that this node has any.
        if permit.headroom < permit.low || self.busy.is_none() {
            (permit.low, self.busy) = (0, Some(Instant::now()));
            self.hurry(ticket);
        } else if permit.headroom <= permit.low {
            self.spent.insert(ticket);
        }
    }

    #[inline]
    fn enqueue(&mut self, slot: Slot) -> Ticket {
        let tally = &mut self.tallies[slot];
        if !tally.is_queued {
            self.last_ticket += 1;
            (tally.ticket, tally.is_queued, tally.users) =
                (self.last_ticket, true, tally.users + 1);
            self.queue.insert(self.last_ticket, (slot, Instant::now()));
            self.write_name(slot);
        }
        self.tallies[slot].ticket
    }

    fn hurry(&mut self, ticket: Ticket) {
        self.urgent.insert(ticket);
        self.signals.urgent.notify_one();
    }

    /// Adds a waiting request, unless too many wait. Returns the signal for changes of the permit.
    pub(super) fn join(&mut self, slot: Slot, amount: u64) -> Option<Arc<Notify>> {
        let waiting = Some(self.waiting.entry(slot).or_default())
            .filter(|it| it.amounts.len() < MAX_WAITING)?;
        waiting.amounts.push(amount);
        waiting.sum = waiting.sum.saturating_add(amount);
        Some(Arc::clone(&waiting.changed))
    }

    /// Removes a waiting request. Returns whether it was the last one.
    pub(super) fn leave(&mut self, slot: Slot, amount: u64) -> bool {
        let Some(waiting) = self.waiting.get_mut(&slot) else { return false };
        waiting
            .amounts
            .iter()
            .position(|it| *it == amount)
            .map(|at| waiting.amounts.swap_remove(at));
        waiting.sum = waiting.sum.saturating_sub(amount);
        waiting.amounts.is_empty() && self.waiting.remove(&slot).is_some()
    }

    /// The plans in which this node has leases.
    pub(super) fn plans_with_leases(&self) -> Vec<UsagePlanId> {
        let leased = self.plans.iter().filter(|(_, state)| !state.leased.is_empty());
        leased.map(|(plan, _)| plan.clone()).collect()
    }

    /// The number of a plan's keys that are in use, and the unspent amount of their leases.
    pub(super) fn totals(&self, plan: &UsagePlanId) -> (usize, u64) {
        self.plans.get(plan).map_or((0, 0), |state| {
            let unspent = state.leased.keys().map(|slot| self.tallies[*slot].permit.headroom);
            (state.keys.len(), unspent.fold(0, u64::saturating_add))
        })
    }
}
