//! The days that quotas are counted by.

use time::Date;

/// Days since 1 January 1970, in universal time.
pub(crate) type Day = u32;

/// 1 January 1970, as a Julian day.
const EPOCH: i32 = 2_440_588;

/// The date of a day; none where it is beyond what a date can say.
pub(crate) fn date(day: Day) -> Option<Date> {
    Date::from_julian_day(EPOCH.checked_add(i32::try_from(day).ok()?)?).ok()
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
}
