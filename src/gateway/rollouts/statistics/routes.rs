//! Applies a plan's criteria to each route.
//!
//! Every pair of a route and a criterion is a sequential test of its own. The evidence that a test
//! needs grows with the number of tests, so all of them together add at most one false alarm in a
//! thousand rollouts.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use turnpike_observe::route_figures::{ByRoute, MAX_REPORTED_ROUTES, RouteFigures};

use super::comparison::Sample;
use super::criteria::{Criteria, Criterion, WIDE_TOLERANCE, slower_than};
use super::evidence::{MAX_ODDS, Tally};
use super::verdict::{Verdict, formatted};

/// The name of the comparison of latencies over all routes.
pub const ALL_ROUTES: &str = "(all routes)";
/// The evidence that a single test would need. The tests of routes share it.
pub(super) const EVIDENCE: f64 = 2000.0;
/// The evidence above which a route delays the canary's promotion.
const SUSPICIOUS: f64 = 100.0;
/// The number of rejected requests that prove a lost route. Chance plays no part in routing, but a
/// single stray request should not end a rollout.
const MIN_LOST: u64 = 3;
/// A median latency that grows by less than this is never a slowdown, in milliseconds.
const MIN_SLOWDOWN: f64 = 2.0;
/// The number of the base's responses that a route needs in a step to have a usable median.
const MIN_LATENCIES: u64 = 10;
/// Maximum number of findings in a decision.
const MAX_FINDINGS: usize = 10;
/// A fault is typical of a route from this excess in percentage points, if it affects all responses
/// or has this evidence.
const TYPICAL: (f64, f64) = (50.0, 10.0);

/// One comparison that is made for each route, with its tolerance.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Check {
    /// A criterion that also applies to the whole stage.
    Of(Criterion, f64),
    /// The median latency of successful responses.
    Slowdown(f64),
}

/// A comparison in which a route is above its tolerance.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RouteFinding {
    /// The route, such as `GET /pets`.
    pub route: String,
    /// The criterion; none for a slowdown.
    pub criterion: Option<Criterion>,
    /// Whether a class of outcomes was compared. `criterion` then only says that the values are
    /// rates.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_shift: bool,
    /// The kind of fault, such as `lost route`.
    pub cause: String,
    /// The canary's route that receives this route's requests.
    pub falls_to: Option<String>,
    /// Worse if the fault is proven, and not enough yet otherwise.
    pub verdict: Verdict,
    /// The base's rate in percent, or its latency in milliseconds.
    pub base: f64,
    /// The canary's rate or latency.
    pub canary: f64,
    /// The highest tolerated value.
    pub tolerated: f64,
    /// The likelihood ratio of a worse canary to an equal one.
    pub evidence: f64,
    /// The evidence that proves the fault.
    pub evidence_needed: f64,
    /// The canary's requests on this route, in all steps.
    pub requests: u64,
}

/// The result of a rollout's finished steps. Its size does not grow with the number of steps.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct EarlierSteps {
    steps: usize,
    routes: BTreeMap<String, EarlierRoute>,
    slowdown: Tally,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct EarlierRoute {
    /// The counts, without latencies.
    figures: RouteFigures,
    /// One tally for each check.
    tallies: Vec<Tally>,
}

impl Check {
    /// The checks of a plan.
    pub(crate) fn all(criteria: &Criteria, slowdown: Option<f64>) -> Vec<Self> {
        let chosen = criteria.chosen().map(|(criterion, tolerance)| Self::Of(criterion, tolerance));
        chosen.chain(slowdown.map(Self::Slowdown)).collect()
    }

    /// Whether the check compares latencies.
    pub(crate) fn is_of_latency(&self) -> bool {
        self.criterion().is_none_or(|criterion| criterion.quantile().is_some())
    }

    fn criterion(self) -> Option<Criterion> {
        match self {
            Self::Of(criterion, _) => Some(criterion),
            Self::Slowdown(_) => None,
        }
    }

    fn tolerated(self, base: f64, is_new: bool) -> f64 {
        match self {
            // The base rejects all requests for a new route, so its rates are no yardstick.
            Self::Of(criterion, tolerance) if is_new => {
                criterion.tolerated(base, tolerance.max(WIDE_TOLERANCE))
            }
            Self::Of(criterion, tolerance) => criterion.tolerated(base, tolerance),
            Self::Slowdown(tolerance) => base + (base * tolerance / 100.0).max(MIN_SLOWDOWN),
        }
    }

    fn sample(self, route: &RouteFigures) -> Option<Sample> {
        let (base, canary) = (&route.base.figures, &route.canary.figures);
        match self {
            _ if canary.requests == 0 => None,
            Self::Of(criterion, _) => Some(criterion.sample(base, canary)),
            Self::Slowdown(_) if base.latencies.total() < MIN_LATENCIES => None,
            Self::Slowdown(_) => {
                Some(slower_than(base, canary, 0.5, |median| self.tolerated(median, false)))
            }
        }
    }

    fn cause(self, route: &RouteFigures) -> String {
        let canary = &route.canary;
        let is_most = |part: u64| part > 0 && part >= canary.figures.client_errors.div_ceil(2);
        match self {
            _ if route.falls_to.is_some() => "lost route".to_owned(),
            Self::Of(Criterion::ClientErrorRate, _) if is_most(canary.lost) => "lost route".into(),
            Self::Of(Criterion::ClientErrorRate, _) if is_most(canary.denied) => {
                "401 or 403 responses".to_owned()
            }
            Self::Of(criterion, _) => criterion.to_string(),
            Self::Slowdown(_) => Criterion::P50.to_string(),
        }
    }
}

impl EarlierSteps {
    /// Whether no step has finished.
    pub(crate) fn is_empty(&self) -> bool {
        self.steps == 0
    }

    /// Adds a finished step.
    pub(crate) fn add(&mut self, checks: &[Check], step: &ByRoute) {
        self.steps += 1;
        for (name, figures) in step {
            let earlier = self.routes.entry(name.clone()).or_default();
            earlier.figures.merge(figures);
            earlier.figures.periods = Default::default();
            earlier.figures.base.figures.latencies = Default::default();
            earlier.figures.canary.figures.latencies = Default::default();
            earlier.tallies.resize(checks.len(), Tally::default());
            for (check, tally) in checks.iter().zip(&mut earlier.tallies) {
                let more = Tally::of(check.sample(figures));
                tally.add(&more);
                if matches!(check, Check::Slowdown(_)) {
                    self.slowdown.add(&more);
                }
            }
        }
        let mut routes: Vec<_> = std::mem::take(&mut self.routes).into_iter().collect();
        routes.sort_by_key(|(_, route)| Reverse(route.figures.requests()));
        self.routes = routes.into_iter().take(MAX_REPORTED_ROUTES + 1).collect();
    }

    /// Compares each route in the current step and the earlier ones. `route_count` is the number of
    /// routes of the larger deployment.
    pub(crate) fn judge(
        &self,
        checks: &[Check],
        step: &ByRoute,
        route_count: usize,
    ) -> Vec<RouteFinding> {
        let needed = EVIDENCE * (checks.len() * route_count.max(step.len()).max(1)) as f64;
        let (no_figures, no_route) = (RouteFigures::default(), EarlierRoute::default());
        let (mut findings, mut slowdown) = (Vec::new(), Tally::default());
        let silent = self.routes.keys().filter(|name| !step.contains_key(*name));
        for name in step.keys().chain(silent) {
            let figures = step.get(name).unwrap_or(&no_figures);
            let earlier = self.routes.get(name).unwrap_or(&no_route);
            for (at, check) in checks.iter().enumerate() {
                let current = Tally::of(check.sample(figures));
                if matches!(check, Check::Slowdown(_)) {
                    slowdown.add(&current);
                }
                let tallies = (earlier.tallies.get(at).copied().unwrap_or_default(), current);
                let route = (name.as_str(), [&earlier.figures, figures]);
                findings.extend(self.find(*check, tallies, route, needed));
            }
        }
        if let Some(check) = checks.iter().find(|check| matches!(check, Check::Slowdown(_))) {
            let earlier = self.routes.values().map(|route| &route.figures);
            let mut all = RouteFigures::default();
            all.canary.figures.requests =
                earlier.chain(step.values()).map(|route| route.canary.figures.requests).sum();
            let route = (ALL_ROUTES, [&no_figures, &all]);
            findings.extend(self.find(*check, (self.slowdown, slowdown), route, EVIDENCE));
        }
        findings
    }

    /// The finding of one check on one route, if the route is above the tolerance.
    fn find(
        &self,
        check: Check,
        (earlier, current): (Tally, Tally),
        (route, [before, now]): (&str, [&RouteFigures; 2]),
        evidence_needed: f64,
    ) -> Option<RouteFinding> {
        let tolerated = |base| check.tolerated(base, before.is_new || now.is_new);
        let (mut evidence, compared) = current.evidence(&earlier, self.steps, tolerated)?;
        let mut figures = before.clone();
        figures.merge(now);
        if check.criterion() == Some(Criterion::ClientErrorRate) && figures.canary.lost >= MIN_LOST
        {
            evidence = MAX_ODDS;
        }
        let is_proven = evidence >= evidence_needed;
        (evidence > 1.0).then(|| RouteFinding {
            route: route.to_owned(),
            criterion: check.criterion(),
            is_shift: false,
            cause: check.cause(&figures),
            verdict: if is_proven { Verdict::Worse } else { Verdict::NotEnoughYet },
            base: compared.base(),
            canary: compared.canary(),
            tolerated: tolerated(compared.base()),
            evidence,
            evidence_needed,
            requests: figures.canary.figures.requests,
            falls_to: figures.falls_to,
        })
    }
}

/// Keeps the findings with the most evidence, and as many typical faults.
pub(super) fn worst_first(mut findings: Vec<RouteFinding>) -> Vec<RouteFinding> {
    // A proven fault usually shifts the route's outcomes too, which says nothing new.
    let proven = findings.iter().filter(|it| !it.is_shift && it.verdict == Verdict::Worse);
    let proven: Vec<_> = proven.map(|it| it.route.clone()).collect();
    findings.retain(|it| !it.is_shift || !proven.contains(&it.route));
    findings.sort_by(|a, b| b.verdict.cmp(&a.verdict).then(b.evidence.total_cmp(&a.evidence)));
    let rest = findings.split_off(MAX_FINDINGS.min(findings.len()));
    findings.extend(rest.into_iter().filter(RouteFinding::is_typical).take(MAX_FINDINGS));
    findings
}

impl RouteFinding {
    /// Whether most of the route's responses have the fault, however few they are.
    pub(crate) fn is_typical(&self) -> bool {
        // Callers cause most 4xx responses, so a few in a row are common.
        let is_4xx = self.cause.split(' ').any(|word| word.starts_with('4'));
        let is_clear = self.canary >= 99.0 || self.evidence >= TYPICAL.1;
        let is_large = !self.is_latency() && self.canary - self.base >= TYPICAL.0;
        is_large && is_clear && self.requests >= if is_4xx { 4 } else { 2 }
    }

    /// Whether the values are latencies instead of rates.
    pub fn is_latency(&self) -> bool {
        self.criterion.is_none_or(|criterion| criterion.quantile().is_some())
    }

    /// Whether the fault is likely enough to wait for more requests before a promotion.
    pub(crate) fn is_suspicious(&self) -> bool {
        self.evidence >= SUSPICIOUS
    }
}

impl fmt::Display for RouteFinding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.route, self.cause)?;
        if let Some(other) = &self.falls_to {
            let criterion = self.criterion.unwrap_or(Criterion::P50);
            let compared =
                if self.is_shift { "other outcomes".to_owned() } else { criterion.to_string() };
            write!(f, " (its requests go to {other}), {compared}")?;
        }
        let [canary, base, tolerated] =
            [self.canary, self.base, self.tolerated].map(|it| formatted(it, self.is_latency()));
        write!(f, ": canary {canary}, base {base}, limit {tolerated}, ")?;
        write!(f, "in {} canary requests", self.requests)?;
        match self.verdict {
            Verdict::Worse => Ok(()),
            _ => f.write_str(" (not yet proven for this route alone)"),
        }
    }
}
