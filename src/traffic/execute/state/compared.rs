//! The state of a request that a rollout measures.

use std::sync::Arc;

use crate::stage::RouteRecorder;

/// A request's place in the comparison of the base with the canary.
pub(crate) struct Compared {
    /// The measurements of the request's route.
    pub(crate) route: Arc<RouteRecorder>,
    /// Whether the base has a route for the request, and the canary has none.
    pub(crate) is_lost: bool,
}
