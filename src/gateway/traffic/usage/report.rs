//! A node's report to the bookkeeper. Journals store it too, so its encoding must not change.

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use turnpike_cluster::Message;

use turnpike_catalog::usage::{Receipt, Seat, SeatId};
use turnpike_catalog::{Documents, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// Maximum number of lines in a report.
pub(crate) const MAX_LINES: usize = 2000;
/// The seat under which the receipt is kept for the latest report that has given up a seat.
pub(crate) const DEPARTED: SeatId = 0;

/// Amounts by day since 1970.
pub(crate) type Counts = SmallVec<(u32, u64), 1>;

/// Identifies a report.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct ReportId {
    pub(crate) seat: SeatId,
    pub(crate) number: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Report {
    pub(crate) id: ReportId,
    /// The report that this one must follow directly. A first report has none, and no lines.
    pub(crate) previous: Option<ReportId>,
    /// The [`last_departure`] that the node knew. A first report expires with the next one, because a
    /// late copy could otherwise bring back a seat that has left, and then repeat the seat's counts.
    pub(crate) departure: Option<u64>,
    pub(crate) node: u64,
    pub(crate) is_voter: bool,
    /// See [`Seat::day`].
    pub(crate) day: u32,
    /// See [`Lease::deducted_if`](turnpike_catalog::usage::Lease::deducted_if). This node never sets it.
    pub(crate) needs_deduction: bool,
    /// See [`Receipt::is_busy`].
    pub(crate) is_busy: bool,
    /// Whether the node has reported everything, and gives up its seat.
    pub(crate) is_last: bool,
    /// The seat's changed allowances.
    pub(crate) allowances: Vec<(UsagePlanId, u64)>,
    pub(crate) lines: Vec<Line>,
}

/// The counts and the needs of one key.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Line {
    pub(crate) plan: UsagePlanId,
    pub(crate) key: ApiKeyId,
    /// Amounts by day since 1970.
    pub(crate) counts: Vec<(u32, u64)>,
    pub(crate) need: Need,
}

#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Need {
    /// The sum of the amounts of the waiting requests, and the smallest of them. While requests
    /// wait, both include the open reserves.
    pub(crate) wanted: u64,
    pub(crate) least: u64,
    /// If the node gives up its claim: the most that it will admit until it sees the receipt.
    pub(crate) keeps: Option<u64>,
    /// The allowance that the node applies. It is below the recorded one while that is being lowered.
    pub(crate) allowance: u64,
}

impl Message for Report {
    const NAME: &'static str = "usage/report";
    type Reply = ();
}

impl ReportId {
    /// The receipt, if this is its seat's latest report.
    pub(crate) fn receipt(self, documents: &Documents<'_>) -> Option<Receipt> {
        let receipt: Receipt = documents.get(&keys::receipt(self.seat)).ok()??.value;
        (receipt.report == self.number).then_some(receipt)
    }
}

impl Report {
    /// Whether the report is the next one to be recorded.
    pub(crate) fn is_next(&self, documents: &Documents<'_>) -> bool {
        match self.previous {
            Some(previous) => previous.receipt(documents).is_some(),
            None => self.is_unseated(documents) && self.departure == last_departure(documents),
        }
    }

    /// Whether this is a first report whose seat has no receipt.
    pub(crate) fn is_unseated(&self, documents: &Documents<'_>) -> bool {
        self.previous.is_none() && !documents.exists(&keys::receipt::<Receipt>(self.id.seat))
    }

    /// The part of a claim from before this report that is certain to remain after it.
    pub(crate) fn rest_of(&self, claim: u64, plan: &UsagePlanId, key: &ApiKeyId) -> u64 {
        let changed = self.allowances.iter().find(|(id, _)| id == plan);
        let claim = claim.min(changed.map_or(u64::MAX, |(_, amount)| *amount));
        let line = self.lines.iter().find(|line| line.key == *key && line.plan == *plan);
        line.map_or(claim, |Line { counts, need, .. }| {
            claim.saturating_sub(total(counts)).min(need.keeps.unwrap_or(u64::MAX))
        })
    }

    pub(crate) fn seat(&self) -> Seat {
        Seat { node: self.node, is_voter: self.is_voter, day: self.day, lost: None }
    }
}

/// The commit in which a node has last given up a seat.
pub(crate) fn last_departure(documents: &Documents<'_>) -> Option<u64> {
    documents.pick(&keys::receipt::<Receipt>(DEPARTED)).map(|found| found.revision())
}

/// The sum of amounts by day.
pub(crate) fn total(counts: &[(u32, u64)]) -> u64 {
    counts.iter().fold(0, |sum, (_, amount)| sum.saturating_add(*amount))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_report_is_read_from_the_fields_that_peers_and_journals_have() {
        let (id, absent) = ((7_u64, 8_u64), None::<u64>);
        let flags = (true, false, false);
        let allowances = vec![("plan", 50_u64)];
        let lines = vec![("plan", "key", vec![(9_u32, 4_u64)], (3_u64, 1_u64, absent, 50_u64))];
        let fields = (id, Some(id), absent, 2_u64, true, 9_u32, flags, allowances, lines);
        let bytes = bincode::serialize(&fields).expect("encoded");
        let report: Report = bincode::deserialize(&bytes).expect("a report");
        assert_eq!((report.needs_deduction, report.is_busy, report.is_last), flags);
        assert_eq!(report.lines[0].counts, [(9, 4)]);
        assert_eq!(bincode::serialize(&report).expect("encoded"), bytes);
    }
}
