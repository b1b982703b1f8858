//! Comparisons that are not of both sides over whole steps: of the last minute, of the canary with
//! the base's past, and of a canary without any base.

use turnpike_observe::route_figures::{ByRoute, RouteFigures};
use turnpike_observe::side_figures::SideFigures;

use crate::plan::Plan;
use crate::statistics::{
    self, Criteria, Decision as Judgement, EarlierShifts, EarlierSteps, RouteFinding, Step,
    Verdict, WIDE_TOLERANCE,
};

/// A recent period needs this many times the usual evidence, because a long step has many periods.
const PERIODS: f64 = 1000.0;
/// From this multiple of the base's requests, more requests of the canary add little evidence.
const EXHAUSTED: u64 = 3;
/// With fewer requests of the base, no comparison can prove a fault of a route.
pub(crate) const MIN_BASE: u64 = 20;
/// The number of errors that condemn a canary without a base.
const MIN_ERRORS: u64 = 20;

/// The measurements of the routes in the latest part of a long step.
pub(crate) fn recent(routes: &ByRoute) -> ByRoute {
    let recent = routes.iter().filter_map(|(name, route)| {
        Some((name.clone(), route.with_sides(*route.periods.recent.clone()?)))
    });
    recent.collect()
}

/// The faults that the latest part of a long step proves, or that are typical or probable in it.
pub(crate) fn recent_faults(
    plan: &Plan,
    routes: &ByRoute,
    route_count: usize,
) -> Vec<RouteFinding> {
    let mut findings = of_routes(&plan.widened(), &recent(routes), route_count);
    findings.retain(|it| it.is_suspicious() || it.is_typical());
    for finding in &mut findings {
        finding.evidence_needed *= PERIODS;
        if finding.evidence < finding.evidence_needed {
            finding.verdict = Verdict::NotEnoughYet;
        }
    }
    findings
}

/// Counts open requests as successes. Errors end sooner than streams and slow successes, which tilts
/// any comparison in which the base's requests did not start at the same time.
pub(crate) fn with_open_requests(routes: &ByRoute) -> ByRoute {
    let mut routes = routes.clone();
    for route in routes.values_mut() {
        route.canary.figures.assume_successes(route.periods.open);
    }
    routes
}

/// For a step at 100 percent, puts the base's earlier steps in the place of the base.
pub(crate) fn with_earlier_base(routes: &ByRoute) -> ByRoute {
    let replace = |(name, route): (&String, &RouteFigures)| {
        let mut route = route.clone();
        route.base = *route.periods.earlier_base.take().unwrap_or_default();
        // Strangers come and go, and the earlier steps have compared the guards.
        route.base.figures.forget_rejections();
        route.canary.figures.forget_rejections();
        if let Some([base, canary]) = route.periods.recent.as_deref_mut() {
            canary.figures.forget_rejections();
            base.clone_from(&route.base);
        }
        (name.clone(), route)
    };
    routes.iter().map(replace).collect()
}

/// Compares the canary with the base's earlier steps. Traffic and backends change over time, so
/// the tolerances are wider than the plan's.
pub(crate) fn against_past(
    plan: &Plan,
    routes: &ByRoute,
    route_count: usize,
) -> (Judgement, Vec<RouteFinding>) {
    let routes = &with_open_requests(routes);
    let mut step = Step::default();
    for route in
        routes.values().filter(|it| it.base.figures.requests > 0 && it.canary.figures.requests > 0)
    {
        step.base.merge(&route.base.figures);
        step.canary.merge(&route.canary.figures);
    }
    let wide = plan.widened();
    // The stage's error rate may triple, and grow by one more point.
    let base_rate = 100.0 * step.base.server_errors as f64 / step.base.admitted().max(1) as f64;
    let variation = (1.0 + 2.0 * base_rate).min(WIDE_TOLERANCE);
    let max_error_rate = plan.criteria.max_error_rate.map(|it| it.max(variation));
    let criteria = Criteria { max_error_rate, min_requests: 0, ..wide.criteria };
    let mut judgement = Judgement::of(Verdict::NotWorse);
    let is_exhausted = step.canary.requests >= EXHAUSTED * step.base.requests;
    if step.base.requests > 0 {
        judgement = statistics::decide(&criteria, &[step]);
    }
    // The base's past does not grow, so a small excess could stay unproven forever.
    let is_small =
        judgement.findings.iter().all(|it| it.canary - it.base <= 2.0 * (it.tolerated - it.base));
    if judgement.verdict == Verdict::NotEnoughYet && is_exhausted && is_small {
        judgement.verdict = Verdict::NotWorse;
    }
    (judgement, of_routes(&wide, routes, route_count))
}

fn of_routes(plan: &Plan, routes: &ByRoute, route_count: usize) -> Vec<RouteFinding> {
    let mut findings = EarlierSteps::default().judge(&plan.checks(), routes, route_count);
    findings.extend(EarlierShifts::default().judge(plan.shifts(), routes, route_count));
    findings
}

/// Judges a canary for which the base has too few measurements. Returns the cause and the reason if the
/// canary is too bad to need a comparison. `rejected` names and counts the requests that condemn a
/// canary if they are nearly all.
pub(crate) fn without_base(
    criteria: &Criteria,
    canary: &SideFigures,
    rejected: (&'static str, u64),
) -> Option<(&'static str, String)> {
    let tolerance = criteria.max_error_rate.unwrap_or_default().max(WIDE_TOLERANCE);
    let is_failing = 100.0 * canary.failures() as f64 > tolerance * canary.admitted() as f64;
    let is_rejecting = criteria.max_client_error_rate.is_some()
        && criteria.successes(canary) * MIN_ERRORS < rejected.1;
    let faults =
        [("5xx responses", canary.failures(), is_failing), (rejected.0, rejected.1, is_rejecting)];
    let (cause, count, _) =
        faults.into_iter().find(|(_, count, counts)| *counts && *count >= MIN_ERRORS)?;
    let requests = canary.requests;
    Some((
        cause,
        format!(
            "{cause}: {count} of {requests} canary requests; the base has too few for a comparison"
        ),
    ))
}
