//! The sizes of allowances and leases. Pure arithmetic.

use crate::usage::host::Members;
use crate::usage::report::Need;
use turnpike_catalog::usage::{ALLOWANCE_DIVISOR, SeatId, Seats, Terms};

/// Number of members that can have a full allowance. Together, they claim half of a quota.
const FULL_MEMBERS: usize = 50;
/// Number of voters' seats that can be lost in a period before the voters' allowances shrink.
const SPARE_VOTERS: u64 = 3;
/// A lease covers this many times the reported amount.
const GROWTH: u64 = 4;

/// The allowance that a node should have.
///
/// Nobody knows which keys a lost seat has served, so its allowance is withheld from all of them. After
/// `n` losses in a period, an allowance is divided by `n (n + 1)`. Any number of successive losses
/// then adds up to less than two full allowances.
pub(super) fn allowance(terms: &Terms, seats: &Seats, own: SeatId, members: &Members) -> u64 {
    // If the plan gets a quota, the other nodes have to wait for this node's counts.
    let limit = terms.limit.unwrap_or(u64::MAX);
    let peers = seats.0.iter().filter(|(id, seat)| {
        **id != own && seat.is_voter == members.is_voter && terms.allowance(**id) > 0
    });
    let lost = peers.clone().filter(|(_, seat)| seat.lost.is_some()).count() as u64;
    let groups = members.all.len().div_ceil(FULL_MEMBERS).max(1) as u64;
    let after = |losses: u64| limit / ALLOWANCE_DIVISOR / groups / (losses * (losses + 1)).max(1);
    if members.is_voter {
        return after(lost.saturating_sub(SPARE_VOTERS));
    }
    // A learner that is down may be removed minutes later, so it counts as lost already. A single
    // restart does not lower the allowances of the running learners.
    let down =
        peers.filter(|(_, it)| it.lost.is_none() && members.down.contains(&it.node)).count() as u64;
    // Without a leader, this node cannot tell which learners are down.
    let least = if members.leader.is_some() { after(lost + down) } else { 0 };
    terms.allowance(own).clamp(least, after(lost + down.saturating_sub(1)))
}

/// One seat's claim on one key, after its reported amount was added.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Renewal {
    pub(super) limit: u64,
    pub(super) nodes: u64,
    /// The seat's recorded allowance.
    pub(super) allowance: u64,
    /// The seat's claim so far, if it was a lease.
    pub(super) lease: Option<u64>,
    pub(super) counted: u64,
    /// The quota that is neither counted nor claimed by other seats.
    pub(super) available: u64,
    pub(super) is_scarce: bool,
    /// Whether the plan's requests take reserves.
    pub(super) has_reserves: bool,
    pub(super) need: Need,
}

impl Renewal {
    /// The seat's next lease, or `None` for its allowance.
    pub(super) fn next_lease(self) -> Option<u64> {
        let Self { allowance, counted, available, need, .. } = self;
        let most = self.limit / ALLOWANCE_DIVISOR;
        // The node has continued to admit requests since it wrote the report.
        let kept = need.keeps.unwrap_or(self.lease.unwrap_or(allowance).saturating_sub(counted));
        let is_frugal = self.is_scarce || need.keeps.is_some() && need.wanted == 0;
        let expected = if is_frugal { 0 } else { counted.saturating_mul(2).min(most) };
        let has_room = match self.lease {
            Some(_) => has_room_again(available, allowance),
            None => available >= allowance,
        };
        let suffices = kept.max(need.wanted).max(expected) <= need.allowance.min(allowance);
        // After a quota is lowered, leases for all keys would only repeat what the new allowances say.
        let is_outdated = available < kept || need.allowance < allowance;
        if suffices && has_room && !self.is_scarce
            || is_outdated && self.lease.is_none() && need.keeps.is_none()
        {
            return None;
        }
        // An occasional caller gets nothing to spare, because each lost node would withhold it.
        let spare = counted.saturating_add(need.wanted).saturating_sub(1).saturating_mul(GROWTH);
        let spare = if is_frugal { 0 } else { spare.min(available / (2 * self.nodes.max(1))) };
        // Reserves can occupy a lease for long. Without room above them, each request would wait.
        let largest = if self.has_reserves {
            need.wanted.saturating_add(most)
        } else {
            most.max(need.wanted)
        };
        let amount = need.wanted.saturating_add(spare).min(largest).min(available);
        let amount = kept.max(if amount < need.least { 0 } else { amount });
        (amount > 0 || allowance > 0).then_some(amount)
    }
}

/// Whether a lease can become an allowance again. The margin keeps it from changing back and forth.
pub(super) fn has_room_again(available: u64, allowance: u64) -> bool {
    available / 2 >= allowance
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_lease_replaces_an_allowance_only_if_that_does_not_fit() {
        // The allowance and the lease; counted and available; wanted and kept.
        for (case, (allowance, lease), (counted, available), (wanted, keeps), expected) in [
            ("far from the limit", (100, None), (60, 5000), (0, None), None),
            ("near the limit", (100, None), (60, 90), (0, None), Some(40)),
            ("a burst", (100, None), (100, 5000), (300, Some(0)), Some(300)),
            ("the burst is over", (100, Some(300)), (300, 4700), (0, None), None),
            ("the last requests", (100, Some(0)), (0, 2), (5, Some(0)), Some(2)),
            ("given up", (100, None), (1, 99), (0, Some(0)), Some(0)),
            ("a lowered quota", (100, None), (1, 0), (0, None), None),
            ("no allowance", (0, None), (0, 5000), (1, Some(0)), Some(1)),
            ("no allowance, and busy", (0, Some(50)), (40, 5000), (0, None), Some(100)),
            ("no allowance, and idle", (0, Some(50)), (0, 5000), (0, Some(0)), None),
        ] {
            let need = Need { wanted, least: wanted.min(1), keeps, allowance };
            let (limit, nodes, is_scarce, has_reserves) = (10_000, 3, false, false);
            let renewal = Renewal {
                limit,
                nodes,
                allowance,
                lease,
                counted,
                available,
                is_scarce,
                has_reserves,
                need,
            };
            assert_eq!(renewal.next_lease(), expected, "{case}");
        }
    }
}
