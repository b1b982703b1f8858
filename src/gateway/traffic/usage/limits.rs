//! What a usage plan allows each of its keys.

use serde::{Deserialize, Serialize};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::{Measure, Throttle, UsagePlan, Verb};
use turnpike_model::tags::{AVAILABILITY_TAG, PREFER_SERVING};
use turnpike_observe::plan_metrics::PlanMetrics;

/// A plan's limits, shared by all of its keys that are in use.
pub(crate) struct Limits {
    pub(crate) plan: UsagePlan,
    pub(crate) measure: Measure,
    pub(crate) metrics: PlanMetrics,
}

/// The refill rate and the size of a token bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Rate {
    /// Requests per second.
    pub(crate) per_second: f64,
    /// Requests that may come at once.
    pub(crate) burst: i64,
}

impl Limits {
    pub(crate) fn new(plan: UsagePlan) -> Self {
        Self { measure: plan.measure(), metrics: PlanMetrics::new(plan.id.as_str()), plan }
    }

    /// The rate of each key, over all stages.
    pub(crate) fn rate(&self) -> Option<Rate> {
        self.plan.throttle.as_ref().and_then(Rate::new)
    }

    /// The rates of each key for single methods of a stage, by path and verb.
    pub(crate) fn methods(&self, api: &ApiId, stage: &StageName) -> Vec<(String, Verb, Rate)> {
        let stage = self.plan.api_stages.iter().find(|one| one.api == *api && one.stage == *stage);
        let throttles = stage.into_iter().flat_map(|stage| &stage.throttle);
        let read = |(key, throttle): (&String, &Throttle)| {
            let (path, verb) = key.rsplit_once('/')?;
            let path = path.replace("~1", "/").replace("~0", "~");
            let path = format!("/{}", path.trim_matches('/'));
            Some((path, Verb::parse(verb)?, Rate::new(throttle)?))
        };
        throttles.filter_map(read).collect()
    }

    /// Whether requests are served without a token while the cluster can't agree on leases.
    pub(crate) fn prefers_serving(&self) -> bool {
        self.plan.tags.get(AVAILABILITY_TAG).is_some_and(|it| it == PREFER_SERVING)
    }
}

impl Rate {
    /// None if the rate is missing or negative: then it does not limit. Without a burst, a second's
    /// requests may come at once.
    fn new(throttle: &Throttle) -> Option<Self> {
        let per_second = throttle.rate_limit.filter(|rate| *rate >= 0.0)?;
        let burst = throttle
            .burst_limit
            .filter(|burst| *burst >= 0)
            .unwrap_or_else(|| (per_second.ceil() as i64).max(1));
        Some(Self { per_second, burst })
    }
}

/// A plan with this quota, for tests.
#[cfg(test)]
pub(crate) fn trial_plan(quota: turnpike_model::rest::Quota) -> UsagePlan {
    UsagePlan {
        id: turnpike_model::id::UsagePlanId::new("plan"),
        name: "plan".to_owned(),
        description: None,
        product_code: None,
        created: 0,
        api_stages: Vec::new(),
        throttle: None,
        quota: Some(quota),
        tags: std::collections::BTreeMap::new(),
    }
}
