//! The metrics of one side of a stage. A compiled deployment may serve the base today and the
//! canary tomorrow, so its methods have none themselves.

use std::sync::{Arc, OnceLock};

use super::deployed::Deployed;
use super::method::CompiledMethod;
use turnpike_observe::failures::FailureCounters;
use turnpike_observe::method_metrics::MethodMetrics;
use turnpike_observe::route_metrics::RouteMetrics;
use turnpike_observe::samples::Source;

/// The metrics of each method or route of one side. They are made anew whenever the stage changes,
/// which costs little: a series is looked up with its first request.
pub struct SideMetrics {
    /// The counters of the side's failures.
    pub failures: FailureCounters,
    methods: Box<[MethodMetrics]>,
    routes: Box<[RouteMetrics]>,
    /// Counts events that match no route.
    unmatched: RouteMetrics,
    /// What CloudWatch calls the side, and each method or route.
    sources: Box<[OnceLock<Arc<Source>>]>,
}

impl SideMetrics {
    pub(super) fn new(deployed: &Deployed) -> Self {
        let (methods, routes) = match deployed.routes {
            None => (deployed.size, 0),
            Some(_) => (0, deployed.size),
        };
        Self {
            failures: FailureCounters::default(),
            methods: (0..methods).map(|_| MethodMetrics::default()).collect(),
            routes: (0..routes).map(|_| RouteMetrics::default()).collect(),
            unmatched: RouteMetrics::default(),
            sources: (0..=deployed.size).map(|_| OnceLock::new()).collect(),
        }
    }

    /// Whether the side has had no request since the stage last changed.
    pub(crate) fn is_idle(&self) -> bool {
        self.failures.is_idle()
            && self.methods.iter().all(MethodMetrics::is_idle)
            && self.routes.iter().all(RouteMetrics::is_idle)
    }

    /// The metrics of a method of this side's deployment.
    pub fn method(&self, method: &CompiledMethod) -> Option<&MethodMetrics> {
        self.methods.get(method.number)
    }

    /// What CloudWatch calls a method or a route with metrics of its own, or else all the others.
    pub fn source(&self, method: Option<&CompiledMethod>) -> &OnceLock<Arc<Source>> {
        method.and_then(|method| self.sources.get(method.number + 1)).unwrap_or(&self.sources[0])
    }

    /// The metrics of a route of this side's deployment, or those for events that match none.
    pub fn route(&self, route: Option<&CompiledMethod>) -> &RouteMetrics {
        route.and_then(|route| self.routes.get(route.number)).unwrap_or(&self.unmatched)
    }
}
