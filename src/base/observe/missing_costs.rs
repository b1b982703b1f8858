//! The routes whose backends have recently responded without a valid cost.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use metrics::counter;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::metrics::COSTS_MISSING;

/// Time for which a route is remembered after its last such response. It matches `helm/alerts.yaml`.
const RECENT: Duration = Duration::from_secs(600);
/// Maximum number of routes that a node remembers.
const MAX_ROUTES: usize = 1000;

/// Identifies a route in a stage.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct RouteOfStage {
    /// The API's ID.
    pub api: String,
    /// The stage's name.
    pub stage: String,
    /// The route's key, such as `GET /rows`.
    pub route: String,
}

/// One node's record of missing costs. Clones share it.
#[derive(Clone, Default)]
pub struct MissingCosts(Arc<Mutex<BTreeMap<RouteOfStage, (Instant, String)>>>);

impl MissingCosts {
    /// Counts a response without a valid cost. `detail` describes that response.
    pub fn add(&self, route: RouteOfStage, detail: String) {
        let RouteOfStage { api, stage, route: key } = route.clone();
        counter!(COSTS_MISSING.name, "api" => api, "stage" => stage, "route" => key).increment(1);
        let mut routes = self.0.lock();
        if routes.len() < MAX_ROUTES || routes.contains_key(&route) {
            routes.insert(route, (Instant::now(), detail));
        }
    }

    /// The recent routes, each with the detail of its latest response. Older ones are forgotten.
    pub fn recent(&self) -> Vec<(RouteOfStage, String)> {
        let mut routes = self.0.lock();
        routes.retain(|_, (last, _)| last.elapsed() < RECENT);
        routes.iter().map(|(route, (_, detail))| (route.clone(), detail.clone())).collect()
    }
}
