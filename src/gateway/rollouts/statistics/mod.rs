//! Whether a canary is worse than its base. `docs/internals/rollouts.md` has the test in plain words.

mod comparison;
mod criteria;
mod evidence;
mod mirror;
mod routes;
mod shifts;
#[cfg(test)]
mod simulation;
#[cfg(test)]
mod tests;
mod verdict;

use std::fmt;

use serde::{Deserialize, Serialize};
use turnpike_observe::side_figures::SideFigures;

use comparison::{Comparison, Sample};
pub(crate) use criteria::WIDE_TOLERANCE;
pub use criteria::{Criteria, Criterion};
use evidence::Evidence;
pub use mirror::{Assessment, MirrorFinding, MirrorReport};
pub(crate) use routes::Check;
pub use routes::{ALL_ROUTES, EarlierSteps, RouteFinding};
pub use shifts::EarlierShifts;
pub(crate) use shifts::Shifts;
pub use verdict::Verdict;

/// One step of a rollout so far: the figures of both sides, summed over all nodes.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// Share of the requests that the canary gets, in percent.
    pub share: f64,
    /// What the base has answered.
    pub base: SideFigures,
    /// What the canary has answered.
    pub canary: SideFigures,
}

/// The verdict on a canary, and why.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Decision {
    /// Worse if it is worse by any criterion; not worse if it is by none and all have enough.
    pub verdict: Verdict,
    /// One for each criterion.
    pub findings: Vec<Finding>,
    /// The comparisons of single routes that are above their tolerance, worst first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub routes: Vec<RouteFinding>,
    /// The route that is mainly responsible for a verdict of worse.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub route: Option<String>,
    /// The kind of fault behind a verdict of worse, such as `lost route`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<String>,
}

/// Maximum number of routes that a decision's reason names.
const MAX_NAMED: usize = 3;

impl Decision {
    /// A verdict without findings.
    pub(crate) fn of(verdict: Verdict) -> Self {
        Self { verdict, findings: Vec::new(), routes: Vec::new(), route: None, cause: None }
    }

    /// Adds the findings of routes. A single worse route makes the canary worse.
    pub(crate) fn with_routes(mut self, routes: Vec<RouteFinding>) -> Self {
        self.routes = routes::worst_first(routes);
        let main = self.blamed().first().map(|it| (it.route.clone(), it.cause.clone()));
        (self.route, self.cause) = main.unzip();
        if self.route.is_some() {
            self.verdict = Verdict::Worse;
        }
        let of_stage = self.findings.iter().find(|finding| finding.verdict == Verdict::Worse);
        self.cause = self.cause.or_else(|| Some(of_stage?.criterion.to_string()));
        self
    }

    /// The routes that are proven worse. If only the whole stage is, the route with the most
    /// evidence for the same criterion comes first.
    fn blamed(&self) -> Vec<&RouteFinding> {
        let worse = self.routes.iter().filter(|it| it.verdict == Verdict::Worse);
        let (overall, mut blamed): (Vec<_>, Vec<_>) = worse.partition(|it| it.route == ALL_ROUTES);
        let is_proven = |route: &&RouteFinding| match route.criterion {
            _ if route.is_shift => {
                route.route != ALL_ROUTES
                    && overall.iter().any(|it| it.cause == route.cause || route.falls_to.is_some())
            }
            Some(of) => {
                self.findings.iter().any(|it| it.criterion == of && it.verdict == Verdict::Worse)
            }
            None => overall.iter().any(|it| !it.is_shift) && route.route != ALL_ROUTES,
        };
        if blamed.is_empty() {
            blamed.extend(self.routes.iter().find(is_proven));
        }
        blamed.truncate(MAX_NAMED);
        blamed.extend(overall);
        blamed
    }

    /// The findings that decide the verdict, as sentences.
    pub(crate) fn reasons(&self) -> Vec<String> {
        let of_stage =
            self.findings.iter().filter(|it| it.verdict == self.verdict && !it.unmeasured);
        let of_routes = self.blamed().into_iter().map(ToString::to_string);
        of_routes.chain(of_stage.map(ToString::to_string)).collect()
    }
}

/// What the figures say by one criterion.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Finding {
    /// What was compared.
    pub criterion: Criterion,
    /// The verdict by this criterion alone.
    pub verdict: Verdict,
    /// The base's rate in percent, or its latency in milliseconds.
    pub base: f64,
    /// The canary's.
    pub canary: f64,
    /// The highest rate or latency of the canary that is tolerated beside that of the base.
    pub tolerated: f64,
    /// How many times more likely these figures are if the canary is worse than if it is like the
    /// base. It is 0 while no excess above the tolerance is measured.
    pub evidence: f64,
    /// The evidence from which on the canary counts as worse.
    pub evidence_needed: f64,
    /// Requests that the canary has answered in the current step.
    pub requests: u64,
    /// Whether the current step has nothing to compare, so that the values mean nothing.
    #[serde(default)]
    pub unmeasured: bool,
}

/// Decides on the figures of all steps so far, the current one last. The order of the steps
/// matters, and the figures of a step may grow between two calls.
pub fn decide(criteria: &Criteria, steps: &[Step]) -> Decision {
    let findings: Vec<Finding> = criteria
        .chosen()
        .map(|(criterion, tolerance)| {
            let needed = criteria.evidence_needed(criterion);
            find(criterion, tolerance, needed, criteria.min_requests, steps)
        })
        .collect();
    let requests = steps.last().map_or(0, |step| step.canary.requests);
    let without_criteria =
        if requests >= criteria.min_requests { Verdict::NotWorse } else { Verdict::NotEnoughYet };
    let verdict = findings.iter().map(|finding| finding.verdict).max().unwrap_or(without_criteria);
    Decision { findings, ..Decision::of(verdict) }
}

fn find(
    criterion: Criterion,
    tolerance: f64,
    evidence_needed: f64,
    min_requests: u64,
    steps: &[Step],
) -> Finding {
    let samples: Vec<Sample> =
        steps.iter().map(|step| criterion.sample(&step.base, &step.canary)).collect();
    let tolerated = |base: f64| criterion.tolerated(base, tolerance);
    let Evidence { odds, since } = Evidence::of(&samples, tolerated);
    let requests = steps.last().map_or(0, |step| step.canary.requests);
    let is_within = |samples: &[Sample]| {
        let compared = Comparison::of(samples);
        if compared.is_empty() {
            // A base that only fails has no latencies, and must not hold back its repair.
            return steps.last().is_some_and(|step| step.base.requests > 0);
        }
        compared.canary() <= tolerated(compared.base())
            || requests >= min_requests.saturating_mul(PATIENCE) && compared.is_chance()
    };
    let current = samples.len().saturating_sub(1);
    let verdict = if odds >= evidence_needed {
        Verdict::Worse
    } else if requests >= min_requests && is_within(&samples[current..]) && is_within(&samples) {
        Verdict::NotWorse
    } else {
        Verdict::NotEnoughYet
    };
    let shown = Comparison::of(
        &samples[since.filter(|_| verdict != Verdict::NotWorse).unwrap_or(current)..],
    );
    Finding {
        criterion,
        verdict,
        base: shown.base(),
        canary: shown.canary(),
        tolerated: tolerated(shown.base()),
        evidence: odds,
        evidence_needed,
        requests,
        unmeasured: verdict != Verdict::Worse && Comparison::of(&samples[current..]).is_empty(),
    }
}

/// After this many times `min_requests`, a measured excess above the tolerance that is no larger
/// than chance makes it does not hold back the canary any more. With a small tolerance, healthy
/// canaries would otherwise wait for hours.
const PATIENCE: u64 = 10;

impl fmt::Display for Finding {
    /// In a sentence.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = |value| verdict::formatted(value, self.criterion.quantile().is_some());
        let (canary, base) = (value(self.canary), value(self.base));
        let tolerated = value(self.tolerated);
        write!(f, "{}: canary {canary}, base {base}, ", self.criterion)?;
        match self.verdict {
            Verdict::Worse => write!(f, "significantly above the limit of {tolerated}"),
            Verdict::NotWorse if self.canary > self.tolerated => {
                f.write_str("within random variation")
            }
            Verdict::NotWorse => write!(f, "within the limit of {tolerated}"),
            Verdict::NotEnoughYet if self.canary > self.tolerated => {
                write!(f, "above the limit of {tolerated}, but not yet statistically significant")
            }
            Verdict::NotEnoughYet => {
                write!(f, "inconclusive after {} requests in this step", self.requests)
            }
        }
    }
}
