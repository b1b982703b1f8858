//! One key's rate for the whole cluster: a token bucket that one node owns, and that all nodes draw
//! tokens from. Pure arithmetic; times are since some start.
//!
//! Tokens that a node has drawn and may not have spent count against the burst, so that the tokens
//! in the bucket and on all nodes are never more than the burst. While nodes agree on the owner, no
//! more tokens are drawn in any time than rate and burst allow. When the owner changes, the nodes that
//! drew last know what was left in its bucket, and tell the next owner.

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::usage::limits::Rate;

/// Time after which a node may not spend drawn tokens any more, and they no longer count as out.
pub(crate) const TOKEN_LIFETIME: Duration = Duration::from_secs(1);
/// Longest delay before a node that got less than it wanted asks again, unless the next token takes
/// longer to come in.
const RETRY_DELAY: Duration = Duration::from_millis(50);
/// Time within which all nodes that are busy have come from a lost owner to the next one.
///
/// Shorter than it takes to find a silent node dead, so that a node that goes back and forth
/// between two owners is not charged twice.
const TAKEOVER_WINDOW: Duration = TOKEN_LIFETIME;

/// A token bucket that nodes draw from.
#[derive(Debug)]
pub(crate) struct SharedBucket {
    rate: Rate,
    /// Tokens in the bucket.
    level: f64,
    /// When the level was right.
    updated: Duration,
    /// When the bucket was last found full.
    last_full: Duration,
    /// The tokens that each node had after it drew last, and when that was.
    out: BTreeMap<u64, (u64, Duration)>,
    /// When nodes began to come from a lost owner, and what was drawn since.
    takeover: Option<(Duration, u64)>,
}

/// The level of a bucket when a node drew from it last.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct LastLevel {
    pub(crate) level: f64,
    /// Time since then.
    pub(crate) age: Duration,
}

/// A node's request for tokens.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Draw {
    pub(crate) node: u64,
    /// Tokens that the node has not spent.
    pub(crate) held: u64,
    /// Tokens that it wants.
    pub(crate) wanted: u64,
    /// The rate as the node knows it.
    pub(crate) rate: Rate,
    /// The level that it saw at another owner, from which it drew before.
    pub(crate) elsewhere: Option<LastLevel>,
}

impl SharedBucket {
    /// A full bucket.
    pub(crate) fn new(rate: Rate, now: Duration) -> Self {
        let level = rate.burst as f64;
        Self { rate, level, updated: now, last_full: now, out: BTreeMap::new(), takeover: None }
    }

    /// Tokens in the bucket.
    pub(crate) fn level(&self) -> f64 {
        self.level
    }

    /// Draws tokens. Returns how many there were, and, where they are fewer than wanted, the delay
    /// before the node should ask again.
    ///
    /// `share` is the share of the rate that this side of a partition has, from 0 to 1.
    pub(crate) fn draw(&mut self, draw: &Draw, share: f64, now: Duration) -> (u64, Duration) {
        if self.rate != draw.rate {
            *self = Self::new(draw.rate, now);
        }
        let (per_second, burst) = (self.rate.per_second * share, self.rate.burst as f64);
        if per_second <= 0.0 || burst < 1.0 {
            return (0, RETRY_DELAY);
        }
        self.out.retain(|_, (_, when)| now.saturating_sub(*when) < TOKEN_LIFETIME);
        self.out.insert(draw.node, (draw.held, now));
        let out: u64 = self.out.values().map(|(tokens, _)| tokens).sum();
        let refill = now.saturating_sub(self.updated).as_secs_f64() * per_second;
        if self.level + refill >= burst - out as f64 {
            self.last_full = now;
        }
        self.level = (self.level + refill).min(burst - out as f64).max(self.level.min(0.0));
        self.updated = now;
        if let Some(last) = draw.elsewhere {
            self.take_over(last, now);
        }
        let tokens = (self.level.max(0.0) as u64).min(draw.wanted);
        self.level -= tokens as f64;
        if let Some((_, drawn)) = &mut self.takeover {
            *drawn += tokens;
        }
        self.out.insert(draw.node, (draw.held + tokens, now));
        if tokens == draw.wanted {
            return (tokens, Duration::ZERO);
        }
        // Long enough that there is a token, and short enough that the bucket does not overflow
        // meanwhile.
        let next = (1.0 - self.level) / per_second;
        let delay = RETRY_DELAY.as_secs_f64().min(burst / 2.0 / per_second).max(next);
        (tokens, Duration::from_secs_f64(delay.min(3600.0)))
    }

    /// Deducts requests that passed without a drawn token, `age` before the latest draw. The level may
    /// become negative.
    pub(crate) fn deduct(&mut self, tokens: u64, age: Duration) {
        // A timely deduction would have left room for the refill that the full bucket has lost.
        let overflow = age.saturating_sub(self.updated.saturating_sub(self.last_full));
        self.level -= (tokens as f64 - overflow.as_secs_f64() * self.rate.per_second).max(0.0);
    }

    /// Records that a node spends some of its tokens immediately, so that they leave room in the
    /// bucket. Otherwise a small burst would stay blocked until that node's next draw.
    pub(crate) fn mark_spent(&mut self, node: u64, tokens: u64) {
        if let Some((held, _)) = self.out.get_mut(&node) {
            *held = held.saturating_sub(tokens);
        }
    }

    /// Lowers the level to what the lost owner's bucket would have now: what was left in it, plus
    /// what has come in since, less what was drawn here since.
    fn take_over(&mut self, last: LastLevel, now: Duration) {
        let begun = self.takeover.filter(|(begun, _)| now.saturating_sub(*begun) < TAKEOVER_WINDOW);
        let (begun, drawn) = begun.unwrap_or((now, 0));
        self.takeover = Some((begun, drawn));
        // Nodes learn of a new member at different times, so one may have seen the former owner after
        // the takeover began. Charging all draws without their refill would empty a small bucket.
        let refilled = last.age.max(now.saturating_sub(begun));
        let left = last.level + refilled.as_secs_f64() * self.rate.per_second - drawn as f64;
        self.level = self.level.min(left.max(0.0));
    }

    /// Whether a new bucket would be the same, so that this one can be dropped.
    pub(crate) fn is_idle(&self, now: Duration) -> bool {
        let passed = now.saturating_sub(self.updated);
        let level = self.level + passed.as_secs_f64() * self.rate.per_second;
        passed > TOKEN_LIFETIME && level >= self.rate.burst as f64
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn rate(per_second: f64, burst: i64) -> Rate {
        Rate { per_second, burst }
    }

    fn draw(node: u64, held: u64, wanted: u64, rate: Rate) -> Draw {
        Draw { node, held, wanted, rate, elsewhere: None }
    }

    #[test]
    fn a_burst_is_drawn_once_and_comes_back_at_the_rate() {
        let limit = rate(10.0, 5);
        let at = Duration::from_millis;
        let mut bucket = SharedBucket::new(limit, at(0));
        assert_eq!(bucket.draw(&draw(1, 0, 3, limit), 1.0, at(0)), (3, Duration::ZERO));
        assert_eq!(bucket.draw(&draw(2, 0, 3, limit), 1.0, at(0)).0, 2);
        // What others hold leaves no room.
        assert_eq!(bucket.draw(&draw(2, 2, 3, limit), 1.0, at(500)).0, 0);
        assert_eq!(bucket.draw(&draw(2, 0, 9, limit), 1.0, at(700)).0, 2);
        // What a node has not reported within a token's lifetime is spent.
        assert_eq!(bucket.draw(&draw(2, 0, 9, limit), 1.0, at(2000)).0, 5);
        // Half of the nodes have half of the rate; another rate makes another bucket.
        assert_eq!(bucket.draw(&draw(2, 0, 9, limit), 0.5, at(2400)).0, 2);
        assert_eq!(bucket.draw(&draw(2, 0, 9, rate(1.0, 1)), 1.0, at(2400)).0, 1);
        for nothing in [rate(0.0, 5), rate(5.0, 0)] {
            assert_eq!(bucket.draw(&draw(2, 0, 9, nothing), 1.0, at(2400)), (0, RETRY_DELAY));
        }
    }

    #[test]
    fn the_next_owner_has_what_was_left() {
        let limit = rate(10.0, 100);
        let at = Duration::from_millis;
        let from = |node, wanted, level, age| {
            let elsewhere = Some(LastLevel { level, age: at(age) });
            Draw { elsewhere, ..draw(node, 0, wanted, limit) }
        };
        let mut bucket = SharedBucket::new(limit, at(9000));
        // Node 1 saw 40 tokens two seconds ago: now there can be 60.
        assert_eq!(bucket.draw(&from(1, 20, 40.0, 2000), 1.0, at(9000)).0, 20);
        // Node 2 took the last ones a second ago: 10 have come in since, and are drawn.
        assert_eq!(bucket.draw(&from(2, 20, 0.0, 1000), 1.0, at(9000)).0, 0);
        assert_eq!(bucket.draw(&draw(2, 0, 20, limit), 1.0, at(9500)).0, 5);
        // A node that saw the bucket full long before changes nothing.
        assert_eq!(bucket.draw(&from(3, 20, 100.0, 60_000), 1.0, at(10_000)).0, 5);
        // After the window it is another takeover.
        assert_eq!(bucket.draw(&from(3, 100, 30.0, 0), 1.0, at(30_000)).0, 30);
        assert_eq!(bucket.draw(&from(1, 100, 31.0, 0), 1.0, at(30_000)).0, 0);
    }

    #[test]
    fn a_node_that_changes_owners_late_does_not_empty_the_bucket() {
        let limit = rate(100.0, 20);
        let at = Duration::from_millis;
        let elsewhere = Some(LastLevel { level: 18.0, age: at(10) });
        let mut bucket = SharedBucket::new(limit, at(0));
        bucket.draw(&Draw { elsewhere, ..draw(1, 0, 1, limit) }, 1.0, at(0));
        // Node 1 uses half of the rate, while node 2 still draws from the former owner.
        for step in 1..=25 {
            assert_eq!(bucket.draw(&draw(1, 0, 1, limit), 1.0, at(20 * step)).0, 1);
        }
        assert_eq!(bucket.draw(&Draw { elsewhere, ..draw(2, 0, 5, limit) }, 1.0, at(500)).0, 5);
    }

    #[test]
    fn a_node_that_got_too_little_asks_again_in_time() {
        for (limit, expected_ms) in [
            (rate(1000.0, 10), 5),
            (rate(10.0, 100), 100),
            (rate(0.5, 1), 2000),
            (rate(1000.0, 1000), 50),
        ] {
            let mut bucket = SharedBucket::new(limit, Duration::ZERO);
            let burst = limit.burst as u64;
            assert_eq!(bucket.draw(&draw(1, 0, burst, limit), 1.0, Duration::ZERO).0, burst);
            let (tokens, delay) = bucket.draw(&draw(1, 0, 1, limit), 1.0, Duration::ZERO);
            assert_eq!((tokens, delay.as_millis()), (0, expected_ms), "{limit:?}");
        }
    }

    proptest! {
        /// Nodes that want all they can get never get more than burst and rate allow.
        #[test]
        fn nodes_share_a_rate_exactly(
            per_second in 1.0..5000.0_f64, burst in 1..3000_i64,
            steps in proptest::collection::vec((1..4_u64, 1..40_u64, 1..200_u64), 50..400),
        ) {
            let limit = rate(per_second, burst);
            let mut bucket = SharedBucket::new(limit, Duration::ZERO);
            let (mut now, mut spent) = (Duration::ZERO, 0_u64);
            for (node, wait, wanted) in steps {
                now += Duration::from_millis(wait);
                let (tokens, delay) = bucket.draw(&draw(node, 0, wanted, limit), 1.0, now);
                // It spends them at once.
                spent += tokens;
                let most = burst as f64 + per_second * now.as_secs_f64();
                prop_assert!(spent as f64 <= most + 1e-6, "{spent} of {most}");
                prop_assert_eq!(tokens == wanted, delay.is_zero());
                prop_assert!(tokens <= wanted);
            }
        }

        /// Busy nodes whose bucket loses its owner again and again: each time they get at most what
        /// nodes drew without knowing of each other.
        #[test]
        fn no_burst_comes_back_with_the_next_owner(
            per_second in 1.0..500.0_f64, burst in 100..3000_i64,
            lives in proptest::collection::vec((1..60_u64, 1..50_u64), 1..12),
        ) {
            const NODES: u64 = 3;
            const WANTED: u64 = 10;
            let limit = rate(per_second, burst);
            let (mut now, mut spent) = (Duration::ZERO, 0_u64);
            let mut seen: BTreeMap<u64, (usize, f64, Duration)> = BTreeMap::new();
            for (number, (rounds, wait)) in lives.into_iter().enumerate() {
                let mut bucket = SharedBucket::new(limit, now);
                for _ in 0..rounds {
                    now += Duration::from_millis(wait);
                    for node in 1..=NODES {
                        let last = seen.get(&node).filter(|(of, ..)| *of != number);
                        let elsewhere =
                            last.map(|(_, level, at)| LastLevel { level: *level, age: now - *at });
                        let draw = Draw { elsewhere, ..draw(node, 0, WANTED, limit) };
                        spent += bucket.draw(&draw, 1.0, now).0;
                        seen.insert(node, (number, bucket.level(), now));
                    }
                }
                let unknown = number as u64 * (NODES - 1) * WANTED;
                let most = burst as f64 + per_second * now.as_secs_f64() + unknown as f64;
                prop_assert!(spent as f64 <= most + 1e-6, "{spent} of {most}");
            }
        }
    }
}
