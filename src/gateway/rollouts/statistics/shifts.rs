//! Compares the whole distribution of outcomes, for each route and for all routes together.
//!
//! A canary can be broken without a single error: it may redirect to a login page, or return empty
//! bodies. So no class of outcomes may grow by more than the plan's tolerance, except at the expense
//! of worse classes. Each pair of a route and a class is a sequential test, as in [`super::routes`].

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use turnpike_observe::route_figures::{ByRoute, MAX_REPORTED_ROUTES, RouteFigures};
use turnpike_observe::served::{Class, Classes};

use super::comparison::{Sample, Side};
use super::criteria::{Criteria, Criterion, slower_than};
use super::evidence::Tally;
use super::routes::{ALL_ROUTES, EVIDENCE, RouteFinding};
use super::verdict::Verdict;

/// A response is very slow from this multiple of the base's p95 with the tolerated slowdown.
const SLOW_FACTOR: f64 = 2.0;
/// It must also exceed the base's p95 by this many milliseconds.
const SLOW_MARGIN: f64 = 100.0;
/// The number of latencies that the base needs on a route to define a very slow response.
const MIN_LATENCIES: u64 = 3;
/// The standard deviations by which the worse classes must shrink to count as repaired.
const REPAIR_DEVIATIONS: f64 = 3.0;

/// The classes that are compared, with their names. The names are also the keys of stored evidence.
const CLASSES: [(Class, &str); 12] = [
    (Class::Json, "JSON responses"),
    (Class::Html, "HTML responses"),
    (Class::OtherContent, "responses that are neither JSON nor HTML"),
    (Class::Empty, "empty responses"),
    (Class::Unfinished, "unfinished streams"),
    (Class::Redirect, "redirects"),
    (Class::Denied, "401 or 403 responses"),
    (Class::NotFound, "404 responses"),
    (Class::Throttled, "429 responses"),
    (Class::ClientError, "other 4xx responses"),
    (Class::HiddenError, "integration errors that are mapped to a success"),
    (Class::ServerError, "5xx responses"),
];
const VERY_SLOW: &str = "very slow responses";

/// The parts of a plan that decide which shifts are compared.
#[derive(Clone, Copy)]
pub(crate) struct Shifts<'a> {
    pub(crate) criteria: &'a Criteria,
    pub(crate) slowdown: Option<f64>,
    /// In percentage points.
    pub(crate) tolerance: f64,
}

impl Shifts<'_> {
    /// The name, the tolerance and the sample of each comparison of a route.
    fn samples(self, route: &RouteFigures) -> Vec<(&'static str, f64, Sample)> {
        let (base, canary) = (&route.base.figures, &route.canary.figures);
        let of_class = CLASSES.into_iter().filter_map(|(class, name)| {
            let (sample, repaired) = sample(class, &base.classes, &canary.classes);
            Some((name, self.tolerance_of(class)? + repaired, sample))
        });
        let slowdown = self.slowdown.filter(|_| base.latencies.total() >= MIN_LATENCIES);
        let slow = slowdown.map(|slowdown| {
            let limit =
                |p95: f64| (p95 * (1.0 + slowdown / 100.0) * SLOW_FACTOR).max(p95 + SLOW_MARGIN);
            let mut sample = slower_than(base, canary, 0.95, limit);
            // The base's sample has one made-up slow response, which must not be shown.
            sample.base.value = 100.0 * (sample.base.events - 1.0) / (sample.base.requests - 1.0);
            sample.canary.value = 100.0 * sample.canary.events / sample.canary.requests.max(1.0);
            (VERY_SLOW, self.tolerance, sample)
        });
        of_class.chain(slow).collect()
    }

    /// A plan's own tolerance for errors is never undercut.
    fn tolerance_of(self, class: Class) -> Option<f64> {
        let own = match class {
            // That criterion makes the same comparison.
            Class::ServerError if self.criteria.max_error_rate.is_some() => return None,
            Class::HiddenError => self.criteria.max_integration_error_rate.unwrap_or_default(),
            _ if Class::CLIENT_ERRORS.contains(&class) => self.criteria.max_client_error_rate?,
            _ => 0.0,
        };
        Some(self.tolerance.max(own))
    }
}

/// The share of a class among the responses of integrations. Also returns the share that the canary
/// has moved out of worse classes, in percent: a repair is not a shift.
fn sample(class: Class, base: &Classes, canary: &Classes) -> (Sample, f64) {
    let worse = |side: &Classes| match class {
        Class::ServerError => 0,
        Class::HiddenError => side.sum(&[Class::ServerError]),
        _ if Class::CLIENT_ERRORS.contains(&class) => side.sum(&Class::FAILURES),
        // New entity tags turn 304 into full responses.
        _ => {
            side.sum(&Class::FAILURES)
                + side.sum(&Class::CLIENT_ERRORS)
                + side.sum(&[Class::NotModified])
        }
    };
    let [old, new] = [base, canary].map(|side| side.total() - side.sum(&Class::OF_GATEWAY));
    let (before, after) = (Side::rate(old, worse(base)), Side::rate(new, worse(canary)));
    // With few requests, a repair by chance would excuse a real shift.
    let variance = |side: Side| side.value * (100.0 - side.value) / side.requests.max(1.0);
    let is_real = before.value - after.value
        > REPAIR_DEVIATIONS * (variance(before) + variance(after)).sqrt();
    let repaired = if is_real { before.value - after.value } else { 0.0 };
    let mut base = Side::rate(old, base.sum(&[class]));
    base.events += base.requests * repaired / 100.0;
    (Sample { base, canary: Side::rate(new, canary.sum(&[class])) }, repaired)
}

/// The evidence of a rollout's finished steps, by route and by the name of a comparison.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct EarlierShifts {
    steps: usize,
    routes: BTreeMap<String, EarlierRoute>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
struct EarlierRoute {
    requests: u64,
    tallies: BTreeMap<String, Tally>,
}

/// One route in the current step.
#[derive(Default)]
struct Current {
    requests: u64,
    /// The tolerance and the tally of each comparison.
    tallies: BTreeMap<&'static str, (f64, Tally)>,
}

impl EarlierShifts {
    /// Whether no step has finished.
    pub(crate) fn is_empty(&self) -> bool {
        self.steps == 0
    }

    /// Adds a finished step.
    pub(crate) fn add(&mut self, shifts: Shifts<'_>, step: &ByRoute) {
        self.steps += 1;
        for (route, current) in self.tallies(shifts, step) {
            if self.routes.len() > MAX_REPORTED_ROUTES && !self.routes.contains_key(route) {
                continue;
            }
            let earlier = self.routes.entry(route.to_owned()).or_default();
            earlier.requests += current.requests;
            for (name, (_, tally)) in current.tallies {
                earlier.tallies.entry(name.to_owned()).or_default().add(&tally);
            }
        }
    }

    /// Returns the shifts that are above their tolerance, in the current step or since the first.
    pub(crate) fn judge(
        &self,
        shifts: Shifts<'_>,
        step: &ByRoute,
        route_count: usize,
    ) -> Vec<RouteFinding> {
        let mut findings = Vec::new();
        for (route, current) in self.tallies(shifts, step) {
            let earlier = self.routes.get(route);
            let routes = if route == ALL_ROUTES { 1 } else { route_count.max(step.len()) };
            let evidence_needed = EVIDENCE * ((CLASSES.len() + 1) * routes) as f64;
            let falls_to = step.get(route).and_then(|it| it.falls_to.as_ref());
            for (name, (tolerance, tally)) in current.tallies {
                let before =
                    earlier.and_then(|it| it.tallies.get(name)).copied().unwrap_or_default();
                let found = tally.evidence(&before, self.steps, |base| base + tolerance);
                let Some((evidence, compared)) = found.filter(|(odds, _)| *odds > 1.0) else {
                    continue;
                };
                let is_proven = evidence >= evidence_needed;
                findings.push(RouteFinding {
                    route: route.to_owned(),
                    criterion: Some(Criterion::ClientErrorRate),
                    is_shift: true,
                    cause: falls_to.map_or(name, |_| "lost route").to_owned(),
                    falls_to: falls_to.cloned(),
                    verdict: if is_proven { Verdict::Worse } else { Verdict::NotEnoughYet },
                    base: compared.base(),
                    canary: compared.canary(),
                    tolerated: compared.base() + tolerance,
                    evidence,
                    evidence_needed,
                    requests: current.requests + earlier.map_or(0, |it| it.requests),
                });
            }
        }
        findings
    }

    /// The tallies of a step, with [`ALL_ROUTES`] first. A route has none for a class that its canary
    /// has never had, which keeps a stored rollout small.
    fn tallies<'a>(&self, shifts: Shifts<'_>, step: &'a ByRoute) -> Vec<(&'a str, Current)> {
        let mut all = Current::default();
        let mut routes = Vec::new();
        let mut weights = BTreeMap::<&str, f64>::new();
        for (route, figures) in step {
            let mut current =
                Current { requests: figures.canary.figures.requests, ..Current::default() };
            let earlier = self.routes.get(route);
            all.requests += current.requests;
            for (name, tolerance, sample) in shifts.samples(figures) {
                let tally = Tally::of(Some(sample));
                let (mean, sum) = all.tallies.entry(name).or_insert((tolerance, Tally::default()));
                let weight = weights.entry(name).or_default();
                *weight += sample.canary.requests;
                *mean += (tolerance - *mean) * sample.canary.requests / weight.max(1.0);
                sum.add(&tally);
                if sample.canary.events > 0.0
                    || earlier.is_some_and(|it| it.tallies.contains_key(name))
                {
                    current.tallies.insert(name, (tolerance, tally));
                }
            }
            routes.push((route.as_str(), current));
        }
        routes.insert(0, (ALL_ROUTES, all));
        routes
    }
}
