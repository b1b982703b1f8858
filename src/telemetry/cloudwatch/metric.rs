//! How metrics are named and asked for. Members are spelled as in CloudWatch's API.

use serde::{Deserialize, Serialize};

use crate::error::{Error, ensure};

/// The finest period, in seconds.
pub(crate) const MINUTE: i64 = 60;
/// An hour in seconds.
pub(crate) const HOUR: i64 = 3600;
/// A day in seconds.
pub(crate) const DAY: i64 = 24 * HOUR;
/// Time for which minutes are kept, in seconds.
pub(crate) const MINUTES_KEPT: i64 = 15 * DAY;
/// Time for which hours are kept, in seconds.
pub(crate) const HOURS_KEPT: i64 = 455 * DAY;
/// The lengths of the periods that are stored, each with the time for which it is kept if there is
/// room. All but days are AWS's.
pub(crate) const KEPT: [(i64, i64); 4] =
    [(MINUTE, MINUTES_KEPT), (5 * MINUTE, 63 * DAY), (HOUR, HOURS_KEPT), (DAY, HOURS_KEPT)];
/// Maximum number of a metric's dimensions.
const MAX_DIMENSIONS: usize = 30;
/// The end of the year 9999, in seconds since 1970.
const LATEST: i64 = 253_402_300_799;

/// Stored summaries have a unit's place in this list, so new ones come last.
const UNITS: [&str; 27] = [
    "None",
    "Count",
    "Milliseconds",
    "Bytes",
    "Seconds",
    "Microseconds",
    "Kilobytes",
    "Megabytes",
    "Gigabytes",
    "Terabytes",
    "Bits",
    "Kilobits",
    "Megabits",
    "Gigabits",
    "Terabits",
    "Percent",
    "Bytes/Second",
    "Kilobytes/Second",
    "Megabytes/Second",
    "Gigabytes/Second",
    "Terabytes/Second",
    "Bits/Second",
    "Kilobits/Second",
    "Megabits/Second",
    "Gigabits/Second",
    "Terabits/Second",
    "Count/Second",
];

/// The unit of a metric's values.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Unit(pub(crate) u8);

impl Unit {
    pub(crate) const COUNT: Self = Self(1);
    pub(crate) const MILLISECONDS: Self = Self(2);
    pub(crate) const BYTES: Self = Self(3);

    /// Reads a unit's name, if one is given.
    pub fn parse(name: Option<&str>) -> Result<Option<Self>, Error> {
        let unit = UNITS.iter().position(|known| Some(*known) == name);
        ensure(
            unit.is_some() || name.is_none(),
            format_args!("The parameter Unit must be a value in the set {UNITS:?}."),
        )?;
        Ok(unit.map(|at| Self(at as u8)))
    }

    /// Its name.
    pub fn as_str(self) -> &'static str {
        UNITS.get(usize::from(self.0)).unwrap_or(&UNITS[0])
    }
}

/// A part of a metric's identity.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Dimension {
    /// Such as `Stage`.
    pub name: String,
    /// Such as `prod`.
    pub value: String,
}

/// The identity of a metric; the order of its dimensions does not count.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct Metric {
    /// Such as `AWS/ApiGateway`.
    pub namespace: String,
    /// Such as `Latency`.
    pub metric_name: String,
    /// All its dimensions.
    pub dimensions: Vec<Dimension>,
}

impl Metric {
    /// Refuses names that are empty, too long, or have control characters.
    pub fn check(&self) -> Result<(), Error> {
        ensure(
            self.dimensions.len() <= MAX_DIMENSIONS,
            format_args!(
                "The collection Dimensions must not have a size greater than {MAX_DIMENSIONS}."
            ),
        )?;
        let own = [("Namespace", &self.namespace, 255), ("MetricName", &self.metric_name, 255)];
        let dimensions = self.dimensions.iter().flat_map(|it| {
            [("Dimensions.Name", &it.name, 255), ("Dimensions.Value", &it.value, 1024)]
        });
        own.into_iter().chain(dimensions).try_for_each(|(name, text, longest)| {
            let is_fine = (1..=longest).contains(&text.len()) && !text.contains(char::is_control);
            ensure(
                is_fine,
                format_args!("The parameter {name} must have 1 to {longest} printable characters."),
            )
        })
    }

    /// The one text that stands for it: its parts, a line each.
    pub fn key(&self) -> String {
        let mut dimensions: Vec<_> = self.dimensions.iter().collect();
        dimensions.sort();
        let parts = dimensions.into_iter().flat_map(|it| [&it.name, &it.value]);
        let parts = [&self.namespace, &self.metric_name].into_iter().chain(parts);
        parts.map(|part| part.replace('\n', " ")).collect::<Vec<_>>().join("\n")
    }

    pub(crate) fn of_key(key: &str) -> Self {
        let mut parts = key.split('\n').map(str::to_owned);
        let (namespace, metric_name) =
            (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
        let dimensions =
            std::iter::from_fn(|| Some(Dimension { name: parts.next()?, value: parts.next()? }));
        Self { namespace, metric_name, dimensions: dimensions.collect() }
    }
}

/// A dimension that a metric must have.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct DimensionFilter {
    /// Its name.
    pub name: String,
    /// Its value; any if absent.
    pub value: Option<String>,
}

/// Which metrics are listed.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct MetricFilter {
    /// Their namespace.
    pub namespace: Option<String>,
    /// Their name.
    pub metric_name: Option<String>,
    /// Dimensions that they have.
    pub dimensions: Vec<DimensionFilter>,
    /// Whether they have no other dimensions.
    pub(crate) is_exact: bool,
    /// Texts in lower case that occur somewhere in their identity.
    pub(crate) words: Vec<String>,
}

impl MetricFilter {
    pub(crate) fn matches(&self, key: &str) -> bool {
        let metric = Metric::of_key(key);
        let is = |wanted: &Option<String>, text: &String| {
            wanted.as_ref().is_none_or(|wanted| wanted == text)
        };
        let fits = |wanted: &DimensionFilter, own: &Dimension| {
            wanted.name == own.name && is(&wanted.value, &own.value)
        };
        is(&self.namespace, &metric.namespace)
            && is(&self.metric_name, &metric.metric_name)
            && self
                .dimensions
                .iter()
                .all(|wanted| metric.dimensions.iter().any(|own| fits(wanted, own)))
            && (!self.is_exact
                || metric
                    .dimensions
                    .iter()
                    .all(|own| self.dimensions.iter().any(|wanted| fits(wanted, own))))
            && self.words.iter().all(|word| key.to_lowercase().contains(word))
    }
}

/// A range of time in periods, all in seconds. The start is a whole minute; the end is left out.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Window {
    pub(crate) start: i64,
    pub(crate) end: i64,
    pub(crate) period: i64,
}

impl Window {
    /// Rounds the start down to a minute, five minutes or an hour, by its age at `now`. Refuses an
    /// empty range, and a period that is no multiple of a minute.
    pub fn new((start, end): (i64, i64), period: i64, now: i64) -> Result<Self, Error> {
        ensure(start < end, "The parameter StartTime must be less than parameter EndTime.")?;
        ensure(
            0 <= start && end <= LATEST,
            "StartTime and EndTime must be in the years 1970 to 9999.",
        )?;
        ensure(
            (1..LATEST).contains(&period) && period % MINUTE == 0,
            "The parameter Period must be a multiple of 60.",
        )?;
        let grain = KEPT.iter().find(|(_, kept)| start >= now - kept).map_or(HOUR, |it| it.0);
        Ok(Self { start: start - start % grain, end, period })
    }

    /// The number of its periods.
    pub fn size(self) -> i64 {
        (self.end - self.start + self.period - 1) / self.period
    }

    /// The starts of its periods.
    pub(crate) fn times(self) -> impl Iterator<Item = i64> {
        (self.start..self.end).step_by(self.period as usize)
    }
}
