//! Verdicts on given figures, and what holds for any figures.

use std::time::Duration;

use proptest::prelude::{Strategy, prop, prop_assert, prop_assert_eq, proptest};
use turnpike_observe::side_figures::SideFigures;

use super::*;

fn side(requests: u64, server_errors: u64) -> SideFigures {
    SideFigures { requests, server_errors, ..SideFigures::default() }
}

fn step(share: f64, base: (u64, u64), canary: (u64, u64)) -> Step {
    Step { share, base: side(base.0, base.1), canary: side(canary.0, canary.1) }
}

fn error_rate(tolerance: f64) -> Criteria {
    Criteria { max_error_rate: Some(tolerance), ..Criteria::default() }
}

#[test]
fn verdicts_follow_from_the_figures() {
    let good = step(1.0, (99_000, 990), (1000, 10));
    for (name, steps, expected) in [
        ("nothing yet", vec![], Verdict::NotEnoughYet),
        ("too few requests", vec![step(1.0, (9900, 99), (100, 0))], Verdict::NotEnoughYet),
        ("alike", vec![good.clone()], Verdict::NotWorse),
        ("more, by chance", vec![step(1.0, (99_000, 990), (1000, 17))], Verdict::NotEnoughYet),
        ("a little more", vec![step(1.0, (99_000, 990), (1000, 14))], Verdict::NotWorse),
        ("much more", vec![step(1.0, (99_000, 990), (1000, 40))], Verdict::Worse),
        ("an outage", vec![step(1.0, (99_000, 99_000), (1000, 1000))], Verdict::NotWorse),
        (
            "worse under load",
            vec![good.clone(), good.clone(), step(25.0, (750, 7), (250, 25))],
            Verdict::Worse,
        ),
        ("a new step", vec![good, step(5.0, (95, 0), (5, 0))], Verdict::NotEnoughYet),
        ("no base yet", vec![step(50.0, (0, 0), (500, 5))], Verdict::NotEnoughYet),
        ("errors without requests", vec![step(1.0, (0, 9), (0, 9))], Verdict::NotEnoughYet),
    ] {
        let decision = decide(&error_rate(0.5), &steps);
        assert_eq!(decision.verdict, expected, "{name}: {decision:?}");
    }
}

#[test]
fn a_canary_that_always_fails_is_worse_after_a_dozen_requests() {
    let criteria = Criteria { min_requests: 1_000_000, p99: Some(10.0), ..error_rate(0.5) };
    for share in [1, 5, 10, 25, 50] {
        let base = 12 * (100 - share) / share;
        let steps = [step(share as f64, (base, base / 100), (12, 12))];
        assert_eq!(decide(&criteria, &steps).verdict, Verdict::Worse, "{share} %");
    }
}

#[test]
fn no_rate_exceeds_a_tolerance_of_a_hundred_points() {
    for requests in 200..300 {
        let steps = [step(50.0, (257, 0), (requests, requests))];
        assert_eq!(decide(&error_rate(100.0), &steps).verdict, Verdict::NotWorse, "{requests}");
    }
}

#[test]
fn without_criteria_requests_are_enough() {
    let decide = |requests| decide(&Criteria::default(), &[step(1.0, (0, 0), (requests, 0))]);
    assert_eq!(decide(199).verdict, Verdict::NotEnoughYet);
    assert_eq!(decide(200).verdict, Verdict::NotWorse);
}

#[test]
fn every_criterion_finds_its_own_failures() {
    let mut good = SideFigures { requests: 1000, ..SideFigures::default() };
    good.latencies.add(Duration::from_millis(10), 1000);
    let mut base = SideFigures { requests: 9000, ..SideFigures::default() };
    base.latencies.add(Duration::from_millis(10), 9000);
    type Fail = fn(&mut SideFigures);
    let cases: [(Criteria, Fail); 5] = [
        (error_rate(1.0), |side| side.server_errors = 100),
        (Criteria { max_client_error_rate: Some(1.0), ..Criteria::default() }, |side| {
            side.client_errors = 100;
        }),
        (Criteria { max_integration_error_rate: Some(1.0), ..Criteria::default() }, |side| {
            side.integration_errors = 100;
        }),
        (
            Criteria {
                max_counted: [None, None, None, None, None, None, None, Some(1.0)],
                ..Criteria::default()
            },
            |side| side.counted[7] = 100,
        ),
        (Criteria { p95: Some(20.0), ..Criteria::default() }, |side| {
            side.latencies.add(Duration::from_millis(15), 100);
        }),
    ];
    for (criteria, fail) in cases {
        let mut canary = good.clone();
        let steps = |canary| [Step { share: 10.0, base: base.clone(), canary }];
        assert_eq!(decide(&criteria, &steps(canary.clone())).verdict, Verdict::NotWorse);
        fail(&mut canary);
        let decision = decide(&criteria, &steps(canary));
        assert_eq!(decision.verdict, Verdict::Worse, "{decision:?}");
    }
}

#[test]
fn criteria_share_the_false_alarms() {
    let one = Criteria { p99: Some(10.0), ..Criteria::default() };
    let two = Criteria { max_client_error_rate: Some(1.0), ..one };
    let three = Criteria { max_error_rate: Some(1.0), ..two };
    assert!((error_rate(1.0).evidence_needed(Criterion::ErrorRate) - 80.0).abs() < 1e-9);
    for criteria in [one, two, three] {
        let needed = criteria.chosen().map(|(criterion, _)| criteria.evidence_needed(criterion));
        let alarms: f64 = needed.map(|needed| 1.0 / needed).sum();
        assert!((alarms * 60.0 - 1.0).abs() < 1e-9, "{criteria:?}: {alarms}");
    }
}

#[test]
fn findings_are_sentences() {
    let steps = [step(1.0, (99_000, 990), (1000, 40))];
    let decision = decide(&error_rate(0.5), &steps);
    let mut finding = decision.findings[0].clone();
    assert_eq!(
        finding.to_string(),
        "5xx responses: canary 4.00 %, base 1.00 %, significantly above the limit \
         of 1.50 %"
    );
    for (verdict, canary, end) in [
        (Verdict::NotWorse, 1.1, "within the limit of 1.50 %"),
        (Verdict::NotWorse, 1.6, "within random variation"),
        (Verdict::NotEnoughYet, 1.6, "1.50 %, but not yet statistically significant"),
        (Verdict::NotEnoughYet, 1.1, "inconclusive after 1000 requests in this step"),
    ] {
        (finding.verdict, finding.canary) = (verdict, canary);
        assert!(finding.to_string().ends_with(end), "{finding}");
    }
}

/// Steps with any figures, in which not every request of the canary has failed.
fn steps() -> impl Strategy<Value = Vec<Step>> {
    let one = (1..100_000_u64, 0.0..1.0, 1..10_000_u64, 0.0..1.0).prop_map(
        |(base, base_rate, canary, canary_rate): (u64, f64, u64, f64)| {
            // Mostly small rates.
            let errors = |requests: u64, rate: f64| (requests as f64 * rate.powi(4)) as u64;
            let share = 100.0 * canary as f64 / (base + canary) as f64;
            step(share, (base, errors(base, base_rate)), (canary, errors(canary, canary_rate)))
        },
    );
    prop::collection::vec(one, 1..5)
}

proptest! {
    #[test]
    fn more_errors_never_make_the_verdict_better(
        steps in steps(),
        at in 0..5_usize,
        more in 1..100_u64,
        tolerance in 0.0..2.0,
    ) {
        let mut worse = steps.clone();
        let side = &mut worse[at % steps.len()].canary;
        side.server_errors = (side.server_errors + more).min(side.requests);
        let criteria = error_rate(tolerance);
        let (before, after) = (decide(&criteria, &steps), decide(&criteria, &worse));
        prop_assert!(after.verdict >= before.verdict, "{before:?}\n{after:?}");
    }

    #[test]
    fn evidence_is_a_number(steps in steps()) {
        let decision = decide(&error_rate(0.0), &steps);
        prop_assert_eq!(decision.findings.len(), 1);
        prop_assert!(decision.findings[0].evidence.is_finite());
    }
}
