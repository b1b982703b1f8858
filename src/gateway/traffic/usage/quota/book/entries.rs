//! The entries with which a book is saved in its journal, and restored from it.

use std::borrow::Cow;
use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use bincode::Options;
use serde::{Deserialize, Serialize};

use super::{Book, Slot};
use crate::usage::days::day::Day;
use crate::usage::quota::journal::Recovered;
use crate::usage::report::{Report, ReportId};
use turnpike_catalog::usage::SeatId;
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// New variants go last, because the encoding numbers them.
#[derive(Serialize, Deserialize)]
enum Entry<'a> {
    /// Begins a snapshot, with the last settled report.
    Start(SeatId, Option<ReportId>),
    /// The plan and the key that a slot has from here on.
    Name(Slot, &'a str, &'a str),
    Count(Slot, Day, u64),
    /// A report becomes pending, so the one before it was recorded.
    Report(Cow<'a, Report>),
    Declined,
    /// In a snapshot: the contents of the last settled report.
    Settled(Cow<'a, Report>),
}

impl Entry<'_> {
    #[inline]
    fn append_to(&self, entries: &mut Vec<u8>) {
        bincode::options().serialize_into(entries, self).expect("entries can be encoded");
    }
}

impl Book {
    /// Restores the book of the previous process. It keeps its seat only if its entries are complete.
    pub(crate) fn restore(node: u64, recovered: &Recovered, new_seat: SeatId) -> Self {
        let (mut book, mut slots) = (Self { seat: new_seat, ..Self::default() }, HashMap::new());
        let mut decoder = bincode::Deserializer::from_slice(&recovered.entries, bincode::options());
        while let Ok(entry) = Entry::deserialize(&mut decoder) {
            match entry {
                Entry::Start(seat, last) => {
                    (book, slots) = (Self { seat, last, ..Self::default() }, HashMap::new());
                }
                Entry::Name(former, plan, key) => {
                    let slot = book.open(&UsagePlanId::new(plan), &ApiKeyId::new(key));
                    book.enqueue(slot);
                    book.release(slot);
                    slots.insert(former, slot);
                }
                Entry::Count(former, day, amount) => {
                    slots.get(&former).into_iter().for_each(|slot| book.count(*slot, day, amount));
                }
                Entry::Report(report) => {
                    book.settle(false);
                    book.begin(Arc::new(report.into_owned()), Vec::new(), true);
                }
                Entry::Declined => book.settle(true),
                Entry::Settled(report) => book.last_report = Some(Arc::new(report.into_owned())),
            }
        }
        let tallies = book.tallies.iter().map(|(_, it)| it).filter(|it| !it.unreported.is_empty());
        book.recovered =
            tallies.map(|it| (it.plan.clone(), it.key.clone(), it.unreported.clone())).collect();
        let pending = book.pending().map(|(report, _)| Arc::clone(report));
        if !recovered.is_complete {
            book.seat = new_seat;
            // No receipt could show whether the lost entries have reported these counts.
            if book.last.is_none() || pending.as_ref().is_some_and(|report| report.is_last) {
                book.drop_recovered();
            }
        }
        for (plan, amount) in pending.iter().flat_map(|report| &report.allowances) {
            book.plans.entry(plan.clone()).or_default().lowered = Some((*amount, book.last_ticket));
        }
        (book.node, book.epoch, book.settled) = (node, 1, 0);
        book.flush_all();
        book.write_snapshot();
        book
    }

    /// Replaces the unwritten entries by the whole state.
    pub(crate) fn write_snapshot(&mut self) {
        self.entries.clear();
        self.is_snapshot = true;
        Entry::Start(self.seat, self.last).append_to(&mut self.entries);
        if let Some(report) = &self.last_report {
            Entry::Settled(Cow::Borrowed(report)).append_to(&mut self.entries);
        }
        for slot in BTreeSet::from_iter(self.queue.values().map(|(slot, _)| *slot)) {
            self.write_name(slot);
            for (day, amount) in self.tallies[slot].unreported.clone() {
                self.write_count(slot, day, amount);
            }
        }
        if let Some(pending) = &self.pending {
            Entry::Report(Cow::Borrowed(&pending.report)).append_to(&mut self.entries);
        }
    }

    /// Exchanges the unwritten entries for an empty buffer. Returns whether they begin with a snapshot.
    pub(crate) fn take_entries(&mut self, buffer: &mut Vec<u8>) -> bool {
        std::mem::swap(&mut self.entries, buffer);
        self.writes += 1;
        std::mem::take(&mut self.is_snapshot)
    }

    pub(super) fn write_name(&mut self, slot: Slot) {
        let tally = &self.tallies[slot];
        Entry::Name(slot, tally.plan.as_str(), tally.key.as_str()).append_to(&mut self.entries);
    }

    #[inline]
    pub(super) fn write_count(&mut self, slot: Slot, day: Day, amount: u64) {
        Entry::Count(slot, day, amount).append_to(&mut self.entries);
    }

    pub(super) fn write_report(&mut self, report: &Report) {
        Entry::Report(Cow::Borrowed(report)).append_to(&mut self.entries);
    }

    pub(super) fn write_declined(&mut self) {
        Entry::Declined.append_to(&mut self.entries);
    }
}
