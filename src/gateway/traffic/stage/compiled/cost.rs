//! The cost of a route, compiled.

use std::sync::Arc;

use turnpike_mapping::cost_scanner::PathMatcher;
use turnpike_model::cost::{Cost, CostSource};

/// The cost of a route that has one of its own.
pub(crate) struct CompiledCost {
    pub(crate) cost: Cost,
    /// Set if the cost is in the response's body.
    pub(crate) paths: Option<PathMatcher>,
}

impl CompiledCost {
    pub(super) fn new(cost: &Cost) -> Arc<Self> {
        let paths = match cost.source() {
            Some(CostSource::Json(paths)) => Some(PathMatcher::new(paths)),
            Some(CostSource::Header(_)) | None => None,
        };
        Arc::new(Self { cost: cost.clone(), paths })
    }
}
