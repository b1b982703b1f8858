//! The documents that say which nodes may have counts that they have not reported.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use turnpike_cluster::NodeId;

use crate::Document;

/// The random number of a [`Seat`].
pub type SeatId = u64;

/// A node's place in the ledger. It lasts as long as the node's journal is complete, so it outlives a
/// killed process. A clean stop removes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Seat {
    /// The node.
    pub node: NodeId,
    /// Whether the node votes.
    pub is_voter: bool,
    /// The first day for which counts may be missing, in days since 1970. The node renews it daily.
    pub day: u32,
    /// The day on which the node was removed, or returned without its complete journal.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lost: Option<u32>,
}

impl Seat {
    /// The last day on which the seat's allowances and leases are valid. They cover the next day, so
    /// that no request waits at midnight.
    pub fn last_day(&self) -> u32 {
        self.day.saturating_add(1).min(self.lost.unwrap_or(u32::MAX))
    }
}

/// All seats, including the lost ones of the last months.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Seats(pub BTreeMap<SeatId, Seat>);

/// For one plan: the amount that each seat may admit for each key before it has to report.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Allowances(pub BTreeMap<SeatId, u64>);

/// The outcome of a seat's latest report. It is committed with the counts, so a repeat adds nothing.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Receipt {
    /// The report's random number.
    pub report: u64,
    /// Whether the report's lines were left out, and have to be sent again in a new report.
    pub is_declined: bool,
    /// Whether the node was counting requests. An idle node may have begun to do so since.
    pub is_busy: bool,
}

impl Document for Seats {}
impl Document for Allowances {}
impl Document for Receipt {}
