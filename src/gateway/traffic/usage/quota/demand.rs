//! How many tokens a key needs on this node, and how long it keeps them. Pure arithmetic.
//!
//! Each lease and each return writes a document on every node. In a plan with many keys, short
//! leases would cost more than the requests, and an occasional caller would always wait for a commit.
//! Such keys keep a *reserve*. It is small, because a crash leaves it counted as used.

use std::time::Duration;

use super::lease_size::LEASE_SECONDS;

/// Interval between reviews of all keys. This module counts seconds in reviews.
pub(crate) const REVIEW_INTERVAL: Duration = Duration::from_secs(1);
/// Demand for which a node keeps tokens, in seconds. It gives back the others.
const KEPT_SECONDS: f64 = 5.0;
/// Least demand that is assumed of a key that has come into use since the last review, in tokens
/// per second.
const INITIAL_DEMAND: f64 = 32.0;
/// Weight of the latest review in the moving average of a key's demand.
const WEIGHT: f64 = 0.5;
/// Time for which tokens must last if their renewal is to wait for the next review, in seconds.
const UNHURRIED_SECONDS: f64 = 1.25;

/// Number of a plan's active keys up to which none has a reserve.
pub(crate) const FEW_KEYS: usize = 50;
/// Number of active keys for each second that a reserve lasts.
const KEYS_PER_SECOND: usize = 10;
/// Maximum time that a reserve lasts, and the time for which a key counts as active, in seconds.
const MAX_HORIZON: u32 = 300;
/// The smallest and the largest reserve, in tokens.
const RESERVE: (f64, f64) = (16.0, 500.0);
/// A reserve's size, as a multiple of the key's recent requests.
const RESERVE_FACTOR: f64 = 4.0;

/// The circumstances of all keys of a plan.
#[derive(Clone, Copy)]
pub(crate) struct Terms {
    /// Factor by which leases last longer where commits are slow. The nodes' commits for one key
    /// would otherwise overlap and conflict most of the time.
    stretch: f64,
    /// The time that a reserve should last, and for which an idle key keeps it, in seconds.
    horizon: Option<u32>,
    /// The largest reserve, in tokens.
    max_reserve: f64,
}

impl Terms {
    /// `allowance` is the cluster's allowance for slow links and disks.
    pub(crate) fn new(active_keys: usize, max_reserve: u64, allowance: Duration) -> Self {
        let horizon = (active_keys / KEYS_PER_SECOND).min(MAX_HORIZON as usize) as u32;
        Self {
            stretch: 1.0 + 2.0 * allowance.as_secs_f64(),
            horizon: (active_keys > FEW_KEYS).then_some(horizon),
            max_reserve: RESERVE.1.min(max_reserve as f64),
        }
    }

    pub(crate) fn has_reserves(self) -> bool {
        self.horizon.is_some()
    }

    pub(crate) fn without_reserves(self) -> Self {
        Self { horizon: None, ..self }
    }
}

/// One key's use of its tokens. A parameter `spent` is the number spent since the last review.
#[derive(Default)]
pub(crate) struct Demand {
    /// Tokens per second, as a moving average.
    per_second: Option<f64>,
    /// Spent tokens, which fade so that a steady key's reserve lasts for the horizon.
    recent: f64,
    /// Number of consecutive reviews that have found the key unused.
    pub(crate) idle: u32,
}

impl Demand {
    /// Notes a review. `is_used` also covers requests that took no token.
    pub(crate) fn review(&mut self, spent: u64, is_used: bool, terms: Terms) {
        let spent = spent as f64;
        self.per_second =
            Some(self.per_second.map_or(spent, |before| before + WEIGHT * (spent - before)));
        let fading = terms.horizon.map_or(1.0, |horizon| RESERVE_FACTOR / f64::from(horizon));
        self.recent = self.recent * (1.0 - fading) + spent;
        self.idle = if is_used { 0 } else { self.idle.saturating_add(1) };
    }

    pub(crate) fn is_active(&self) -> bool {
        self.idle < MAX_HORIZON
    }

    /// The most tokens to keep after a review that has found `spent`.
    pub(crate) fn kept(&self, spent: u64, terms: Terms) -> u64 {
        let per_second = self.per_second.filter(|_| spent > 0).unwrap_or_default();
        // A reserve is not reduced step by step, because each step would be a write.
        let reserve = if terms.horizon.is_some_and(|horizon| self.idle < horizon) {
            terms.max_reserve
        } else {
            0.0
        };
        (per_second * terms.stretch * KEPT_SECONDS).max(reserve).ceil() as u64
    }

    /// The tokens per second for which the next lease is sized, if that is known.
    pub(crate) fn to_lease(&self, spent: u64, terms: Terms) -> Option<f64> {
        let current = self.current(spent, terms);
        if !terms.has_reserves() {
            return current;
        }
        let reserve =
            (RESERVE_FACTOR * (self.recent + spent as f64)).max(RESERVE.0).min(terms.max_reserve);
        // Busy keys lease twice as much, so that their renewals can wait for a review too.
        Some((2.0 * current.unwrap_or_default()).max(reserve / LEASE_SECONDS))
    }

    /// Whether these tokens will last beyond the next review.
    pub(crate) fn is_covered_by(&self, unspent: u64, spent: u64, terms: Terms) -> bool {
        unspent as f64 > UNHURRIED_SECONDS * self.current(spent, terms).unwrap_or_default()
    }

    /// A demand that has risen since the last review counts at once.
    fn current(&self, spent: u64, terms: Terms) -> Option<f64> {
        let least = self.per_second.or((spent > 0).then_some(INITIAL_DEMAND))?;
        Some(least.max(spent as f64) * terms.stretch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserves_follow_a_keys_use_and_the_number_of_keys() {
        // Active keys; requests per second, and for how long; idle seconds; tokens leased and kept.
        for (keys, (rate, busy), idle, expected) in [
            (50, (10, 60), 0, (20, 50)),
            (50, (10, 60), 1, (10, 0)),
            (1000, (1, 1), 99, (16, 500)),
            (1000, (1, 1), 100, (16, 0)),
            (1000, (2, 900), 0, (200, 500)),
            (1000, (100, 900), 0, (500, 500)),
            (1000, (1000, 900), 0, (4000, 5000)),
            (1000, (1000, 900), 1, (2000, 500)),
            (100_000, (1, 1), 299, (16, 500)),
            (100_000, (1, 1), 300, (16, 0)),
        ] {
            let (terms, mut demand) =
                (Terms::new(keys, u64::MAX, Duration::ZERO), Demand::default());
            (0..busy).for_each(|_| demand.review(rate, true, terms));
            (0..idle).for_each(|_| demand.review(0, false, terms));
            let leased = (demand.to_lease(0, terms).unwrap() * LEASE_SECONDS).round() as u64;
            let kept = demand.kept(if idle == 0 { rate } else { 0 }, terms);
            assert_eq!(
                (leased, kept),
                expected,
                "{keys} keys, {rate} per second, idle for {idle} s"
            );
        }
    }
}
