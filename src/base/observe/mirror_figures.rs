//! The differences that a rollout's mirror step finds on one route. They contain no values of
//! headers or bodies.

use serde::{Deserialize, Serialize};

/// Maximum number of differences that are kept for a route.
pub const MAX_DIFFERENCES: usize = 16;

/// The ways in which the canary's response can differ from the base's. The discriminants order them
/// by severity. Messages use the order of the declarations, so a new kind comes last.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Kind {
    /// The canary has no route for the request.
    LostRoute,
    /// The canary's status is worse.
    WorseStatus,
    /// A JSON value has another type.
    TypeChanged,
    /// A JSON field is missing.
    FieldRemoved,
    /// A compared header is missing.
    HeaderRemoved,
    /// A compared header has another value.
    HeaderChanged,
    /// The canary's status differs, but is not worse.
    OtherStatus = 7,
    /// A JSON array has no elements.
    ArrayEmptied,
    /// A JSON field is new.
    FieldAdded,
    /// A compared header is new.
    HeaderAdded,
    /// A JSON field, or a body that is not JSON, has another value.
    ValueChanged = 6,
}

impl Kind {
    /// Whether a difference of this kind can break callers.
    pub fn is_regression(self) -> bool {
        self < Self::OtherStatus
    }
}

/// One difference between two responses.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Difference {
    /// The kind of difference.
    pub kind: Kind,
    /// The header's name or the field's path; empty for a status.
    pub subject: String,
    /// The base's status or JSON type, if that is what differs.
    pub base: String,
    /// The canary's status or JSON type.
    pub canary: String,
}

/// How often a difference was seen.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Occurrences {
    /// The difference.
    pub difference: Difference,
    /// The number of times that the canary differed from the base in this way.
    pub count: u64,
    /// The number of times that the base differed in this way from itself or from the canary.
    pub noise: u64,
}

impl Occurrences {
    /// Whether the difference can break callers, and is more frequent than its noise.
    pub(crate) fn is_suspect(&self) -> bool {
        self.difference.kind.is_regression() && self.count > self.noise
    }
}

/// The results of mirroring one route.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MirrorFigures {
    /// Requests whose copy was started.
    pub started: u64,
    /// Requests that were sampled, but not copied because of a limit.
    pub dropped: u64,
    /// Pairs of responses that were compared, including repetitions.
    pub compared: u64,
    /// Pairs whose bodies were too large, too slow or in an unknown encoding.
    pub bodies_skipped: u64,
    /// The differences.
    pub differences: Vec<Occurrences>,
}

impl MirrorFigures {
    /// Counts a difference. If the list is full, the least significant entry is removed.
    pub fn add(&mut self, difference: &Difference, count: u64, noise: u64) {
        if let Some(known) = self.differences.iter_mut().find(|it| it.difference == *difference) {
            known.count = known.count.saturating_add(count);
            known.noise = known.noise.saturating_add(noise);
            return;
        }
        let significance = |it: &Occurrences| (it.is_suspect(), it.count.abs_diff(it.noise));
        if self.differences.len() >= MAX_DIFFERENCES {
            self.differences.sort_by_key(significance);
            self.differences.remove(0);
        }
        self.differences.push(Occurrences { difference: difference.clone(), count, noise });
    }

    /// Adds the results of another node.
    pub fn merge(&mut self, other: &Self) {
        self.started = self.started.saturating_add(other.started);
        self.dropped = self.dropped.saturating_add(other.dropped);
        self.compared = self.compared.saturating_add(other.compared);
        self.bodies_skipped = self.bodies_skipped.saturating_add(other.bodies_skipped);
        other.differences.iter().for_each(|it| self.add(&it.difference, it.count, it.noise));
    }
}
