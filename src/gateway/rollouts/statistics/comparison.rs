//! The measured difference of both sides, over one step or several.

use serde::{Deserialize, Serialize};

/// What one side says by one criterion in one step.
#[derive(Clone, Copy, Debug)]
pub(super) struct Side {
    /// Requests that were answered.
    pub(super) requests: f64,
    /// Those of them that failed, or were slow.
    pub(super) events: f64,
    /// What is compared with the tolerance: a rate in percent, or a latency in milliseconds.
    pub(super) value: f64,
}

impl Side {
    /// Of requests some of which have failed.
    pub(super) fn rate(requests: u64, errors: u64) -> Self {
        // A request may be counted a moment before its error, or after it.
        let (requests, events) = (requests as f64, errors.min(requests) as f64);
        Self { requests, events, value: 100.0 * events / requests.max(1.0) }
    }
}

/// What both sides say by one criterion in one step.
#[derive(Clone, Copy, Debug)]
pub(super) struct Sample {
    pub(super) base: Side,
    pub(super) canary: Side,
}

/// The averages of both sides over several steps. Both have the same weights: otherwise a rate that
/// changes with time would look like a difference of the sides, whose shares change as well.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Comparison {
    weight: f64,
    base: f64,
    canary: f64,
    /// Failures of the canary beyond those that it would have with the base's rate.
    excess: f64,
    /// The variance of that number if both sides are alike.
    variance: f64,
}

impl Comparison {
    pub(super) fn of(samples: &[Sample]) -> Self {
        let mut sum = Self::default();
        samples.iter().for_each(|sample| sum.add(sample));
        sum
    }

    /// Adds a step. One in which a side had no requests says nothing.
    pub(super) fn add(&mut self, Sample { base, canary }: &Sample) {
        if base.requests == 0.0 || canary.requests == 0.0 {
            return;
        }
        // The weights of Mantel and Haenszel.
        let weight = base.requests * canary.requests / (base.requests + canary.requests);
        self.weight += weight;
        self.base += weight * base.value;
        self.canary += weight * canary.value;
        let rate = base.events / base.requests;
        self.excess += canary.events - canary.requests * rate;
        let spread = canary.requests * (1.0 + canary.requests / base.requests);
        self.variance += spread * rate * (1.0 - rate);
    }

    /// Adds other steps, or other routes.
    pub(super) fn merge(&mut self, other: &Self) {
        self.weight += other.weight;
        self.base += other.base;
        self.canary += other.canary;
        self.excess += other.excess;
        self.variance += other.variance;
    }

    pub(super) fn is_empty(&self) -> bool {
        self.weight == 0.0
    }

    /// The base's average.
    pub(super) fn base(&self) -> f64 {
        self.average(self.base)
    }

    /// The canary's average.
    pub(super) fn canary(&self) -> f64 {
        self.average(self.canary)
    }

    /// Rounded, because a rate of 100 percent must not exceed a tolerance of 100 points.
    fn average(&self, sum: f64) -> f64 {
        if self.is_empty() { 0.0 } else { (sum / self.weight * 1e9).round() / 1e9 }
    }

    /// Whether chance alone makes such an excess in one of six healthy canaries or more: it is at
    /// most one standard deviation.
    pub(super) fn is_chance(&self) -> bool {
        self.excess <= self.variance.sqrt()
    }
}
