//! What all keys of a plan have in common on one day: the quota's period, and the seats' allowances.

use std::collections::BTreeMap;

use time::Date;
use turnpike_cluster::NodeId;

use super::seats::{Allowances, Seat, SeatId, Seats};
use crate::{Documents, Error, keys};
use turnpike_model::id::UsagePlanId;
use turnpike_model::rest::usage::{Window, date};
use turnpike_model::rest::{Measure, QuotaPeriod, UsagePlan};

/// A quota divided by this number is the largest allowance, and thus what one lost seat withholds.
pub const ALLOWANCE_DIVISOR: u64 = 100;
/// A seat that is down cannot follow a lowered quota. If its allowance reaches the quota divided by this
/// number, such allowances are scaled to the new quota. Otherwise, they could block all keys.
const OUTDATED_DIVISOR: u64 = 10;
const SECONDS_OF_DAY: i64 = 86_400;

/// The date of a day since 1970.
pub fn date_of(day: u32) -> Date {
    date(i64::from(day) * SECONDS_OF_DAY)
}

/// A date in days since 1970.
pub fn day_of(date: Date) -> u32 {
    u32::try_from(date.midnight().assume_utc().unix_timestamp() / SECONDS_OF_DAY).unwrap_or(0)
}

/// The terms of one plan.
#[derive(Clone, Debug, PartialEq)]
pub struct Terms {
    /// The plan.
    pub plan: UsagePlanId,
    /// The amount that the quota allows in the period, without grants.
    pub limit: Option<u64>,
    /// The quantity that the plan counts.
    pub measure: Measure,
    /// The open day, in days since 1970; zero if no day was opened yet.
    pub today: u32,
    /// The first day of the quota's period.
    pub first_day: u32,
    /// The last day of the quota's period.
    pub last_day: u32,
    /// The period up to the open day.
    pub(super) elapsed: Window,
    /// The seats that may have unreported counts in the period.
    pub(super) shares: BTreeMap<SeatId, Share>,
    /// The sum of all allowances, and of those whose seats are down.
    pub(super) sums: (i128, i128),
}

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Share {
    pub(super) allowance: u64,
    pub(super) is_down: bool,
    pub(super) is_lost: bool,
}

impl Terms {
    /// Computes the terms. `down` lists the members that are known not to respond.
    pub fn new(
        plan: &UsagePlan,
        today: u32,
        seats: &Seats,
        allowances: &Allowances,
        down: &[NodeId],
    ) -> Self {
        let period = plan.quota.map_or(QuotaPeriod::Day, |it| it.period).window(date_of(today));
        let limit = plan.quota.map(|quota| quota.allowance(period));
        let (first_day, last_day) = (day_of(period.first), day_of(period.last));
        let (mut shares, mut sums) = (BTreeMap::new(), (0, 0));
        let current = seats.0.iter().filter(|(_, seat)| seat.last_day() >= first_day);
        let recorded = |id| allowances.0.get(id).copied().unwrap_or(0);
        let is_down = |seat: &Seat| seat.lost.is_some() || down.contains(&seat.node);
        let largest = current.clone().filter(|it| is_down(it.1)).map(|it| recorded(it.0)).max();
        let outdated = largest.zip(limit).filter(|(it, limit)| *it >= limit / OUTDATED_DIVISOR);
        for (id, seat) in current {
            let (is_lost, is_down) = (seat.lost.is_some(), is_down(seat));
            let allowance = match (recorded(id), outdated) {
                (amount, Some((largest, limit)))
                    if amount > limit / ALLOWANCE_DIVISOR
                        && (is_lost || is_down && amount >= limit / OUTDATED_DIVISOR) =>
                {
                    limit / ALLOWANCE_DIVISOR / (largest / amount)
                }
                (amount, _) => amount,
            };
            sums.0 += i128::from(allowance);
            sums.1 += if is_down { i128::from(allowance) } else { 0 };
            shares.insert(*id, Share { allowance, is_down, is_lost });
        }
        let elapsed = Window { last: date_of(today), ..period };
        let (plan, measure) = (plan.id.clone(), plan.measure());
        Self { plan, limit, measure, today, first_day, last_day, elapsed, shares, sums }
    }

    /// Reads the terms of the open day.
    pub fn read(
        documents: &Documents<'_>,
        plan: &UsagePlan,
        down: &[NodeId],
    ) -> Result<Self, Error> {
        let today = documents.get(&keys::open_day())?.map_or(0, |open| open.value.day);
        let seats = documents.get(&keys::seats())?.map(|it| it.value).unwrap_or_default();
        let allowances = documents.get(&keys::allowances(&plan.id))?.map(|it| it.value);
        Ok(Self::new(plan, today, &seats, &allowances.unwrap_or_default(), down))
    }

    /// A seat's allowance for each key.
    pub fn allowance(&self, seat: SeatId) -> u64 {
        self.shares.get(&seat).map_or(0, |share| share.allowance)
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_tenfold_cut_shrinks_the_allowance_of_a_silent_seat() {
        let quota = json!({"limit": 1000, "offset": 0, "period": "DAY", "since": 0});
        let plan = json!({"id": "p", "name": "p", "created": 0, "quota": quota});
        let plan = serde_json::from_value(plan).expect("a plan");
        let seat = |node, lost| (node, Seat { node, is_voter: false, day: 9, lost });
        let seats = Seats([seat(1, Some(9)), seat(2, None), seat(3, None)].into());
        // The allowances of a lost, a silent and a serving seat.
        for (recorded, expected) in [
            ([20, 20, 20], [20, 20, 20]),
            ([200, 100, 200], [10, 5, 200]),
            ([u64::MAX, 20, 10], [10, 20, 10]),
        ] {
            let terms =
                Terms::new(&plan, 9, &seats, &Allowances((1..).zip(recorded).collect()), &[2]);
            assert_eq!([1, 2, 3].map(|seat| terms.allowance(seat)), expected, "{recorded:?}");
        }
    }
}
