//! Thousands of rollouts, which have to end as `docs/internals/rollouts.md` promises.

mod matrix;
mod routes;
mod world;

use super::{Criteria, Verdict, decide};
use crate::plan::Plan;
use world::{Errors, World};

/// Number of rollouts in each world; `TURNPIKE_SIMULATION_SEEDS` can set more.
const ROLLOUTS: u64 = 1000;

fn rollouts() -> u64 {
    let set = std::env::var("TURNPIKE_SIMULATION_SEEDS").ok();
    set.and_then(|set| set.parse::<u64>().ok()).unwrap_or_default().max(ROLLOUTS)
}

/// The share of the rollouts that are rolled back before the canary has answered `within` requests.
fn rolled_back(world: &World, criteria: &Criteria, within: u64) -> f64 {
    let count = rollouts();
    let found = (0..count).filter(|seed| {
        let mut is_late = false;
        let is_worse = world.run(*seed, |steps| {
            is_late = steps.iter().map(|step| step.canary.requests).sum::<u64>() > within;
            is_late || decide(criteria, steps).verdict == Verdict::Worse
        });
        is_worse && !is_late
    });
    found.count() as f64 / count as f64
}

/// The most of `rollouts()` that may come out one way if that happens with this probability: two
/// standard deviations more than expected.
fn most(probability: f64) -> f64 {
    probability + 2.0 * (probability * (1.0 - probability) / rollouts() as f64).sqrt()
}

/// Error rate and p99, without any tolerance: the hardest case for a healthy canary.
fn strict() -> Criteria {
    Criteria { max_error_rate: Some(0.0), p99: Some(0.0), ..Criteria::default() }
}

#[test]
fn healthy_canaries_are_rarely_rolled_back() {
    let world = World { slowness: Some(1.0), ..World::default() };
    let share = rolled_back(&world, &strict(), u64::MAX);
    assert!(share <= most(0.01), "{share} of the healthy canaries");
}

#[test]
fn errors_of_both_sides_do_not_roll_back_a_canary() {
    for errors in [Errors::Wave, Errors::Outages, Errors::Bursts] {
        let share = rolled_back(&World { errors, ..World::default() }, &strict(), u64::MAX);
        assert!(share <= most(0.01), "{errors:?}: {share} of the healthy canaries");
    }
}

/// The table of `docs/internals/rollouts.md`: how many times the base's error rate of 1 percent, the canary's
/// share in percent, and the canary's requests within which 95 of 100 rollouts are rolled back.
const POWER: [(f64, f64, u64); 6] = [
    (1.5, 5.0, 16_500),
    (2.0, 1.0, 3000),
    (2.0, 5.0, 3000),
    (2.0, 10.0, 3200),
    (3.0, 5.0, 1100),
    (5.0, 5.0, 450),
];

#[test]
fn worse_canaries_are_rolled_back_soon() {
    for (ratio, share, within) in POWER {
        // 30 requests of the canary at each look.
        let requests = (3000.0 / share) as u64;
        let plan = vec![share];
        let world = World { plan, requests, looks: within / 30 + 10, ratio, ..World::default() };
        for tolerance in [0.0, 0.5] {
            // An excess that is just the tolerance is one in half of the measurements only.
            if ratio < 2.0 && tolerance > 0.0 {
                continue;
            }
            let criteria = Criteria { max_error_rate: Some(tolerance), ..strict() };
            let found = rolled_back(&world, &criteria, within);
            assert!(1.0 - found <= most(0.05), "{ratio} at {share} %, +{tolerance}: {found}");
        }
    }
}

#[test]
fn slow_canaries_are_rolled_back() {
    let criteria = Criteria { max_error_rate: Some(0.5), p99: Some(10.0), ..Criteria::default() };
    let world = World { plan: vec![5.0], slowness: Some(2.0), ..World::default() };
    let found = rolled_back(&world, &criteria, 1500);
    assert!(1.0 - found <= most(0.05), "{found}");
}

fn by_default() -> Criteria {
    Plan::of([]).expect("a plan").criteria
}

/// The looks that all rollouts need until the canary's first share can grow.
fn looks_until_raised(world: &World, criteria: &Criteria) -> u64 {
    let mut looks = 0;
    for seed in 0..rollouts() {
        world.run(seed, |steps| {
            looks += 1;
            decide(criteria, steps).verdict == Verdict::NotWorse
        });
    }
    looks
}

#[test]
fn ordinary_client_errors_neither_roll_back_nor_delay_a_canary() {
    let without = Criteria { max_client_error_rate: None, ..by_default() };
    for rate in [0.02, 0.2, 0.5] {
        let world = World { rate: 0.0, client_errors: (rate, rate), ..World::default() };
        let share = rolled_back(&world, &by_default(), u64::MAX);
        assert!(share <= most(0.001), "{rate}: {share} of the healthy canaries");
        let world = World { plan: vec![50.0], requests: 100, ..world };
        let [after, before] = [&by_default(), &without].map(|it| looks_until_raised(&world, it));
        assert!(after as f64 <= 1.02 * before as f64, "{rate}: {after} looks instead of {before}");
    }
}

#[test]
fn canaries_with_many_more_client_errors_are_rolled_back() {
    for (client_errors, within) in [((0.02, 1.0), 25), ((0.02, 0.2), 200), ((0.3, 1.0), 60)] {
        let world = World { client_errors, ..World::default() };
        let found = rolled_back(&world, &by_default(), within);
        assert!(1.0 - found <= most(0.05), "{client_errors:?}: {found}");
    }
}
