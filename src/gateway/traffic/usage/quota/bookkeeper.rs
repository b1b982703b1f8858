//! Records reports in the catalog, several in one commit.
//!
//! Every node has a bookkeeper, and the commit's conditions make each of them safe. Nodes use the
//! leader's if they can, because a single writer has no conflicts.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;

use parking_lot::Mutex;
use tokio::sync::{Notify, oneshot};

use super::claims::Renewal;
use crate::usage::host::{Host, Members};
use crate::usage::report::{DEPARTED, Line, MAX_LINES, Report, total};
use turnpike_catalog::usage::{Account, Allowances, Lease, Receipt, SeatId, Seats, Terms};
use turnpike_catalog::{Documents, Edit, Error, Stored, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::Measure;
use turnpike_observe::job_failed;
use turnpike_observe::plan_metrics::PlanMetrics;

/// Maximum number of waiting reports. Nodes repeat those that find no room.
const MAX_QUEUE: usize = 256;
/// Number of conflicts after which lines are declined, so that their nodes send fewer at a time.
const MAX_CONFLICTS: u32 = 3;
/// Number of lines after which the thread's other tasks get a turn.
const LINES_PER_TURN: usize = 128;
/// The longest period of a quota, in days.
const LONGEST_PERIOD: u32 = 31;
/// Number of days for which a lost seat makes reports incomplete. Its usage is deleted by then.
const LOSS_DAYS: u32 = 5 * LONGEST_PERIOD;
/// Number of seats above which lost ones are kept only while they withhold quota.
const MANY_SEATS: usize = 1000;

/// The waiting reports.
#[derive(Default)]
pub(super) struct Bookkeeper {
    queue: Mutex<VecDeque<(Arc<Report>, oneshot::Sender<()>)>>,
    /// Starts a round, which also looks for lost seats.
    pub(super) wake: Notify,
    /// Locked during a round, and during a pause.
    pub(super) turn: Arc<tokio::sync::Mutex<()>>,
}

impl Bookkeeper {
    /// Waits for an attempt to record a report. Only the receipt says whether it has succeeded.
    pub(super) async fn submit(&self, report: Arc<Report>) {
        let (sender, done) = oneshot::channel();
        {
            let mut queue = self.queue.lock();
            queue.retain(|(queued, _)| queued.id != report.id);
            if queue.len() >= MAX_QUEUE {
                return;
            }
            queue.push_back((report, sender));
        }
        self.wake.notify_one();
        let _ = done.await;
    }

    pub(super) async fn run(&self, host: &impl Host) {
        loop {
            if self.queue.lock().is_empty() {
                self.wake.notified().await;
            }
            let _turn = self.turn.lock().await;
            let (mut reports, mut senders, mut size) = (Vec::new(), Vec::new(), 0);
            while size < MAX_LINES
                && let Some((report, sender)) = self.queue.lock().pop_front()
            {
                size += report.lines.len() + report.allowances.len();
                reports.push(report);
                senders.push(sender);
            }
            if let Err(error) = record(host, &reports).await {
                job_failed!("usage-reports", %error, "failed to record usage; the nodes keep their counts");
            }
        }
    }
}

async fn record(host: &impl Host, reports: &[Arc<Report>]) -> Result<(), Error> {
    for conflicts in 0..=MAX_CONFLICTS {
        let (members, is_declined) = (host.members(), conflicts == MAX_CONFLICTS);
        let mut round =
            host.read(|documents| Round::begin(documents, members, reports, is_declined))?;
        let accepted = round.reports.clone();
        for (plan, _) in accepted.iter().flat_map(|report| &report.allowances) {
            skip_unreadable(host.read(|documents| round.open_plan(documents, plan)));
        }
        let lines = accepted.iter().flat_map(|it| it.lines.iter().map(move |line| (*it, line)));
        for (count, (report, line)) in (1..).zip(lines.filter(|_| !is_declined)) {
            skip_unreadable(host.read(|documents| round.add(documents, report, line)));
            if count % LINES_PER_TURN == 0 {
                tokio::task::yield_now().await;
            }
        }
        let edit = round.accounts.values().fold(round.edit, |edit, account| account.save(edit));
        if edit.keys().next().is_none() {
            break;
        }
        match host.commit(edit).await {
            Err(Error::Conflict { .. }) => host.fresh().await?,
            Err(error) => return Err(error),
            Ok(_) => {
                for (Line { plan, key, .. }, percent) in round.crossed {
                    tracing::warn!(%plan, %key, percent, "an API key has reached a quota usage threshold");
                    PlanMetrics::new(plan.as_str()).crossed(percent);
                }
                break;
            }
        }
    }
    Ok(())
}

/// One damaged document must not stop the counting of all other keys.
fn skip_unreadable(result: Result<(), Error>) {
    if let Err(error) = result {
        job_failed!("usage-reports", %error, "failed to record a part of the usage");
    }
}

/// One commit in preparation.
struct Round<'a> {
    members: Members,
    today: u32,
    seats: Seats,
    reports: Vec<&'a Report>,
    /// `None` for a deleted plan.
    plans: BTreeMap<&'a UsagePlanId, Option<Terms>>,
    accounts: BTreeMap<(&'a UsagePlanId, &'a ApiKeyId), Account>,
    crossed: Vec<(&'a Line, u64)>,
    edit: Edit,
}

impl<'a> Round<'a> {
    /// Accepts the reports that are next, and updates the receipts and the seats.
    fn begin(
        documents: &Documents<'_>,
        mut members: Members,
        offered: &'a [Arc<Report>],
        is_declined: bool,
    ) -> Result<Self, Error> {
        let (open, found) = (documents.get(&keys::open_day())?, documents.get(&keys::seats())?);
        let mut edit =
            open.iter().fold(Edit::new(), |edit, it| edit.rely_on(&keys::open_day(), it));
        let today = open.map_or(0, |open| open.value.day);
        let mut seats: Seats = found.clone().map(|it| it.value).unwrap_or_default();
        let (mut reports, mut continued) = (Vec::new(), BTreeSet::new());
        for report in offered.iter().filter(|report| report.is_next(documents)) {
            let former = report.previous.unwrap_or(report.id).seat;
            if !continued.insert(former) {
                continue;
            }
            edit = with_receipt(documents, edit, report, former, is_declined)?;
            for seat in seats.0.values_mut().filter(|seat| seat.node == report.node) {
                seat.lost.get_or_insert(today);
            }
            match report.is_last {
                true => seats.0.remove(&report.id.seat),
                false => seats.0.insert(report.id.seat, report.seat()),
            };
            members.down.retain(|node| *node != report.node);
            reports.push(&**report);
        }
        for seat in review_seats(&mut seats, &members, today) {
            edit = edit.discard(&keys::receipt::<Receipt>(seat));
        }
        let edit = match &found {
            Some(found) if found.value == seats => edit.rely_on(&keys::seats(), found),
            None if seats.0.is_empty() => edit,
            found => edit.upsert(&keys::seats(), found.as_ref(), &seats),
        };
        let (plans, accounts, crossed) = Default::default();
        Ok(Self { members, today, seats, reports, plans, accounts, crossed, edit })
    }

    /// Reads a plan's terms, with the allowances that this round changes.
    fn open_plan(&mut self, documents: &Documents<'_>, id: &'a UsagePlanId) -> Result<(), Error> {
        let Entry::Vacant(entry) = self.plans.entry(id) else { return Ok(()) };
        let terms = entry.insert(None);
        let Some(plan) = documents.get(&keys::usage_plan(id))? else { return Ok(()) };
        let found: Option<Stored<Allowances>> = documents.get(&keys::allowances(id))?;
        let before = found.as_ref().map(|it| it.value.clone()).unwrap_or_default();
        let mut allowances = before.clone();
        for report in &self.reports {
            let changed = report.allowances.iter().filter(|(plan, _)| plan == id);
            allowances.0.extend(changed.map(|(_, amount)| (report.id.seat, *amount)));
        }
        allowances.0.retain(|seat, amount| *amount > 0 && self.seats.0.contains_key(seat));
        let mut edit = std::mem::take(&mut self.edit).rely_on(&keys::usage_plan(id), &plan);
        if allowances != before {
            edit = edit.upsert(&keys::allowances(id), found.as_ref(), &allowances);
        }
        self.edit = edit;
        *terms =
            Some(Terms::new(&plan.value, self.today, &self.seats, &allowances, &self.members.down));
        Ok(())
    }

    /// Adds a line's counts, and renews its seat's claim.
    fn add(
        &mut self,
        documents: &Documents<'_>,
        report: &Report,
        line: &'a Line,
    ) -> Result<(), Error> {
        self.open_plan(documents, &line.plan)?;
        let Some(Some(terms)) = self.plans.get(&line.plan) else { return Ok(()) };
        let account = match self.accounts.entry((&line.plan, &line.key)) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => entry.insert(Account::read(documents, terms, &line.key)?),
        };
        for (seat, lease) in account.leases().seats.clone() {
            let kept_days = if lease.amount == 0 { 0 } else { LONGEST_PERIOD };
            if !self.seats.0.contains_key(&seat) || lease.until + kept_days < self.today {
                account.set_lease(documents, seat, None)?;
            }
        }
        let is_scarce = account.leases().wanted > 0 && account.is_scarce(account.position(terms));
        for (day, amount) in &line.counts {
            let used = &mut account.day_mut(documents, *day)?.used;
            *used = used.saturating_add(*amount);
        }
        let (seat, need) = (report.id.seat, line.need);
        let Some(limit) = terms.limit else {
            // The plan may get a quota before the node has a larger allowance for its reserves.
            let kept = need.keeps.or(account.lease(terms, seat).map(|lease| lease.amount));
            let kept = kept.filter(|it| terms.measure == Measure::Units && *it > need.allowance);
            let lease = kept.map(|amount| Lease::new(amount, terms.last_day));
            return account.set_lease(documents, seat, lease);
        };
        let (position, claim) = (account.position(terms), account.claim(terms, seat));
        self.crossed
            .extend(account.cross_threshold(terms, position).map(|percent| (line, percent)));
        let renewal = Renewal {
            limit,
            nodes: self.members.all.len() as u64,
            allowance: terms.allowance(seat),
            lease: account.leases().seats.get(&seat).map(|lease| lease.amount.max(claim)),
            counted: total(&line.counts),
            available: position.available(claim),
            is_scarce,
            has_reserves: terms.measure == Measure::Units,
            need,
        };
        let lease = renewal.next_lease().map(|amount| {
            Lease::new(amount, terms.last_day).deducted_if(report.needs_deduction, self.today)
        });
        account.set_lease(documents, seat, lease)?;
        if need.wanted > 0 || !is_scarce {
            account.set_wanted(need.wanted.saturating_sub(account.claim(terms, seat)));
        }
        Ok(())
    }
}

/// Replaces the receipt of the `former` seat, which is the report's own unless the node has changed it.
fn with_receipt(
    documents: &Documents<'_>,
    edit: Edit,
    report: &Report,
    former: SeatId,
    is_declined: bool,
) -> Result<Edit, Error> {
    let (name, former) = (keys::receipt(report.id.seat), keys::receipt(former));
    let receipt = Receipt { report: report.id.number, is_declined, is_busy: report.is_busy };
    let depart =
        |edit: Edit, found| edit.delete(&former, &found).put(&keys::receipt(DEPARTED), &receipt);
    Ok(match documents.get(&former)? {
        Some(found) if report.is_last => depart(edit, found),
        Some(found) if name.as_str() != former.as_str() => {
            depart(edit, found).create(&name, &receipt)
        }
        found => edit.upsert(&name, found.as_ref(), &receipt),
    })
}

/// Marks the seats of removed nodes as lost. Removes and returns those that were lost long ago.
fn review_seats(seats: &mut Seats, members: &Members, today: u32) -> Vec<SeatId> {
    let kept_days = if seats.0.len() > MANY_SEATS { LONGEST_PERIOD } else { LOSS_DAYS };
    let mut removed = Vec::new();
    seats.0.retain(|id, seat| {
        if !members.all.is_empty() && !members.all.contains(&seat.node) {
            seat.lost.get_or_insert(today);
        }
        let is_old = seat.lost.is_some_and(|lost| lost + kept_days < today);
        removed.extend(is_old.then_some(*id));
        !is_old
    });
    removed
}
