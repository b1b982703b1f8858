//! EventBridge's cron expressions. Unlike other dialects, they have a year and no seconds, require
//! `?` in one of the two day fields, and count weekdays from Sunday as 1.

use std::collections::BTreeSet;

use time::{Date, OffsetDateTime};

/// Length of a day, in seconds.
pub(super) const DAY: i64 = 24 * 3600;

/// The name, the range and the named values of a field.
struct Field(&'static str, i32, i32, &'static str);

const MINUTES: Field = Field("minutes", 0, 59, "");
const HOURS: Field = Field("hours", 0, 23, "");
const DAYS: Field = Field("day-of-month", 1, 31, "");
const MONTHS: Field = Field("month", 1, 12, "JAN FEB MAR APR MAY JUN JUL AUG SEP OCT NOV DEC");
const WEEKDAYS: Field = Field("day-of-week", 1, 7, "SUN MON TUE WED THU FRI SAT");
const YEARS: Field = Field("year", 1970, 2199, "");

type Values = BTreeSet<i32>;

/// A parsed expression.
pub(super) struct Cron {
    minutes: Values,
    hours: Values,
    /// A day matches if any of these rules does.
    days: Vec<Days>,
    months: Values,
    years: Values,
}

enum Days {
    OfMonth(Values),
    /// `L` or `L-2`: this many days before the month's last day.
    BeforeLast(i32),
    /// `15W`, or `LW` without a day: the nearest day from Monday to Friday in the same month.
    NearestWorkday(Option<i32>),
    OfWeek(Values),
    /// `6L`: the month's last such weekday.
    Last(i32),
    /// `3#2`: a weekday, and its occurrence in the month.
    Nth(i32, i32),
}

impl Field {
    fn invalid(&self) -> String {
        format!("the {} field must have values from {} to {}", self.0, self.1, self.2)
    }

    fn value(&self, text: &str) -> Result<i32, String> {
        let named = self.3.split_whitespace().zip(1..).find(|(name, _)| *name == text);
        let value = named.map(|(_, value)| value).or_else(|| text.parse().ok());
        value.filter(|value| (self.1..=self.2).contains(value)).ok_or_else(|| self.invalid())
    }

    /// Parses a list of values and ranges with optional steps. A range may wrap around.
    fn values(&self, list: &str) -> Result<Values, String> {
        let (Self(_, min, max, _), mut all) = (self, Values::new());
        for item in list.split(',') {
            let (range, step) = item.split_once('/').unwrap_or((item, "1"));
            let step = step.parse().ok().filter(|step| *step > 0).ok_or_else(|| self.invalid())?;
            let (first, last) = match range.split_once('-') {
                Some((first, last)) => (self.value(first)?, self.value(last)?),
                None if range == "*" => (*min, *max),
                None if item.contains('/') => (self.value(range)?, *max),
                None => (self.value(range)?, self.value(range)?),
            };
            let size = max - min + 1;
            let offsets = (0..=(last - first).rem_euclid(size)).step_by(step);
            all.extend(offsets.map(|offset| min + (first - min + offset) % size));
        }
        Ok(all)
    }
}

impl Days {
    fn of_month(item: &str) -> Result<Self, String> {
        Ok(match (item, item.strip_prefix("L-"), item.strip_suffix('W')) {
            ("L", ..) => Self::BeforeLast(0),
            ("LW", ..) => Self::NearestWorkday(None),
            (_, Some(days), _) => Self::BeforeLast(DAYS.value(days)?),
            (_, _, Some(day)) => Self::NearestWorkday(Some(DAYS.value(day)?)),
            _ => Self::OfMonth(DAYS.values(item)?),
        })
    }

    fn of_week(item: &str) -> Result<Self, String> {
        Ok(match (item.strip_suffix('L'), item.split_once('#')) {
            (Some(""), _) => Self::OfWeek([WEEKDAYS.2].into()),
            (Some(day), _) => Self::Last(WEEKDAYS.value(day)?),
            (_, Some((day, nth))) => {
                Self::Nth(WEEKDAYS.value(day)?, Field("#", 1, 5, "").value(nth)?)
            }
            _ => Self::OfWeek(WEEKDAYS.values(item)?),
        })
    }

    fn contain(&self, date: Date) -> bool {
        let (day, last) = (i32::from(date.day()), i32::from(date.month().length(date.year())));
        let weekday = i32::from(date.weekday().number_from_sunday());
        match self {
            Self::OfMonth(days) => days.contains(&day),
            Self::BeforeLast(days) => day == last - days,
            Self::NearestWorkday(wanted) => {
                let wanted = wanted.unwrap_or(last);
                let shift = match (weekday - 1 + wanted - day).rem_euclid(7) + 1 {
                    7 if wanted == 1 => 2,
                    7 => -1,
                    1 if wanted == last => -2,
                    1 => 1,
                    _ => 0,
                };
                wanted <= last && day == wanted + shift
            }
            Self::OfWeek(days) => days.contains(&weekday),
            Self::Last(wanted) => weekday == *wanted && day + 7 > last,
            Self::Nth(wanted, nth) => weekday == *wanted && (day + 6) / 7 == *nth,
        }
    }
}

impl Cron {
    /// Parses the six fields.
    pub(super) fn parse(fields: &str) -> Result<Self, String> {
        let fields = fields.to_ascii_uppercase();
        let fields: Vec<_> = fields.split_whitespace().collect();
        let [minutes, hours, of_month, months, of_week, years] = fields[..] else {
            let names = "minutes, hours, day-of-month, month, day-of-week and year";
            return Err(format!("expected six fields: {names}"));
        };
        let days: Result<_, _> = match (of_month == "?", of_week == "?") {
            (false, true) => of_month.split(',').map(Days::of_month).collect(),
            (true, false) => of_week.split(',').map(Days::of_week).collect(),
            _ => Err("exactly one of day-of-month and day-of-week must be ?".to_owned()),
        };
        Ok(Self {
            minutes: MINUTES.values(minutes)?,
            hours: HOURS.values(hours)?,
            days: days?,
            months: MONTHS.values(months)?,
            years: YEARS.values(years)?,
        })
    }

    /// The first match that is later than `after`. Both are local times, counted as if they were
    /// UTC.
    pub(super) fn next(&self, after: i64) -> Option<i64> {
        let today = OffsetDateTime::from_unix_timestamp(after).ok()?.date();
        let last_year = *self.years.last()?;
        let dates = std::iter::successors(Some(today), |date| date.next_day());
        let mut dates = dates.take_while(|date| date.year() <= last_year).filter(|date| {
            self.years.contains(&date.year())
                && self.months.contains(&i32::from(u8::from(date.month())))
                && self.days.iter().any(|days| days.contain(*date))
        });
        dates.find_map(|date| {
            let midnight = date.midnight().assume_utc().unix_timestamp();
            let minutes = |hour: &i32| {
                let start = hour * 60;
                self.minutes.iter().map(move |minute| midnight + i64::from(start + minute) * 60)
            };
            self.hours.iter().flat_map(minutes).find(|time| *time > after)
        })
    }
}
