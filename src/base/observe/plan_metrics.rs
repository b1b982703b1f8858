//! The counters of one usage plan. Their names are in [`metrics`](super::metrics).

use std::sync::OnceLock;

use metrics::{Counter, counter, gauge};

use super::metrics::{
    LEASES, PLAN_REQUESTS, PLAN_UNITS, PLANS_CUT_OFF, QUOTA_CROSSED, QUOTA_STRANDED, QUOTA_WAITS,
    RATE_WAITS,
};

/// The counters of one usage plan.
pub struct PlanMetrics {
    plan: String,
    allowed: Counter,
    throttled: Counter,
    refused: Counter,
    undecided: Counter,
    unavailable: Counter,
    leases: Counter,
    waits: Counter,
    rate_waits: Counter,
    stranded: Counter,
    /// Created at the first charge, so that plans which count requests have no series.
    units: OnceLock<Counter>,
}

impl PlanMetrics {
    /// The counters of the plan with this id.
    pub fn new(plan: &str) -> Self {
        let of = |outcome: &'static str| counter!(PLAN_REQUESTS.name, "plan" => plan.to_owned(), "outcome" => outcome);
        Self {
            plan: plan.to_owned(),
            allowed: of("allowed"),
            throttled: of("throttled"),
            refused: of("refused"),
            undecided: of("undecided"),
            unavailable: of("unavailable"),
            leases: counter!(LEASES.name, "plan" => plan.to_owned()),
            waits: counter!(QUOTA_WAITS.name, "plan" => plan.to_owned()),
            rate_waits: counter!(RATE_WAITS.name, "plan" => plan.to_owned()),
            stranded: counter!(QUOTA_STRANDED.name, "plan" => plan.to_owned()),
            units: OnceLock::new(),
        }
    }

    /// Counts a request that passed.
    pub fn allowed(&self) {
        self.allowed.increment(1);
    }

    /// Counts the cost of a request.
    pub fn charged(&self, units: u64) {
        let counter = || counter!(PLAN_UNITS.name, "plan" => self.plan.clone());
        self.units.get_or_init(counter).increment(units);
    }

    /// Counts a request that exceeded a rate.
    pub fn throttled(&self) {
        self.throttled.increment(1);
    }

    /// Counts a request whose quota was used up.
    pub fn refused(&self) {
        self.refused.increment(1);
    }

    /// Counts a request that was refused because no node could say in time whether its quota was
    /// used up.
    pub fn undecided(&self) {
        self.undecided.increment(1);
    }

    /// Counts a request within its rate limit that was rejected because members were unreachable.
    pub fn unavailable(&self) {
        self.unavailable.increment(1);
    }

    /// Counts a lease that was taken.
    pub fn leased(&self) {
        self.leases.increment(1);
    }

    /// Counts a request that had to wait for a lease.
    pub fn waited(&self) {
        self.waits.increment(1);
    }

    /// Counts a request that waited for another node to check its rate limit.
    pub fn waited_for_rate(&self) {
        self.rate_waits.increment(1);
    }

    /// Counts quota that is withheld for silent or lost nodes.
    pub fn stranded(&self, tokens: u64) {
        self.stranded.increment(tokens);
    }

    /// Counts a key that has reached a threshold of its quota, in percent.
    pub fn crossed(&self, percent: u64) {
        counter!(QUOTA_CROSSED.name, "plan" => self.plan.clone(), "percent" => percent.to_string())
            .increment(1);
    }
}

/// Counts a plan in the gauge of those that cannot report their counts, until that is over or this is
/// dropped.
#[derive(Default)]
pub struct CutOff {
    is_counted: bool,
}

impl CutOff {
    /// Notes whether the plan is cut off now.
    pub fn set(&mut self, is_cut_off: bool) {
        match (self.is_counted, is_cut_off) {
            (false, true) => gauge!(PLANS_CUT_OFF.name).increment(1),
            (true, false) => gauge!(PLANS_CUT_OFF.name).decrement(1),
            (false, false) | (true, true) => {}
        }
        self.is_counted = is_cut_off;
    }
}

impl Drop for CutOff {
    fn drop(&mut self) {
        self.set(false);
    }
}
