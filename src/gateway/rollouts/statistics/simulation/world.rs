//! A stage with a canary, as its figures show it: requests are drawn, not made.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use turnpike_observe::side_figures::SideFigures;

use crate::statistics::Step;

/// Latencies in microseconds, each with the number of 1000 requests that are faster. They are short
/// so that histograms are, and tests are fast.
const LATENCIES: [(u64, u64); 9] = [
    (20, 0),
    (25, 500),
    (30, 750),
    (36, 900),
    (42, 950),
    (50, 975),
    (60, 985),
    (72, 992),
    (90, 997),
];

/// A slow canary is slow in those of 1000 requests that are slower than this many of the base's.
const SLOW: u64 = 900;

/// How the errors of a stage come.
#[derive(Clone, Copy, Debug)]
pub(super) enum Errors {
    /// Each request fails with the same probability.
    Steady,
    /// The rate rises and falls between nothing and twice its average, every 20 minutes.
    Wave,
    /// Once in 15 minutes everything fails for 30 seconds.
    Outages,
    /// All errors of half a minute come within ten seconds.
    Bursts,
}

/// A stage and its rollout.
#[derive(Clone, Debug)]
pub(super) struct World {
    /// The canary's share in each step, in percent.
    pub(super) plan: Vec<f64>,
    /// Looks in each step, one every 10 seconds.
    pub(super) looks: u64,
    /// Requests of both sides between two looks.
    pub(super) requests: u64,
    /// The base's average error rate.
    pub(super) rate: f64,
    /// How many times as often the canary fails.
    pub(super) ratio: f64,
    /// How many times as long as the base's the canary's slow requests take; none if latencies are
    /// of no interest.
    pub(super) slowness: Option<f64>,
    pub(super) errors: Errors,
    /// The rates of 4xx responses of the base and of the canary.
    pub(super) client_errors: (f64, f64),
}

impl Default for World {
    fn default() -> Self {
        Self {
            plan: vec![1.0, 5.0, 25.0, 50.0],
            looks: 30,
            requests: 1000,
            rate: 0.01,
            ratio: 1.0,
            slowness: None,
            errors: Errors::Steady,
            client_errors: (0.0, 0.0),
        }
    }
}

impl World {
    /// Runs a rollout until `stop` says so, which is asked at every look; returns whether it did.
    pub(super) fn run(&self, seed: u64, mut stop: impl FnMut(&[Step]) -> bool) -> bool {
        let mut random = SmallRng::seed_from_u64(seed);
        let mut steps: Vec<Step> = Vec::new();
        for look in 0..self.looks * self.plan.len() as u64 {
            if look.is_multiple_of(self.looks) {
                let share = self.plan[steps.len()];
                steps.push(Step { share, ..Step::default() });
            }
            let rate = self.rate_at(look);
            if let Some(step) = steps.last_mut() {
                let canary = binomial(&mut random, self.requests, step.share / 100.0);
                let base = self.requests - canary;
                answer(&mut random, &mut step.canary, canary, rate * self.ratio);
                answer(&mut random, &mut step.base, base, rate);
                step.base.client_errors += binomial(&mut random, base, self.client_errors.0);
                step.canary.client_errors += binomial(&mut random, canary, self.client_errors.1);
                if let Some(slowness) = self.slowness {
                    take_time(&mut random, &mut step.canary, canary, slowness);
                    take_time(&mut random, &mut step.base, base, 1.0);
                }
            }
            if stop(&steps) {
                return true;
            }
        }
        false
    }

    fn rate_at(&self, look: u64) -> f64 {
        match self.errors {
            Errors::Steady => self.rate,
            Errors::Wave => self.rate * (1.0 + (look as f64 * std::f64::consts::TAU / 120.0).sin()),
            Errors::Outages if look % 90 >= 87 => 1.0,
            Errors::Outages => self.rate,
            Errors::Bursts if look.is_multiple_of(3) => 3.0 * self.rate,
            Errors::Bursts => 0.0,
        }
    }
}

fn answer(random: &mut SmallRng, side: &mut SideFigures, requests: u64, rate: f64) {
    side.requests += requests;
    side.server_errors += binomial(random, requests, rate.min(1.0));
}

fn take_time(random: &mut SmallRng, side: &mut SideFigures, requests: u64, slowness: f64) {
    let mut left = requests;
    for (at, (micros, faster)) in LATENCIES.iter().enumerate() {
        let next = LATENCIES.get(at + 1).map_or(1000, |(_, faster)| *faster);
        let here = binomial(random, left, (next - faster) as f64 / (1000 - faster) as f64);
        left -= here;
        let factor = if *faster < SLOW { 1.0 } else { slowness };
        side.latencies.add(Duration::from_micros(*micros).mul_f64(factor), here);
    }
}

/// Draws how many of `n` come true, each with probability `p`.
pub(super) fn binomial(random: &mut SmallRng, n: u64, p: f64) -> u64 {
    if n == 0 || p <= 0.0 {
        return 0;
    }
    if p > 0.5 {
        return n - binomial(random, n, 1.0 - p);
    }
    let (mean, variance) = (n as f64 * p, n as f64 * p * (1.0 - p));
    if variance > 100.0 {
        // Twelve even draws make a normal one.
        let normal = (0..12).map(|_| random.random::<f64>()).sum::<f64>() - 6.0;
        return (mean + normal * variance.sqrt()).round().clamp(0.0, n as f64) as u64;
    }
    // From one that comes true to the next.
    let (scale, mut at) = ((1.0 - p).ln(), 0.0);
    for found in 0.. {
        at += (1.0 - random.random::<f64>()).ln() / scale;
        at = at.floor() + 1.0;
        if at > n as f64 {
            return found;
        }
    }
    n
}
