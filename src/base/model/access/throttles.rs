//! Adds the throttles of stages and usage plans to a table. No deployment has them, but a change of
//! routes can take requests past one.

use super::AccessTable;
use crate::http;
use crate::rest::{self, ApiStage, Throttle, UsagePlan, entry_of_method};
use crate::throttling::AccountThrottle;

/// What a throttle belongs to.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub enum RateHolder {
    /// The stage with this name.
    Stage(String),
    /// The usage plan with this ID.
    Plan(String),
    /// A service's file.
    File,
}

/// The settings of a token bucket.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct RateLimit {
    /// Requests per second.
    pub per_second: f64,
    /// Requests that may arrive at once.
    pub burst: i64,
}

impl RateLimit {
    /// Whether a limit, or its absence, lets more requests pass than `before`.
    pub fn is_lifted(limit: Option<&Self>, before: Option<&Self>) -> bool {
        before.is_some_and(|old| {
            limit.is_none_or(|new| new.per_second > old.per_second || new.burst > old.burst)
        })
    }

    /// A stage's limit. Every setting of a method has the account's default at AWS, even if it was
    /// only made for logs, so that value is no guard.
    pub(crate) fn of_stage(per_second: Option<f64>, burst: Option<i64>) -> Option<Self> {
        let AccountThrottle { rate_limit, burst_limit } = AccountThrottle::AWS;
        let default = Self { per_second: rate_limit, burst: burst_limit.into() };
        let per_second = per_second.unwrap_or(default.per_second);
        let limit = Self { per_second, burst: burst.unwrap_or(default.burst) };
        (limit != default && limit.per_second >= 0.0 && limit.burst >= 0).then_some(limit)
    }

    /// A usage plan's limit.
    pub fn of_plan(throttle: &Throttle) -> Option<Self> {
        let per_second = throttle.rate_limit.filter(|rate| *rate >= 0.0)?;
        let burst = throttle.burst_limit.filter(|burst| *burst >= 0);
        Some(Self { per_second, burst: burst.unwrap_or(per_second.ceil() as i64) })
    }
}

impl AccessTable {
    /// Adds the throttles of a REST API's stage.
    pub fn add_method_settings(&mut self, stage: &rest::Stage) {
        let all = &stage.method_settings;
        for (pattern, route) in &mut self.routes {
            let own = entry_of_method(all, &pattern.path, pattern.verb).map(|(_, own)| own);
            let limit = own.or(all.get("*/*")).and_then(|setting| {
                let (rate, burst) = (setting.throttling_rate_limit, setting.throttling_burst_limit);
                RateLimit::of_stage(Some(rate), Some(burst))
            });
            route.rates.extend(limit.map(|it| (RateHolder::Stage(stage.name.to_string()), it)));
        }
    }

    /// Adds the throttles of an HTTP or WebSocket API's stage.
    pub fn add_route_settings(&mut self, stage: &http::Stage) {
        for route in self.routes.values_mut() {
            let own = stage.settings_of(&route.key);
            let limit = RateLimit::of_stage(own.throttling_rate_limit, own.throttling_burst_limit);
            route.rates.extend(limit.map(|it| (RateHolder::Stage(stage.name.to_string()), it)));
        }
    }

    /// Adds the throttles that a usage plan has for one of its stages.
    pub fn add_plan(&mut self, plan: &UsagePlan, stage: &ApiStage) {
        let usual = plan.throttle.as_ref().and_then(RateLimit::of_plan);
        for (pattern, route) in self.routes.iter_mut().filter(|(_, it)| it.callers.needs_key) {
            let own = entry_of_method(&stage.throttle, &pattern.path, pattern.verb);
            let limit = own.and_then(|(_, own)| RateLimit::of_plan(own)).or(usual);
            route.rates.extend(limit.map(|it| (RateHolder::Plan(plan.id.to_string()), it)));
        }
    }
}
