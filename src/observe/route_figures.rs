//! A rollout's measurements of each route. They exist only while a stage has a rollout.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::mirror_figures::{MirrorFigures, Occurrences};
use crate::side_figures::SideFigures;

/// Maximum number of routes of a stage that a node measures separately. A route takes at most 7 KB
/// for its two histograms.
pub const MAX_MEASURED_ROUTES: usize = 2000;
/// Maximum number of routes in a message between nodes, and in a stored rollout. The busiest routes
/// are kept, which includes every route with at least half a percent of the requests.
pub const MAX_REPORTED_ROUTES: usize = 200;
/// The name under which the routes beyond either limit are measured together.
pub const OTHER_ROUTES: &str = "(other routes)";
/// The name for requests that match no route of either deployment.
pub const NO_ROUTE: &str = "(no route)";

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
}

/// The responses of one side on one route.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RouteSide {
    /// The counts. Latencies are recorded only for [comparable](Served::latency) responses.
    pub figures: SideFigures,
    /// Responses with the status 401 or 403.
    pub denied: u64,
    /// Requests that were rejected because this side has no route for them.
    pub lost: u64,
}

/// The result of one request.
#[derive(Clone, Copy, Debug, Default)]
pub struct Served {
    /// The response's status.
    pub status: u16,
    /// Whether the base has a route for the request, and the side that served it has none.
    pub is_lost: bool,
    /// Whether the integration failed.
    pub integration_failed: bool,
    /// Bit `i` is set if the request failed according to the plan's `i`-th watched variable.
    pub counted: u8,
    /// The latency, unless the response is an error or came from the cache. Both are fast, and
    /// would make the other side look slow.
    pub latency: Option<Duration>,
}

impl RouteSide {
    /// Records a request.
    pub fn record(&mut self, served: Served) {
        let figures = &mut self.figures;
        figures.requests += 1;
        // A gateway response can give a missing route any status.
        figures.client_errors += u64::from(served.is_lost || (400..500).contains(&served.status));
        figures.server_errors += u64::from(served.status >= 500);
        figures.integration_errors += u64::from(served.integration_failed);
        for (bit, count) in figures.counted.iter_mut().enumerate() {
            *count += u64::from(served.counted >> bit & 1);
        }
        if let Some(latency) = served.latency {
            figures.latencies.add(latency, 1);
        }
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
    /// Adds the measurements of another node or step.
    pub fn merge(&mut self, other: &Self) {
        self.base.merge(&other.base);
        self.canary.merge(&other.canary);
        self.mirror.merge(&other.mirror);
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
        let size = bincode::serialize(&kept).expect("a message").len();
        assert!(size <= 200_000, "{size} bytes");
    }
}
