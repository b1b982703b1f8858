//! The measurements of both sides over time, for charts.
//!
//! The leader adds a point with each comparison. It keeps new points in memory and stores them with
//! the next decision, so that a comparison needs no commit.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use turnpike_model::id::{ApiId, StageName};
use turnpike_observe::side_figures::SideFigures;

use crate::statistics::Step;

/// Maximum number of points of a rollout.
const MAX_POINTS: usize = 120;

/// The measurements between two comparisons.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Point {
    /// The end of the period, in milliseconds since 1970.
    pub at: u64,
    /// The canary's share.
    pub percent_traffic: f64,
    /// The base's measurements.
    pub base: Period,
    /// The canary's measurements.
    pub canary: Period,
}

/// The measurements of one side. Rates are in percent and latencies in milliseconds. Both are
/// absent without requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Period {
    requests: u64,
    seconds: f64,
    error_rate: Option<f64>,
    client_error_rate: Option<f64>,
    p50: Option<f64>,
    p99: Option<f64>,
}

impl Period {
    fn between(before: &SideFigures, now: &SideFigures, length: Duration) -> Self {
        let requests = now.requests.saturating_sub(before.requests);
        let rate = |now: u64, before: u64| {
            let errors = now.saturating_sub(before).min(requests);
            (requests > 0).then(|| 100.0 * errors as f64 / requests as f64)
        };
        let latencies = now.latencies.since(&before.latencies);
        let latency =
            |q| (latencies.total() > 0).then(|| latencies.quantile(q).as_micros() as f64 / 1e3);
        Self {
            requests,
            seconds: length.as_secs_f64(),
            error_rate: rate(now.server_errors, before.server_errors),
            client_error_rate: rate(now.client_errors, before.client_errors),
            p50: latency(0.5),
            p99: latency(0.99),
        }
    }
}

/// Appends the points that are later than `start` and than the last point. At the limit, the point
/// whose neighbors are closest is removed, so that the points stay evenly spread.
pub(crate) fn extend(points: &mut Vec<Point>, more: &[Point], start: u64) {
    for point in more {
        if point.at > points.last().map_or(start, |last| last.at) {
            points.push(point.clone());
        }
        if points.len() > MAX_POINTS {
            let gap = |at: &usize| points[at + 1].at - points[at - 1].at;
            points.remove((1..MAX_POINTS).min_by_key(gap).unwrap_or(1));
        }
    }
}

/// The points that this node has made as the leader, by stage.
#[derive(Default)]
pub(crate) struct Timelines(Mutex<HashMap<(ApiId, StageName), Recent>>);

#[derive(Default)]
struct Recent {
    points: Vec<Point>,
    /// The number, the age and the totals of the measurement at the previous comparison.
    last: (u64, Duration, Step),
}

impl Timelines {
    /// Adds a point for what a measurement has counted since the previous call.
    pub(crate) fn add(
        &self,
        place: (&ApiId, &StageName),
        now: (u64, Duration, Step),
        at: u64,
        is_decisive: bool,
    ) {
        let mut all = self.0.lock();
        let recent = all.entry((place.0.clone(), place.1.clone())).or_default();
        let (measurement, age, step) = &now;
        if recent.last.0 != *measurement {
            recent.last = Default::default();
        }
        let (length, before) = (age.saturating_sub(recent.last.1), &recent.last.2);
        // A comparison follows each decision at once, before there is anything to show.
        if length < Duration::from_millis(500) && !is_decisive {
            return;
        }
        let point = Point {
            at,
            percent_traffic: step.share,
            base: Period::between(&before.base, &step.base, length),
            canary: Period::between(&before.canary, &step.canary, length),
        };
        extend(&mut recent.points, &[point], 0);
        recent.last = now;
    }

    /// The points of a stage.
    pub(crate) fn points(&self, api: &ApiId, stage: &StageName) -> Vec<Point> {
        let all = self.0.lock();
        all.get(&(api.clone(), stage.clone())).map(|it| it.points.clone()).unwrap_or_default()
    }

    /// Removes and returns the points of a stage whose rollout is not running.
    pub(crate) fn take(&self, api: &ApiId, stage: &StageName) -> Vec<Point> {
        let recent = self.0.lock().remove(&(api.clone(), stage.clone()));
        recent.map(|recent| recent.points).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_timeline_keeps_both_ends_and_has_no_large_gap() {
        let all: Vec<_> = (1..=5000).map(|at| Point { at, ..Point::default() }).collect();
        let mut points = Vec::new();
        extend(&mut points, &all, 0);
        extend(&mut points, &all, 0);
        assert_eq!((points.len(), points[0].at, points[MAX_POINTS - 1].at), (MAX_POINTS, 1, 5000));
        assert!(points.windows(2).all(|pair| pair[1].at - pair[0].at < 130));
    }
}
