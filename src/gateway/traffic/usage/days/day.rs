//! The days that quotas are counted by, and an atomic count that belongs to one day.

use std::sync::atomic::{AtomicU64, Ordering};

use time::Date;

/// Days since 1 January 1970, in universal time.
pub(crate) type Day = u32;

/// 1 January 1970, as a Julian day.
const EPOCH: i32 = 2_440_588;
/// Bits of a [`DayCount`] that hold the count; the others hold the day.
const COUNT_BITS: u32 = 44;
const MAX_COUNT: u64 = (1 << COUNT_BITS) - 1;

/// The date of a day; none where it is beyond what a date can say.
pub(crate) fn date(day: Day) -> Option<Date> {
    Date::from_julian_day(EPOCH.checked_add(i32::try_from(day).ok()?)?).ok()
}

/// A count of requests on one day.
///
/// Day and count are one number, so that nobody takes a token of a day that has just passed for one
/// of today.
#[derive(Debug, Default)]
pub(crate) struct DayCount(AtomicU64);

impl DayCount {
    /// The day, and the count.
    pub(crate) fn get(&self) -> (Day, u64) {
        unpack(self.0.load(Ordering::Acquire))
    }

    /// Subtracts one if the count is of this day and not zero. Returns the count before.
    pub(crate) fn take_one(&self, day: Day) -> Option<u64> {
        let fewer = |state: u64| {
            let (known, count) = unpack(state);
            (known == day && count > 0).then(|| state - 1)
        };
        let before = self.0.fetch_update(Ordering::AcqRel, Ordering::Acquire, fewer);
        before.ok().map(|before| unpack(before).1)
    }

    /// Adds to the count of a day. If the count was of another day, it begins anew, and what was
    /// counted for the other day is returned.
    pub(crate) fn add(&self, day: Day, count: u64) -> Option<(Day, u64)> {
        let more = |state: u64| {
            let (known, before) = unpack(state);
            let before = if known == day { before } else { 0 };
            Some(pack(day, before.saturating_add(count)))
        };
        let (Ok(before) | Err(before)) =
            self.0.fetch_update(Ordering::AcqRel, Ordering::Acquire, more);
        Some(unpack(before)).filter(|(known, count)| *known != day && *count > 0)
    }

    /// Lowers the count to `keep`. Returns the day, and how much was taken off.
    pub(crate) fn reduce_to(&self, keep: u64) -> (Day, u64) {
        let less = |state: u64| {
            let (day, count) = unpack(state);
            Some(pack(day, count.min(keep)))
        };
        let (Ok(before) | Err(before)) =
            self.0.fetch_update(Ordering::AcqRel, Ordering::Acquire, less);
        let (day, count) = unpack(before);
        (day, count.saturating_sub(keep))
    }
}

fn unpack(state: u64) -> (Day, u64) {
    ((state >> COUNT_BITS) as Day, state & MAX_COUNT)
}

fn pack(day: Day, count: u64) -> u64 {
    (u64::from(day) << COUNT_BITS) | count.min(MAX_COUNT)
}

#[cfg(test)]
mod tests {
    use time::macros::date as on;

    use super::*;

    #[test]
    fn days_are_counted_from_1970() {
        assert_eq!(date(0), Some(on!(1970 - 01 - 01)));
        assert_eq!(date(20_782), Some(on!(2026 - 11 - 25)));
        assert_eq!(date(u32::MAX), None);
    }

    #[test]
    fn a_count_ends_at_its_maximum_and_leaves_the_day_alone() {
        let count = DayCount::default();
        assert_eq!(count.add(20_001, u64::MAX), None);
        assert_eq!(count.get(), (20_001, MAX_COUNT));
        assert_eq!(count.add(20_002, 1), Some((20_001, MAX_COUNT)));
    }
}
