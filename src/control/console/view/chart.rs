//! Charts of values over time. `assets/charts.js` draws them, and the legend summarizes them.

use maud::{Markup, html};
use serde_json::json;

use super::{DAY, SHORT, short};
use crate::text::{clipped, figure};

/// The series that have a fixed color in `assets/charts.css`, with its class.
const COLORS: [(&str, &str); 8] = [
    ("4xx", "client-errors"),
    ("Client", "client-errors"),
    ("Throttles", "client-errors"),
    ("5xx", "server-errors"),
    ("Execution", "server-errors"),
    ("Errors", "server-errors"),
    ("Base", "base"),
    ("Canary", "canary"),
];
/// Maximum number of series that have different colors.
pub(crate) const MAX_SERIES: usize = 6;
/// Maximum number of events in a chart. The latest ones are kept.
const MAX_EVENTS: usize = 30;

/// An event that charts mark with a vertical line: its time in seconds since 1970, and its text.
pub(crate) type Event = (i64, String);

/// The time axis of a chart.
#[derive(Default)]
pub(crate) struct Axis<'a> {
    /// The limits of periods with different lengths, in seconds since 1970; one more than there are
    /// periods. If it is empty, the chart's `start` and `period` apply.
    pub(crate) edges: &'a [f64],
    /// The events to mark.
    pub(crate) events: &'a [Event],
    /// Whether zooming loads the page with the selected range.
    pub(crate) follows_range: bool,
}

/// A chart of series that have the same periods.
pub(crate) struct Chart {
    /// The subject. It may end with a unit in parentheses.
    pub(crate) title: String,
    /// The start of the first period, in seconds since 1970.
    pub(crate) start: i64,
    /// The length of a period, in seconds.
    pub(crate) period: i64,
    /// Whether the values are counts. Counts get stacked bars and a total, others lines and a peak.
    pub(crate) counts: bool,
    /// Names, and the value of each period.
    pub(crate) series: Vec<(String, Vec<Option<f64>>)>,
}

impl Chart {
    /// Adds a count to the period of a time. Of other values, the highest is kept.
    pub(crate) fn add(&mut self, series: usize, time: i64, value: f64) {
        let at = usize::try_from((time - self.start).div_euclid(self.period)).unwrap_or(usize::MAX);
        if let Some(known) = self.series[series].1.get_mut(at) {
            *known = Some(
                known.map_or(value, |it| if self.counts { it + value } else { it.max(value) }),
            );
        }
    }

    /// The chart without events.
    pub(crate) fn render(&self) -> Markup {
        self.render_on(&Axis::default())
    }

    /// The chart on this axis.
    pub(crate) fn render_on(&self, axis: &Axis<'_>) -> Markup {
        let with_unit = self.title.strip_suffix(')').and_then(|it| it.rsplit_once(" ("));
        let unit = with_unit.map(|(_, unit)| unit).filter(|it| matches!(*it, "ms" | "%"));
        let periods = self.series.first().map_or(0, |(_, values)| values.len());
        let edges: Vec<f64> = match axis.edges {
            [] => (0..=periods as i64).map(|at| (self.start + at * self.period) as f64).collect(),
            given => given.to_vec(),
        };
        let shown = edges[0].floor()..=edges[edges.len() - 1];
        let mut events: Vec<_> =
            axis.events.iter().filter(|(time, _)| shown.contains(&(*time as f64))).collect();
        events.sort();
        let series = self.series.iter().enumerate().map(|(number, (name, values))| {
            json!({"name": clipped(name, SHORT), "color": color(number, name), "values": values})
        });
        let data = json!({
            "title": clipped(&self.title, SHORT),
            "unit": unit.unwrap_or_default(),
            "edges": edges,
            "period": self.period,
            "counts": self.counts,
            "followsRange": axis.follows_range,
            "series": series.collect::<Vec<_>>(),
            "events": events[events.len().saturating_sub(MAX_EVENTS)..],
        });
        html! {
            figure.chart {
                figcaption {
                    (short(&self.title))
                    @if self.counts && !self.title.contains(" per ") {
                        span.muted { " per " (period(self.period)) }
                    }
                }
                ul.legend.lines[!self.counts] {
                    @for (number, (name, values)) in self.series.iter().enumerate() {
                        li.(color(number, name)) {
                            (short(name)) ": " (self.summary(values, unit))
                        }
                    }
                }
                div.plot data-module="charts" data-chart=(data.to_string()) {}
            }
        }
    }

    fn summary(&self, values: &[Option<f64>], unit: Option<&str>) -> String {
        let values = values.iter().flatten().copied();
        if self.counts {
            return format!("{} total", figure(values.sum()));
        }
        let peak = |it| format!("peak {} {}", figure(it), unit.unwrap_or_default());
        values.reduce(f64::max).map_or("no data".to_owned(), peak)
    }
}

fn color(number: usize, name: &str) -> String {
    let fixed = COLORS.iter().find(|(known, _)| *known == name);
    fixed.map_or_else(|| format!("series{}", number % MAX_SERIES), |it| it.1.to_owned())
}

/// A period as it follows the word "per".
fn period(seconds: i64) -> String {
    let units = [(DAY, "day"), (3600, "hour"), (60, "minute")];
    let (size, unit) = units.into_iter().find(|it| seconds % it.0 == 0).unwrap_or((1, "second"));
    if seconds == size { unit.to_owned() } else { format!("{} {unit}s", seconds / size) }
}
