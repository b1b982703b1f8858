//! Decides what the next report says, and settles it when its receipt appears.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::{Book, Pending, Slot, Ticket};
use crate::usage::host::has_plans;
use crate::usage::quota::claims;
use crate::usage::report::{Line, MAX_LINES, Need, Report, ReportId, last_departure, total};
use turnpike_catalog::usage::SeatId;
use turnpike_catalog::{Documents, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// Average number of keys in a regular report, after a burst of [`MAX_LINES`]. Each line rewrites a
/// document on all nodes, so further keys collect more requests first.
const REGULAR_LINES: usize = 100;
/// Time after which a count is reported, however many keys are in use.
const MAX_AGE: Duration = Duration::from_secs(60);
/// Time without counts after which a report says that the node is idle.
const IDLE_AFTER: Duration = Duration::from_secs(2);
/// Maximum number of plans whose allowances are checked for one report.
const MAX_PLANS: usize = 200;

impl Book {
    /// The pending report, and the time since when it has been pending.
    pub(crate) fn pending(&self) -> Option<(&Arc<Report>, Instant)> {
        self.pending.as_ref().map(|pending| (&pending.report, pending.since))
    }

    /// Makes the counts of a key urgent. Returns what to wait for.
    pub(crate) fn flush(&mut self, plan: &UsagePlanId, key: &ApiKeyId) -> Option<Ticket> {
        let ticket = self.tallies[self.find(plan.as_str(), key.as_str())?].ticket;
        self.is_queued(ticket).then_some(ticket).inspect(|ticket| self.hurry(*ticket))
    }

    /// Makes the counts of a key urgent, because it has joined or left its plan.
    pub(crate) fn membership_changed(&mut self, plan: &str, key: &str) {
        let Some(slot) = self.find(plan, key) else { return };
        self.invalidate(slot);
        if self.is_queued(self.tallies[slot].ticket) {
            self.hurry(self.tallies[slot].ticket);
        }
    }

    /// The ticket up to which all are urgent, and the single urgent tickets.
    pub(crate) fn urgent_tickets(&self) -> (Ticket, Vec<Ticket>) {
        (self.urgent_through, self.urgent.iter().copied().collect())
    }

    /// Makes all counts urgent. Returns the last ticket.
    pub(crate) fn flush_all(&mut self) -> Ticket {
        self.urgent_through = self.last_ticket;
        self.signals.urgent.notify_one();
        self.last_ticket
    }

    pub(crate) fn is_queued(&self, ticket: Ticket) -> bool {
        self.queue.contains_key(&ticket)
    }

    pub(crate) fn has_reported_through(&self, ticket: Ticket) -> bool {
        self.queue.range(..=ticket).next().is_none()
    }

    /// Whether the pending report has all keys of the queue.
    pub(crate) fn reports_all(&self) -> bool {
        self.pending.as_ref().is_some_and(|pending| pending.tickets.len() == self.queue.len())
    }

    /// Whether the node has its seat and its allowances, or needs none.
    pub(crate) fn is_ready(&self) -> bool {
        self.pending.is_none() && self.unchecked.as_ref().is_some_and(BTreeSet::is_empty)
    }

    /// Admits nothing until [`Book::reopen`] is called as often.
    pub(crate) fn close(&mut self) {
        self.closings += 1;
    }

    /// Undoes one [`Book::close`]. After the last one, the node takes a new seat if it has given up
    /// its own.
    pub(crate) fn reopen(&mut self) {
        self.closings -= 1;
        self.is_leaving &= self.is_closed();
        self.plans_changed(None);
    }

    /// Has the next reports give up all leases, and then the seat.
    pub(crate) fn leave_seat(&mut self) {
        self.is_leaving = true;
        self.cancel_reserves();
        let leased =
            BTreeSet::from_iter(self.plans.values().flat_map(|it| it.leased.keys().copied()));
        for slot in leased {
            if self.permit(slot).is_none_or(|permit| permit.claim > 0) {
                self.enqueue(slot);
            }
        }
        self.plans_changed(None);
    }

    /// Whether the cluster has all counts, and keeps nothing for this node.
    pub(crate) fn has_left(&self) -> bool {
        self.queue.is_empty() && self.pending.is_none() && self.last.is_none() && self.reserves == 0
    }

    /// Writes the next report, unless one is pending or there is no reason for one.
    pub(crate) fn prepare(&mut self, documents: &Documents<'_>, is_regular: bool, number: u64) {
        if self.pending.is_some() {
            return;
        }
        let allowances =
            if self.is_closed() { Vec::new() } else { self.changed_allowances(documents) };
        let seat = self.seats.1.0.get(&self.seat).copied();
        let oldest =
            self.queue.values().next().and_then(|it| self.tallies[it.0].unreported.first());
        let day =
            oldest.map_or(self.today, |it| it.0).clamp(self.today.saturating_sub(1), self.today);
        self.busy = self.busy.map(|it| if self.queue.is_empty() { it } else { Instant::now() });
        let falls_idle = self.busy.take_if(|since| since.elapsed() >= IDLE_AFTER).is_some();
        let mut report = Report {
            id: ReportId { seat: self.seat, number },
            previous: self.last,
            departure: last_departure(documents),
            node: self.node,
            is_voter: self.members.is_voter,
            day: day.max(seat.map_or(0, |seat| seat.day)),
            needs_deduction: false,
            is_busy: self.busy.is_some(),
            is_last: false,
            allowances,
            lines: Vec::new(),
        };
        let (mut tickets, mut seen) = (Vec::new(), BTreeSet::new());
        for ticket in self.choose(documents, is_regular) {
            let slot = self.queue[&ticket].0;
            if seen.insert(slot) {
                report.lines.extend(self.line(documents, slot));
            }
            tickets.push(ticket);
        }
        if report.lines.is_empty() {
            self.dequeue(std::mem::take(&mut tickets));
        }
        report.is_last = self.is_leaving && self.queue.is_empty() && self.last.is_some();
        let needs_seat = !self.queue.is_empty()
            || !self.is_closed() && (self.last.is_some() || has_plans(documents));
        if !(report.lines.is_empty() && report.allowances.is_empty())
            || report.is_last
            || needs_seat && (seat != Some(report.seat()) || !self.is_in_step)
            || falls_idle && needs_seat
        {
            self.begin(Arc::new(report), tickets, false);
        }
        self.signals.progress.notify_waiters();
    }

    /// The allowances to record. A lower one has to wait until no key's unreported counts exceed it,
    /// and leases cover the reserves that do.
    fn changed_allowances(&mut self, documents: &Documents<'_>) -> Vec<(UsagePlanId, u64)> {
        let mut unchecked = self.unchecked.take().unwrap_or_else(|| {
            let plans = documents.piece(&keys::usage_plans(), None, usize::MAX);
            plans.iter().map(|plan| UsagePlanId::new(plan.name())).collect()
        });
        let mut changed = Vec::new();
        for plan in Vec::from_iter(std::iter::from_fn(|| unchecked.pop_first()).take(MAX_PLANS)) {
            let (wanted, recorded) =
                self.terms(documents, &plan).ok().flatten().map_or((0, 0), |terms| {
                    (
                        claims::allowance(&terms, &self.seats.1, self.seat, &self.members),
                        terms.allowance(self.seat),
                    )
                });
            let mut lowered = self.plans.get(&plan).and_then(|state| state.lowered);
            if lowered.map(|it| it.0) != (wanted < recorded).then_some(wanted) {
                self.enqueue_reserved(&plan);
                lowered = (wanted < recorded).then_some((wanted, self.last_ticket));
                self.plans.entry(plan.clone()).or_default().lowered = lowered;
                self.epoch += 1;
            }
            let ticket = lowered.map_or(0, |(_, ticket)| ticket);
            self.drop_if_unused(&plan);
            if !self.has_reported_through(ticket) {
                self.urgent_through = self.urgent_through.max(ticket);
                unchecked.insert(plan);
            } else if wanted != recorded {
                changed.push((plan, wanted));
            }
        }
        if !unchecked.is_empty() {
            self.signals.urgent.notify_one();
        }
        self.unchecked = Some(unchecked);
        changed
    }

    /// The tickets for the next report. Keys with waiting requests come first.
    fn choose(&mut self, documents: &Documents<'_>, is_regular: bool) -> BTreeSet<Ticket> {
        let room = if self.last.is_none() { 0 } else { self.max_lines.unwrap_or(MAX_LINES) };
        let mut chosen = BTreeSet::new();
        for slot in Vec::from_iter(self.waiting.keys().copied()) {
            let (permit, waiting) = (self.refresh(documents, slot), &self.waiting[&slot]);
            let Some(least) = waiting.amounts.iter().min().copied() else { continue };
            let reserved = self.reserved(slot);
            let is_open =
                permit.claim <= reserved && permit.scarce.is_some_and(|free| free < least);
            if waiting.sum > permit.headroom.saturating_sub(reserved)
                && permit.obtainable >= Some(least.saturating_add(reserved))
                && (is_regular || !is_open || !waiting.has_asked)
            {
                chosen.insert(self.enqueue(slot));
            }
        }
        let mut chosen = BTreeSet::from_iter(chosen.into_iter().take(room));
        if is_regular {
            self.recent_lines = self.recent_lines.saturating_sub(REGULAR_LINES);
            self.urgent.append(&mut self.spent);
        }
        chosen.extend(self.urgent.iter().take(room - chosen.len()));
        // An urgent report takes a short queue along, which saves the next regular one.
        if self.is_leaving || !chosen.is_empty() && self.queue.len() <= REGULAR_LINES {
            self.urgent_through = self.last_ticket;
        } else if is_regular {
            let (now, lines) =
                (Instant::now(), self.queue.len().min(MAX_LINES - self.recent_lines));
            self.recent_lines += lines;
            let queue = self.queue.iter().enumerate();
            let due = queue.take_while(|(at, (_, it))| *at < lines || now - it.1 >= MAX_AGE);
            self.urgent_through = due.fold(self.urgent_through, |last, (_, (it, _))| last.max(*it));
        }
        let due = self.queue.range(..=self.urgent_through).map(|(ticket, _)| ticket);
        chosen.extend(due.take(room - chosen.len()));
        chosen
    }

    /// A key's line, if it has anything to say.
    fn line(&mut self, documents: &Documents<'_>, slot: Slot) -> Option<Line> {
        let (permit, plan) = (self.refresh(documents, slot), self.tallies[slot].plan.clone());
        let allowance =
            self.terms(documents, &plan).ok().flatten().map_or(0, |it| self.allowance(&it));
        let mut need = Need { allowance, ..Need::default() };
        let tally = &mut self.tallies[slot];
        if let Some(waiting) = self.waiting.get_mut(&slot) {
            let least = waiting.amounts.iter().min().copied().unwrap_or(0);
            (need.wanted, waiting.has_asked) = (waiting.sum.saturating_add(tally.reserved), true);
            need.least = least.saturating_add(tally.reserved);
        }
        if tally.gives_up
            || self.is_leaving && permit.claim != allowance
            || permit.scarce.is_some()
            || need.wanted > permit.headroom
            || tally.reserved > permit.headroom
        {
            let usable = if permit.headroom < need.least { 0 } else { permit.headroom };
            need.keeps = Some(usable.min(need.wanted).max(tally.reserved));
        }
        tally.is_queued = false;
        let has_counts = !tally.unreported.is_empty();
        if has_counts
            && let Some(used) = self.plans.get_mut(&plan).and_then(|it| it.leased.get_mut(&slot))
        {
            *used = Instant::now();
        }
        let changes_claim = need.keeps.is_some() && permit.claim > 0 || permit.is_needless;
        tally.gives_up &= changes_claim;
        (has_counts || changes_claim || need.wanted > 0).then(|| Line {
            plan,
            key: tally.key.clone(),
            counts: tally.unreported.to_vec(),
            need,
        })
    }

    /// Makes a report pending, and keeps its promises from now on.
    pub(super) fn begin(&mut self, report: Arc<Report>, tickets: Vec<Ticket>, is_recovered: bool) {
        let slots =
            Vec::from_iter(report.lines.iter().map(|line| self.open(&line.plan, &line.key)));
        for (slot, line) in slots.iter().zip(&report.lines) {
            if let Some(keeps) = line.need.keeps {
                let tally = &mut self.tallies[*slot];
                tally.ceiling = Some(total(&line.counts).saturating_add(keeps));
                tally.permit.headroom = tally.permit.headroom.min(keeps);
            }
        }
        self.write_report(&report);
        self.pending =
            Some(Pending { report, slots, tickets, since: Instant::now(), is_recovered });
    }

    /// Ends the pending report. Unless it was declined, the catalog has its counts now.
    pub(super) fn settle(&mut self, is_declined: bool) {
        let Some(Pending { report, slots, tickets, is_recovered, .. }) = self.pending.take() else {
            return;
        };
        for (slot, line) in slots.into_iter().zip(&report.lines) {
            if !is_declined {
                self.subtract(slot, &line.counts);
                self.tallies[slot].gives_up &= self.tallies[slot].is_queued;
            }
            self.tallies[slot].ceiling = None;
            self.invalidate(slot);
            self.release(slot);
        }
        if is_declined {
            self.max_lines = Some(report.lines.len() / 4 + 1);
            self.write_declined();
        } else {
            self.max_lines =
                self.max_lines.map(|lines| 2 * lines).filter(|lines| *lines < MAX_LINES);
            self.dequeue(tickets);
        }
        if !is_recovered {
            self.recovered = Vec::new();
        }
        (self.last, self.settled) = (Some(report.id), self.settled + 1);
        self.last_report = Some(report);
        self.signals.progress.notify_waiters();
    }

    /// Takes a new seat if the pending report can never be recorded. The documents must be fresh.
    ///
    /// The report has given up the seat, or is an expired first report. Otherwise, the journal lacks
    /// reports that the cluster has. A node with a new ID may have been restored from an older copy,
    /// whose counts were recorded for a seat that has left since.
    pub(crate) fn check_pending(&mut self, documents: &Documents<'_>, seat: SeatId) {
        let Some(pending) = self.pending.as_mut().filter(|it| !it.report.is_next(documents)) else {
            return;
        };
        let report = &pending.report;
        let is_expected =
            (report.is_last || report.is_unseated(documents)) && report.node == self.node;
        pending.is_recovered = true;
        self.settle(true);
        if !is_expected && !self.recovered.is_empty() {
            let amount = self.recovered.iter().map(|it| total(&it.2)).fold(0, u64::saturating_add);
            tracing::warn!(
                amount,
                "the usage journal may be older than the cluster's records; dropping its counts so \
                 that none is billed twice"
            );
            self.drop_recovered();
        }
        (self.seat, self.last, self.max_lines, self.index) = (seat, None, None, None);
        self.plans_changed(None);
        self.write_snapshot();
    }

    pub(super) fn drop_recovered(&mut self) {
        for (plan, key, counts) in std::mem::take(&mut self.recovered) {
            if let Some(slot) = self.find(plan.as_str(), key.as_str()) {
                self.subtract(slot, &counts);
            }
        }
    }

    fn subtract(&mut self, slot: Slot, counts: &[(u32, u64)]) {
        self.tallies[slot].unreported.retain_mut(|(day, amount)| {
            *amount =
                amount.saturating_sub(counts.iter().find(|it| it.0 == *day).map_or(0, |it| it.1));
            *amount > 0
        });
    }

    fn dequeue(&mut self, tickets: Vec<Ticket>) {
        for ticket in tickets {
            self.urgent.remove(&ticket);
            self.spent.remove(&ticket);
            if let Some((slot, _)) = self.queue.remove(&ticket) {
                self.release(slot);
                self.signals.urgent.notify_one();
            }
        }
    }
}
