//! What is compared, and what an operator tolerates.

use std::fmt;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use turnpike_observe::side_figures::{MAX_COUNTED, SideFigures};

use super::comparison::{Sample, Side};

/// What a canary may not do worse than its base. What is not set is not compared.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Criteria {
    /// Tolerated excess of the rate of 5xx responses, in percentage points.
    pub max_error_rate: Option<f64>,
    /// Tolerated excess of the rate of 4xx responses, in percentage points.
    pub max_client_error_rate: Option<f64>,
    /// Tolerated excess of the rate of failed integrations, in percentage points.
    pub max_integration_error_rate: Option<f64>,
    /// Tolerated excess of the rate of requests that failed by each of the operator's own fields,
    /// in percentage points.
    pub max_counted: [Option<f64>; MAX_COUNTED],
    /// Tolerated excess of the median latency, in percent of the base's.
    pub p50: Option<f64>,
    /// Tolerated excess of the latency's 90th percentile, in percent of the base's.
    pub p90: Option<f64>,
    /// Tolerated excess of the latency's 95th percentile, in percent of the base's.
    pub p95: Option<f64>,
    /// Tolerated excess of the latency's 99th percentile, in percent of the base's.
    pub p99: Option<f64>,
    /// Successful responses that the canary needs in a step before its share can grow.
    pub min_requests: u64,
}

impl Default for Criteria {
    fn default() -> Self {
        Self {
            max_error_rate: None,
            max_client_error_rate: None,
            max_integration_error_rate: None,
            max_counted: [None; MAX_COUNTED],
            p50: None,
            p90: None,
            p95: None,
            p99: None,
            min_requests: 200,
        }
    }
}

/// One thing in which a canary and its base are compared.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Criterion {
    /// The rate of 5xx responses.
    ErrorRate,
    /// The rate of 4xx responses.
    ClientErrorRate,
    /// The rate of failed integrations.
    IntegrationErrorRate,
    /// The rate of failures by the operator's field with this index.
    Counted(usize),
    /// The median latency.
    P50,
    /// The latency's 90th percentile.
    P90,
    /// The latency's 95th percentile.
    P95,
    /// The latency's 99th percentile.
    P99,
}

/// Share of healthy canaries that may be rolled back by all criteria together, as the test computes
/// it. In fact it is about half of that: errors come whole, and a look is taken only every ten
/// seconds, so the evidence has mostly passed the limit by some way when it is seen to.
const FALSE_ALARMS: f64 = 1.0 / 60.0;

/// Part of it that the error rate gets, if there are other criteria beside it.
const ERROR_RATE_PART: f64 = 0.9;

/// Part of it that the error rate gets in the default plan. The rest keeps that plan, together with
/// its comparisons of routes, well below one false alarm in 100 rollouts.
const DEFAULT_PART: f64 = 0.75;

/// The default tolerance for 4xx responses, which callers cause most of, and for 5xx responses in a
/// plan that names other criteria. In percentage points.
pub(crate) const WIDE_TOLERANCE: f64 = 10.0;

/// Evidence needed by a rate of errors with a wide tolerance. Chance rarely exceeds such a tolerance,
/// so this criterion takes no part of [`FALSE_ALARMS`], and does not slow down the others.
const WIDE_EVIDENCE: f64 = 1000.0;

impl Criteria {
    /// The same criteria with at least these tolerances, in percentage points and in percent.
    pub(crate) fn widened(&self, rates: f64, latencies: f64) -> Self {
        let rate = |tolerance: Option<f64>| tolerance.map(|it| it.max(rates));
        let latency = |tolerance: Option<f64>| tolerance.map(|it| it.max(latencies));
        Self {
            max_error_rate: rate(self.max_error_rate),
            max_client_error_rate: rate(self.max_client_error_rate),
            max_integration_error_rate: rate(self.max_integration_error_rate),
            max_counted: self.max_counted.map(rate),
            p50: latency(self.p50),
            p90: latency(self.p90),
            p95: latency(self.p95),
            p99: latency(self.p99),
            min_requests: self.min_requests,
        }
    }

    /// The number of successful responses from a side's integrations. A plan that does not compare
    /// 4xx responses accepts them as successes.
    pub(crate) fn successes(&self, side: &SideFigures) -> u64 {
        let rejected = self.max_client_error_rate.map_or(0, |_| side.admitted_client_errors());
        side.admitted().saturating_sub(side.failures() + rejected)
    }

    /// The criteria that are set, each with its tolerance.
    pub(super) fn chosen(&self) -> impl Iterator<Item = (Criterion, f64)> {
        let rates = [
            (Criterion::ErrorRate, self.max_error_rate),
            (Criterion::ClientErrorRate, self.max_client_error_rate),
            (Criterion::IntegrationErrorRate, self.max_integration_error_rate),
        ];
        let counted = self.max_counted.into_iter().enumerate();
        let counted = counted.map(|(index, tolerance)| (Criterion::Counted(index), tolerance));
        let latencies = [
            (Criterion::P50, self.p50),
            (Criterion::P90, self.p90),
            (Criterion::P95, self.p95),
            (Criterion::P99, self.p99),
        ];
        let all = rates.into_iter().chain(counted).chain(latencies);
        all.filter_map(|(criterion, tolerance)| Some((criterion, tolerance?)))
    }

    /// The evidence from which on a canary is worse by `criterion`: the more criteria there are,
    /// the more each has to show.
    pub(super) fn evidence_needed(&self, criterion: Criterion) -> f64 {
        let is_wide = |criterion| {
            criterion == Criterion::ClientErrorRate
                && self.max_client_error_rate.is_some_and(|it| it >= WIDE_TOLERANCE)
        };
        let shares = |other| other != Criterion::ErrorRate && !is_wide(other);
        let others = self.chosen().filter(|(other, _)| shares(*other)).count();
        let error_rate = self.max_error_rate.filter(|it| others == 0 || *it < WIDE_TOLERANCE);
        if is_wide(criterion) || criterion == Criterion::ErrorRate && error_rate.is_none() {
            return WIDE_EVIDENCE;
        }
        let part = match (criterion, error_rate) {
            (Criterion::ErrorRate, _) if others == 0 => DEFAULT_PART,
            (Criterion::ErrorRate, _) => ERROR_RATE_PART,
            (_, Some(_)) => (1.0 - ERROR_RATE_PART) / others as f64,
            (_, None) => 1.0 / others as f64,
        };
        1.0 / (FALSE_ALARMS * part)
    }
}

impl Criterion {
    /// The quantile that a criterion of latency compares.
    pub(crate) fn quantile(self) -> Option<f64> {
        match self {
            Self::P50 => Some(0.5),
            Self::P90 => Some(0.9),
            Self::P95 => Some(0.95),
            Self::P99 => Some(0.99),
            Self::ErrorRate
            | Self::ClientErrorRate
            | Self::IntegrationErrorRate
            | Self::Counted(_) => None,
        }
    }

    /// The highest value of the canary that is tolerated beside that of the base.
    pub(super) fn tolerated(self, base: f64, tolerance: f64) -> f64 {
        let tolerance = tolerance.max(0.0);
        if self.quantile().is_some() { base * (1.0 + tolerance / 100.0) } else { base + tolerance }
    }

    /// What the figures of a step say.
    pub(super) fn sample(self, base: &SideFigures, canary: &SideFigures) -> Sample {
        if let Some(q) = self.quantile() {
            return slower_than(base, canary, q, |quantile| quantile);
        }
        let requests = |side: &SideFigures| match self {
            // Rejected requests cannot fail, and would dilute the rate.
            Self::ErrorRate | Self::IntegrationErrorRate => side.admitted(),
            // During an outage, requests that would get 4xx fail too.
            Self::ClientErrorRate => side.requests.saturating_sub(side.server_errors),
            _ => side.requests,
        };
        // The base rejects all requests for a new route, but it still fails none of them.
        let of_base = if base.admitted() == 0 { base.requests } else { requests(base) };
        Sample {
            base: Side::rate(of_base, self.errors(base)),
            canary: Side::rate(requests(canary), self.errors(canary)),
        }
    }

    /// The requests that have failed by a criterion that compares rates.
    fn errors(self, side: &SideFigures) -> u64 {
        match self {
            Self::ErrorRate => side.server_errors,
            Self::ClientErrorRate => side.client_errors,
            Self::IntegrationErrorRate => side.integration_errors,
            Self::Counted(index) => side.counted.get(index).copied().unwrap_or(0),
            Self::P50 | Self::P90 | Self::P95 | Self::P99 => 0,
        }
    }
}

/// Counts the requests that took longer than a limit, and measures a quantile. `limit` computes the
/// limit from the base's quantile, both in milliseconds.
pub(super) fn slower_than(
    base: &SideFigures,
    canary: &SideFigures,
    q: f64,
    limit: impl Fn(f64) -> f64,
) -> Sample {
    let millis = limit(base.latencies.quantile(q).as_secs_f64() * 1e3);
    let limit = Duration::from_secs_f64(millis / 1e3);
    let side = |figures: &SideFigures| Side {
        requests: figures.latencies.total() as f64,
        events: figures.latencies.above(limit) as f64,
        value: figures.latencies.quantile(q).as_secs_f64() * 1e3,
    };
    let mut base = side(base);
    // The limit was chosen so that few of the base's requests are above it. One more makes up for
    // that.
    if base.requests > 0.0 {
        base.requests += 1.0;
        base.events += 1.0;
    }
    Sample { base, canary: side(canary) }
}

impl fmt::Display for Criterion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::ErrorRate => f.write_str("5xx responses"),
            Self::ClientErrorRate => f.write_str("4xx responses"),
            Self::IntegrationErrorRate => f.write_str("failed integrations"),
            Self::Counted(index) => write!(f, "failures by field {}", index + 1),
            Self::P50 => f.write_str("median latency"),
            Self::P90 => f.write_str("90th percentile latency"),
            Self::P95 => f.write_str("95th percentile latency"),
            Self::P99 => f.write_str("99th percentile latency"),
        }
    }
}
