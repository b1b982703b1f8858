//! Rollouts with the default plan on a stage with 50 routes, decided as the leader decides them.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use turnpike_observe::route_figures::{ByRoute, RouteFigures, Served};

use super::rollouts;
use crate::judgement::Gathered;
use crate::plan::Plan;
use crate::rollout::{Rollout, StageRollouts, State};
use crate::statistics::Step;
use crate::tests::{canary, rollout};
use crate::turn;

const ROUTES: usize = 50;
/// With Zipf's distribution, this route has 2 percent of the requests.
const RARE: usize = 10;
/// Seconds between two comparisons.
const INTERVAL: u64 = 10;
/// Maximum simulated duration of a healthy rollout, in seconds. Chance can hold a step longer.
const MAX_SECONDS: u64 = 2 * 60 * 60;

/// Changes the canary's response on a route.
type Fault = fn(usize, &mut Served);

struct Route {
    /// The share of the requests that go to this route or an earlier one.
    up_to: f64,
    error_rate: f64,
    client_error_rate: f64,
    median_millis: f64,
}

fn routes(random: &mut SmallRng) -> Vec<Route> {
    let total: f64 = (1..=ROUTES).map(|rank| 1.0 / rank as f64).sum();
    let mut up_to = 0.0;
    let route = |rank: usize| {
        up_to += 1.0 / rank as f64 / total;
        Route {
            up_to,
            error_rate: 0.05 * random.random::<f64>().powi(4),
            client_error_rate: 0.3 * random.random::<f64>().powi(4),
            median_millis: 5.0 * 40_f64.powf(random.random()),
        }
    };
    (1..=ROUTES).map(route).collect()
}

/// Draws a response. Latencies are log-logistic: p99 is six times the median.
fn respond(random: &mut SmallRng, route: &Route, trouble: f64) -> Served {
    let (draw, rank) = (random.random::<f64>(), random.random::<f64>());
    let status = match draw {
        _ if draw < route.error_rate * trouble => 500,
        _ if draw > 1.0 - route.client_error_rate => 404,
        _ => 200,
    };
    let millis = route.median_millis * (rank / (1.0 - rank)).powf(0.39);
    let latency = (status == 200).then(|| Duration::from_secs_f64(millis / 1e3));
    Served { status, latency, ..Served::default() }
}

/// Runs a rollout to its end, or for `limit` seconds. Returns it with its duration in seconds.
fn run(seed: u64, per_second: u64, limit: u64, fault: Fault) -> (Rollout, u64) {
    let mut random = SmallRng::seed_from_u64(seed);
    let routes = routes(&mut random);
    let plan = Plan::of([]).expect("a plan");
    let mut all = StageRollouts::default().with(Rollout { plan, ..rollout(canary("2", 1.0, 1)) });
    let (mut figures, mut held) = (vec![RouteFigures::default(); ROUTES], 0);
    for now in (1..).map(|look| look * INTERVAL) {
        let Some(share) = all.open().map(Rollout::percent).filter(|_| now < limit) else {
            return (all.rollouts.remove(0), now);
        };
        // The error rates of both sides vary between none and three times their average.
        let trouble = 3.0 * random.random::<f64>().powi(2);
        for _ in 0..per_second * INTERVAL {
            let draw = random.random::<f64>();
            let at = routes.partition_point(|route| route.up_to < draw).min(ROUTES - 1);
            let mut served = respond(&mut random, &routes[at], trouble);
            if random.random::<f64>() * 100.0 < share {
                fault(at, &mut served);
                figures[at].canary.record(served);
            } else {
                figures[at].base.record(served);
            }
        }
        held += INTERVAL;
        if let Some(turn) = turn::decide(&all, &gathered(&figures, share, held), now * 1000) {
            all = turn.rollouts;
        }
        if all.open().is_some_and(|open| open.percent() != share) {
            (figures, held) = (vec![RouteFigures::default(); ROUTES], 0);
        }
    }
    unreachable!("the loop has no end")
}

fn gathered(figures: &[RouteFigures], share: f64, held: u64) -> Gathered {
    let mut stage = Step { share, ..Step::default() };
    for route in figures {
        stage.base.merge(&route.base.figures);
        stage.canary.merge(&route.canary.figures);
    }
    let named = figures.iter().enumerate().map(|(at, it)| (format!("GET /{at}"), it.clone()));
    Gathered {
        held: Duration::from_secs(held),
        figures: stage,
        routes: named.collect::<ByRoute>(),
        route_count: ROUTES,
        ..Gathered::default()
    }
}

#[test]
#[expect(clippy::print_stdout, reason = "docs/internals/rollouts.md quotes the output")]
fn healthy_canaries_with_fifty_routes_are_rarely_rolled_back() {
    let count = rollouts() / 10;
    let runs: Vec<_> = (0..count).map(|seed| run(seed, 100, MAX_SECONDS, |_, _| {})).collect();
    let with = |state| runs.iter().filter(|(rollout, _)| rollout.state == state).count();
    let (rolled_back, running) = (with(State::RolledBack), with(State::Running));
    println!("of {count}: {rolled_back} rolled back, {running} still running");
    // One in 100, and two standard deviations.
    let expected = 0.01 * count as f64;
    assert!(rolled_back as f64 <= expected + 2.0 * expected.sqrt(), "{rolled_back} of {count}");
}

fn fail(served: &mut Served, is_affected: bool, status: u16, is_lost: bool) {
    if is_affected {
        *served = Served { status, is_lost, ..Served::default() };
    }
}

#[test]
#[expect(clippy::print_stdout, reason = "docs/internals/rollouts.md quotes the output")]
fn each_fault_is_rolled_back_at_a_modest_rate_with_its_cause() {
    let rare = Some("GET /10");
    let faults: [(&str, Option<&str>, Fault); 5] = [
        ("5xx responses", None, |_, served| fail(served, true, 500, false)),
        ("median latency", None, |_, served| served.latency = served.latency.map(|it| it * 2)),
        ("5xx responses", rare, |at, it| fail(it, at == RARE, 502, false)),
        ("lost route", rare, |at, it| fail(it, at == RARE, 403, true)),
        ("401 or 403", rare, |at, it| fail(it, at == RARE, 401, false)),
    ];
    for (cause, route, fault) in faults {
        let (count, mut named, mut times) = (rollouts() / 100, 0, Vec::new());
        for seed in 0..count {
            let (rollout, took) = run(seed, 20, u64::MAX, fault);
            assert_eq!(rollout.state, State::RolledBack, "{cause}, seed {seed}");
            let last = rollout.decisions.last().and_then(|last| last.judgement.as_ref());
            let last = last.expect("a comparison");
            let has_cause = last.cause.as_ref().is_some_and(|it| it.starts_with(cause));
            named += u64::from(has_cause && route.is_none_or(|_| last.route.as_deref() == route));
            times.push(took);
        }
        times.sort_unstable();
        println!("{cause} on {route:?}: {named} of {count} named, {} s", times[times.len() / 2]);
        assert!(100 * named >= 95 * count, "{cause}: {named} of {count}");
    }
}
