//! A rollout's measurements of each route. They exist only while a stage has a rollout.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::mirror_figures::{MirrorFigures, Occurrences};
pub use crate::served::Served;
use crate::side_figures::SideFigures;

/// Maximum number of routes of a stage that a node measures separately. A route takes at most 24 KB
/// for its seven histograms.
pub const MAX_MEASURED_ROUTES: usize = 2000;
/// Maximum number of routes in a message between nodes, and in a stored rollout. The busiest routes
/// are kept, which includes every route with at least half a percent of the requests.
pub const MAX_REPORTED_ROUTES: usize = 200;
/// The name under which the routes beyond either limit are measured together.
pub const OTHER_ROUTES: &str = "(other routes)";
/// A period ends after this time and this number of canary requests. The latest two are recent.
const PERIOD: (Duration, u64) = (Duration::from_secs(30), 50);

/// Measurements by the name of their route, such as `GET /pets/{id}`.
pub type ByRoute = BTreeMap<String, RouteFigures>;

/// The measurements of one route. A request belongs to the route that it matches in the base,
/// whichever side serves it, so that both sides are measured with the same kind of requests.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RouteFigures {
    /// The base's responses.
    pub base: RouteSide,
    /// The canary's responses.
    pub canary: RouteSide,
    /// Whether only the canary has the route.
    pub is_new: bool,
    /// The canary's route that receives the requests, if the canary lacks this route.
    pub falls_to: Option<String>,
    /// The results of a mirror step.
    pub mirror: MirrorFigures,
    /// The measurements of periods other than the whole step.
    #[serde(default)]
    pub periods: Periods,
}

/// A route's measurements of periods other than the whole step.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Periods {
    /// The base and the canary in the latest part of a long step. In the whole step, hours of good
    /// responses would hide a new fault.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub recent: Option<Box<[RouteSide; 2]>>,
    /// The base in all earlier steps, for a step at 100 percent.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub earlier_base: Option<Box<RouteSide>>,
    /// The number of requests that have not ended.
    #[serde(default)]
    pub open: u64,
    /// The start and the measurements of the current period.
    #[serde(skip)]
    current: Option<Box<(Duration, [RouteSide; 2])>>,
}

/// The responses of one side on one route.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RouteSide {
    /// The counts and the latencies.
    pub figures: SideFigures,
    /// Responses with the status 401 or 403.
    pub denied: u64,
    /// Requests that were rejected because this side has no route for them.
    pub lost: u64,
}

impl RouteSide {
    /// Records a request.
    pub fn record(&mut self, served: Served) {
        self.figures.record(served);
        self.denied += u64::from(!served.is_lost && matches!(served.status, 401 | 403));
        self.lost += u64::from(served.is_lost);
    }

    fn merge(&mut self, other: &Self) {
        self.figures.merge(&other.figures);
        self.denied = self.denied.saturating_add(other.denied);
        self.lost = self.lost.saturating_add(other.lost);
    }
}

impl RouteFigures {
    /// Records a caller's request. `now` counts from the start of the step.
    pub fn record(&mut self, is_canary: bool, served: Served, now: Duration) {
        let Periods { recent, current, .. } = &mut self.periods;
        let (since, canary) = current
            .as_deref()
            .map_or((Duration::ZERO, &self.canary), |(since, [_, canary])| (*since, canary));
        if now >= since + PERIOD.0 && canary.figures.requests >= PERIOD.1 {
            let ended = current.replace(Box::new((now, Default::default())));
            *recent = ended.map(|period| Box::new(period.1));
        }
        for sides in recent.as_deref_mut().into_iter().chain(current.as_mut().map(|it| &mut it.1)) {
            sides[usize::from(is_canary)].record(served);
        }
        let side = if is_canary { &mut self.canary } else { &mut self.base };
        side.record(served);
    }

    /// The figures with which the route starts the next step.
    pub fn for_next_step(&self) -> Self {
        let mut earlier = self.periods.earlier_base.clone().unwrap_or_default();
        // A mirror step measures only some kinds of the base's responses.
        if self.mirror.started == 0 {
            earlier.merge(&self.base);
        }
        let periods = Periods { earlier_base: Some(earlier), ..Periods::default() };
        Self { periods, ..Self::default() }
    }

    /// The same route with other measurements.
    pub fn with_sides(&self, [base, canary]: [RouteSide; 2]) -> Self {
        Self {
            base,
            canary,
            is_new: self.is_new,
            falls_to: self.falls_to.clone(),
            ..Self::default()
        }
    }

    /// Adds the measurements of another node or step.
    pub fn merge(&mut self, other: &Self) {
        self.base.merge(&other.base);
        self.canary.merge(&other.canary);
        self.mirror.merge(&other.mirror);
        if let Some(more) = other.periods.recent.as_deref() {
            let recent = self.periods.recent.get_or_insert_default();
            recent.iter_mut().zip(more).for_each(|(side, more)| side.merge(more));
        }
        if let Some(more) = &other.periods.earlier_base {
            self.periods.earlier_base.get_or_insert_default().merge(more);
        }
        self.periods.open += other.periods.open;
        self.is_new |= other.is_new;
        if self.falls_to.is_none() {
            self.falls_to.clone_from(&other.falls_to);
        }
    }

    /// The number of requests to both sides, including mirrored ones.
    pub fn requests(&self) -> u64 {
        let served = self.base.figures.requests.saturating_add(self.canary.figures.requests);
        served.max(self.mirror.compared)
    }
}

/// Keeps the [busiest routes](MAX_REPORTED_ROUTES), and merges the rest into [`OTHER_ROUTES`].
/// In a mirror step, suspected routes come first: merged with others, they would be tolerated.
pub fn keep_busiest(mut routes: ByRoute) -> ByRoute {
    if routes.len() <= MAX_REPORTED_ROUTES {
        return routes;
    }
    let mut others = routes.remove(OTHER_ROUTES).unwrap_or_default();
    let mut sorted: Vec<_> = routes.into_iter().collect();
    sorted.sort_by_cached_key(|(_, figures)| {
        let is_suspect = figures.mirror.differences.iter().any(Occurrences::is_suspect);
        Reverse((is_suspect, figures.requests()))
    });
    sorted.drain(MAX_REPORTED_ROUTES..).for_each(|(_, figures)| others.merge(&figures));
    (others.is_new, others.falls_to) = (false, None);
    sorted.into_iter().chain([(OTHER_ROUTES.to_owned(), others)]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mirror_figures::{Difference, Kind};

    #[test]
    fn a_rare_route_that_a_mirror_step_suspects_is_kept() {
        let mut route = RouteFigures::default();
        route.mirror.compared = 100;
        let mut routes: ByRoute =
            (0..300).map(|at| (format!("GET /{at}"), route.clone())).collect();
        let (subject, base, canary) = Default::default();
        route.mirror.compared = 1;
        route.mirror.add(&Difference { kind: Kind::LostRoute, subject, base, canary }, 1, 0);
        routes.insert("GET /rare".to_owned(), route);
        assert!(keep_busiest(routes).contains_key("GET /rare"));
    }

    #[test]
    fn a_thousand_routes_make_a_bounded_message_that_loses_no_request() {
        let route = |number: u64| {
            let mut figures = RouteFigures::default();
            for request in 0..number {
                let latency = Some(Duration::from_micros(500 + request * request));
                let side = if request % 2 == 0 { &mut figures.base } else { &mut figures.canary };
                side.record(Served { status: 200, latency, ..Served::default() });
            }
            (format!("GET /route/{number}"), figures)
        };
        let kept = keep_busiest((1..=1000).map(route).collect());
        assert_eq!(kept.len(), MAX_REPORTED_ROUTES + 1);
        assert!(kept.contains_key("GET /route/801") && !kept.contains_key("GET /route/800"));
        assert_eq!(kept.values().map(RouteFigures::requests).sum::<u64>(), 500_500);
        let size = serde_json::to_vec(&kept).expect("a message").len();
        assert!(size <= 400_000, "{size} bytes");
    }
}
