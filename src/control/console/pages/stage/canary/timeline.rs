//! The charts of the base and the canary over the course of a rollout.

use crate::pages::prelude::*;
use crate::view::chart::{Axis, Chart, Event};

/// Reads a value from one side of a point of the timeline.
type Measure = fn(&Value) -> Option<f64>;

const CHARTS: [(&str, Measure); 5] = [
    ("5xx responses (%)", |side| side["errorRate"].as_f64()),
    ("4xx responses (%)", |side| side["clientErrorRate"].as_f64()),
    ("Requests per second", |side| {
        let seconds = side["seconds"].as_f64().filter(|seconds| *seconds > 0.0)?;
        Some(side.number("requests") / seconds)
    }),
    ("Median latency (ms)", |side| side["p50"].as_f64()),
    ("p99 latency (ms)", |side| side["p99"].as_f64()),
];

/// A chart for each measure, with a mark for each decision.
pub(super) fn charts(rollout: &Value) -> Markup {
    let points = rollout.list("timeline");
    let Some(first) = points.first() else {
        return view::empty(
            "The charts start with the first comparison of the base and the canary.",
        );
    };
    // A point covers the time since the previous point.
    let start = first.number("at") / 1e3 - first.number("base/seconds").max(1.0);
    let ends = points.iter().map(|point| point.number("at") / 1e3);
    let edges: Vec<f64> = [start].into_iter().chain(ends).collect();
    let event = |decision: &Value| {
        let action = text::capitalized(&decision.str("action").replace('-', " "));
        let text = format!("{action}: {} %", decision.text("percentTraffic"));
        Some((view::seconds(&decision["at"])?, text)).filter(|_| decision["action"] != "held")
    };
    let events: Vec<Event> = rollout.list("decisions").iter().filter_map(event).collect();
    let axis = Axis { edges: &edges, events: &events, follows_range: false };
    let chart = |title: &str, series| {
        let (title, start) = (title.to_owned(), start as i64);
        Chart { title, start, period: 1, counts: false, series }.render_on(&axis)
    };
    let shares = points.iter().map(|point| point["percentTraffic"].as_f64()).collect();
    html! {
        div.charts {
            @for (title, measure) in CHARTS {
                @let values = |side: &str| points.iter().map(|it| measure(&it[side])).collect();
                @let (base, canary) = (values("base"), values("canary"));
                (chart(title, vec![("Base".into(), base), ("Canary".into(), canary)]))
            }
            (chart("Canary traffic (%)", vec![("Canary".into(), shares)]))
        }
    }
}
