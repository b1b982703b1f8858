//! The evidence that a canary fails more often than its base: a mixture sequential probability
//! ratio test.
//!
//! If both sides are alike, each failure is a toss of a coin whose odds are known: it lies in the
//! canary with the canary's share of the requests. How often requests fail, and when, is of no
//! matter.

use serde::{Deserialize, Serialize};

use super::comparison::{Comparison, Sample};

/// How many times the base's rate a worse canary's may be, and how much is staked on each. A stake
/// on 1.75 finds twice the rate with the fewest requests. Without the small ratio, one below
/// 1.3 would never be found, and the large one finds a canary that always fails within few
/// requests.
const RATIOS: [(f64, f64); 4] = [(1.2, 0.04), (1.75, 0.88), (5.0, 0.03), (50.0, 0.05)];

/// The stakes on the same ratios for a single route. A route has few requests, so mostly large
/// faults can be proven.
const ROUTE_STAKES: [f64; RATIOS.len()] = [0.02, 0.28, 0.3, 0.4];

/// Part of the stake on a canary that is worse from the first step on. The rest is on later steps:
/// what fails only under load has a good record by then.
const FROM_THE_START: f64 = 0.8;

/// Evidence is capped here, so that it remains a number in any format.
pub(super) const MAX_ODDS: f64 = 1e12;

/// The evidence against a canary.
pub(super) struct Evidence {
    /// How many times more likely the figures are with a canary that is worse.
    pub(super) odds: f64,
    /// The step since which the canary is worse, most likely; none if no excess was measured.
    pub(super) since: Option<usize>,
}

impl Evidence {
    /// Weighs all steps so far. Only periods count in which the canary's measured value is above
    /// what is `tolerated` beside the base's.
    pub(super) fn of(samples: &[Sample], tolerated: impl Fn(f64) -> f64) -> Self {
        let mut logarithms = [0.0; RATIOS.len()];
        let mut compared = Comparison::default();
        let (mut odds, mut most, mut since) = (0.0, 0.0, None);
        for (start, sample) in samples.iter().enumerate().rev() {
            compared.add(sample);
            for (logarithm, (ratio, _)) in logarithms.iter_mut().zip(RATIOS) {
                *logarithm += log_likelihood_ratio(sample, ratio);
            }
            if compared.canary() <= tolerated(compared.base()) {
                continue;
            }
            let ratios = logarithms.iter().zip(RATIOS);
            let here = stake(start) * ratios.map(|(log, (_, part))| part * log.exp()).sum::<f64>();
            odds += here;
            if here > most {
                (most, since) = (here, Some(start));
            }
        }
        Self { odds: odds.min(MAX_ODDS), since }
    }
}

/// All that the test of a route needs to know of one or more steps.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct Tally {
    logarithms: [f64; RATIOS.len()],
    compared: Comparison,
}

impl Tally {
    pub(super) fn of(sample: Option<Sample>) -> Self {
        sample.map_or_else(Self::default, |sample| Self {
            logarithms: RATIOS.map(|(ratio, _)| log_likelihood_ratio(&sample, ratio)),
            compared: Comparison::of(&[sample]),
        })
    }

    pub(super) fn add(&mut self, other: &Self) {
        self.logarithms.iter_mut().zip(other.logarithms).for_each(|(sum, more)| *sum += more);
        self.compared.merge(&other.compared);
    }

    /// The evidence that the canary has been worse since the first step, or since this one, which
    /// follows `steps` earlier steps. Returns it with the comparison that contributes most, or none
    /// if the canary is within the tolerance.
    pub(super) fn evidence(
        &self,
        earlier: &Self,
        steps: usize,
        tolerated: impl Fn(f64) -> f64,
    ) -> Option<(f64, Comparison)> {
        let mut whole = *earlier;
        whole.add(self);
        let periods = [Some((0, &whole)), (steps > 0).then_some((steps, self))];
        let above = periods.into_iter().flatten().filter_map(|(start, tally)| {
            let Self { logarithms, compared } = tally;
            (compared.canary() > tolerated(compared.base())).then(|| {
                let odds = logarithms.iter().zip(ROUTE_STAKES).map(|(log, part)| part * log.exp());
                (stake(start) * odds.sum::<f64>(), *compared)
            })
        });
        let sum = above.reduce(|a, b| (a.0 + b.0, if a.0 >= b.0 { a.1 } else { b.1 }));
        sum.map(|(odds, compared)| (odds.min(MAX_ODDS), compared))
    }
}

/// The part of the stake on a canary that is worse from a step on. All of them add up to 1 at most.
fn stake(start: usize) -> f64 {
    if start == 0 {
        return FROM_THE_START;
    }
    (1.0 - FROM_THE_START) / (start as f64 * (start as f64 + 1.0))
}

/// How much more likely it is that the failures lie where they do if the canary fails `ratio` times
/// as often as the base, as a logarithm.
fn log_likelihood_ratio(Sample { base, canary }: &Sample, ratio: f64) -> f64 {
    let requests = base.requests + canary.requests;
    if base.requests == 0.0 || canary.requests == 0.0 {
        return 0.0;
    }
    let weighted = base.requests + ratio * canary.requests;
    canary.events * ratio.ln() + (canary.events + base.events) * (requests / weighted).ln()
}
