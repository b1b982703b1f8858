//! The time range of charts and logs, and the controls that choose it.

use maud::{Markup, html};
use serde_json::Value;

use super::{DAY, seconds, stamp};
use crate::failure::{Failure, Result};
use crate::text::Json;
use crate::visit::Visit;

/// The preset ranges: minutes, label and description.
const PRESETS: [(i64, &str, &str); 7] = [
    (5, "5m", "last 5 minutes"),
    (15, "15m", "last 15 minutes"),
    (60, "1h", "last hour"),
    (360, "6h", "last 6 hours"),
    (1440, "24h", "last 24 hours"),
    (10_080, "7d", "last 7 days"),
    (43_200, "30d", "last 30 days"),
];
/// The parameters that choose a range or depend on it. `hours` is kept for existing links.
const PARAMETERS: [&str; 5] = ["minutes", "hours", "start", "end", "from"];
/// Maximum length of a range, in days. Metrics are not kept longer.
const MAX_DAYS: i64 = 455;
/// The periods of charts, in seconds.
const PERIODS: [i64; 10] = [60, 120, 300, 900, 1800, 3600, 7200, 21_600, 43_200, DAY];
/// Maximum number of periods in a chart, unless each period is a day.
const MAX_POINTS: i64 = 96;

/// A time range in seconds since 1970. The end is excluded.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct Range {
    pub(crate) start: i64,
    pub(crate) end: i64,
    /// Whether the range stays in place. Otherwise, it ends now.
    pub(crate) is_fixed: bool,
}

impl Range {
    /// The range that the page's address specifies. The default is the last hour.
    pub(crate) fn of(visit: &Visit) -> Result<Self> {
        Self::parse(&visit.parameters, visit.host.now())
    }

    fn parse(parameters: &Value, now: i64) -> Result<Self> {
        let [start, end] = ["start", "end"].map(|name| parameters.str(name));
        let number = |name| parameters.str(name).parse::<i32>().ok().map(i64::from);
        let range = if start.is_empty() && end.is_empty() {
            let length = match (parameters.str("minutes"), parameters.str("hours")) {
                ("", "") => Some(3600),
                ("", _) => number("hours").map(|hours| hours * 3600),
                _ => number("minutes").map(|minutes| minutes * 60),
            };
            length.map(|length| Self { start: now - length, end: now, is_fixed: false })
        } else {
            let time = |text: &str| seconds(&format!("{text}:00Z").into());
            time(start).zip(time(end)).map(|(start, end)| Self { start, end, is_fixed: true })
        };
        let is_valid =
            |it: &Self| it.start >= 0 && (1..=MAX_DAYS * DAY).contains(&(it.end - it.start));
        range.filter(is_valid).ok_or_else(|| {
            Failure::invalid(format!(
                "The time range is invalid. Choose a start before the end, and a range of at most \
                 {MAX_DAYS} days."
            ))
        })
    }

    /// The period of a chart of this range, and the range extended to whole periods.
    pub(crate) fn periods(self, now: i64) -> (i64, Self) {
        // Older metrics are stored at a lower resolution.
        let finest = match (now - self.start) / DAY {
            ..14 => 60,
            14..62 => 300,
            _ => 3600,
        };
        let length = self.end - self.start;
        let fits = |period: &i64| *period >= finest && length <= period * MAX_POINTS;
        let period = PERIODS.into_iter().find(fits).unwrap_or(DAY);
        let last = if self.is_fixed { self.end - 1 } else { self.end };
        let (start, end) = (self.start / period * period, (last / period + 1) * period);
        (period, Self { start, end, ..self })
    }
}

/// Links to the preset ranges, and a form for a custom range.
pub(crate) fn picker(visit: &Visit) -> Markup {
    let chosen = Range::of(visit).ok();
    let is_custom = chosen.is_none_or(|range| range.is_fixed);
    let now = visit.host.now();
    let (start, end) = chosen.map_or((now - 3600, now), |range| (range.start, range.end));
    let link = |minutes: i64| {
        let minutes = minutes.to_string();
        visit.with(&PARAMETERS.map(|it| (it, if it == "minutes" { minutes.as_str() } else { "" })))
    };
    html! {
        div.ranges role="group" aria-label="Time range" {
            @for (minutes, label, description) in PRESETS {
                @let is_chosen = !is_custom && end - start == minutes * 60;
                a.button.small href=(link(minutes)) aria-current=[is_chosen.then_some("true")] {
                    (label) span.unseen { " (" (description) ")" }
                }
            }
            details open[is_custom] {
                summary.button.small aria-current=[is_custom.then_some("true")] { "Custom" }
                form.filters action=(visit.path) {
                    @for (name, value) in visit.parameters.entries("") {
                        @if !PARAMETERS.contains(&name.as_str()) {
                            input type="hidden" name=(name) value=(value.str(""));
                        }
                    }
                    @for (name, label, time) in [("start", "Start", start), ("end", "End", end)] {
                        label {
                            span { (label) " (UTC)" }
                            input type="datetime-local" name=(name) required
                                value=(stamp(time)[..16]);
                        }
                    }
                    button { "Set range" }
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::parameters;

    /// 2023-11-14 22:13:20 UTC.
    const NOW: i64 = 1_700_000_000;

    #[test]
    fn a_range_is_divided_into_periods_that_metrics_have() {
        for (query, expected) in [
            ("", Some((60, 61))),
            ("minutes=5", Some((60, 6))),
            ("hours=24", Some((900, 97))),
            ("minutes=43200", Some((43_200, 61))),
            ("start=2023-11-14T10:00&end=2023-11-14T10:10", Some((60, 10))),
            ("start=2023-10-14T10:00&end=2023-10-14T10:10", Some((300, 2))),
            ("start=2023-01-14T10:00&end=2023-01-14T10:10", Some((3600, 1))),
            ("start=2023-11-14T10:00&end=2023-11-14T10:00", None),
            ("start=1900-01-01T00:00&end=1900-01-02T00:00", None),
            ("start=2023-11-14T10:00", None),
            ("minutes=0", None),
            ("minutes=soon", None),
            ("hours=2000000000", None),
        ] {
            let found = Range::parse(&parameters(query), NOW).ok().map(|it| it.periods(NOW));
            let found = found.map(|(period, it)| (period, (it.end - it.start) / period));
            assert_eq!(found, expected, "{query}");
        }
    }
}
