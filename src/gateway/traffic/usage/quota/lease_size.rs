//! How many tokens of a quota a node leases at once. Pure arithmetic.
//!
//! Large leases need few commits. Small ones lose less in a crash, leave more for other nodes, and
//! let all nodes reach the end of the quota together.

/// Time that a lease should last, in seconds.
pub(crate) const LEASE_SECONDS: f64 = 2.0;
/// Tokens in the first lease, while the demand is not known.
const FIRST_LEASE: u64 = 64;
/// Divisor of a quota that gives the maximum of tokens lost by crashes: a hundredth, for as many
/// nodes as a minority has.
pub(crate) const MAX_LOSS_DIVISOR: u64 = 100;

/// Thresholds of a quota's use that are logged and counted when a key reaches them, in percent.
const THRESHOLDS: [u64; 2] = [80, 100];

/// What the size of a lease depends on.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LeaseSizing {
    /// Requests that the quota allows in its period.
    pub(crate) limit: u64,
    /// Tokens that are neither leased nor spent.
    pub(crate) remaining: u64,
    /// Tokens that this node holds.
    pub(crate) held: u64,
    /// Tokens that this node spends in a second, where that is known.
    pub(crate) demand: Option<f64>,
    /// Number of members of the cluster.
    pub(crate) nodes: u64,
}

impl LeaseSizing {
    /// How many tokens to lease.
    pub(crate) fn tokens(&self) -> u64 {
        let wanted = match self.demand {
            Some(demand) => ((demand * LEASE_SECONDS).ceil().max(1.0)) as u64,
            None => FIRST_LEASE,
        };
        let nodes = self.nodes.max(1);
        // As many nodes as may go down at once, while the others go on.
        let minority = ((nodes - 1) / 2).max(1);
        let hold = wanted.min((self.limit / (MAX_LOSS_DIVISOR * minority)).max(1));
        // Near the end no node takes more than its part of half of the rest.
        let share = self.remaining.div_ceil(2 * nodes).max(1);
        hold.saturating_sub(self.held).min(share).min(self.remaining)
    }

    /// How many tokens to lease while requests are waiting: at least one for each. They are spent at
    /// once, and a small quota would otherwise serve one request per commit.
    pub(crate) fn tokens_for(&self, waiting: u64) -> u64 {
        self.tokens().max(waiting.saturating_sub(self.held).min(self.remaining))
    }

    /// The highest threshold that is reached with a lease of this size, in percent.
    pub(crate) fn threshold(&self, lease: u64) -> Option<u64> {
        let used = u128::from(self.limit.saturating_sub(self.remaining.saturating_sub(lease)));
        let is_reached = |percent: &u64| {
            self.limit > 0 && used * 100 >= u128::from(self.limit) * u128::from(*percent)
        };
        THRESHOLDS.into_iter().rev().find(is_reached)
    }

    /// The level at which the next lease should be asked for, so that it is there before this one
    /// is spent.
    pub(crate) fn low(&self, lease: u64) -> u64 {
        (self.held + lease) / 2
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn leases_are_sized_by_demand_quota_and_rest() {
        for (limit, remaining, held, demand, nodes, expected) in [
            // Nobody has asked before.
            (1_000_000, 1_000_000, 0, None, 3, 64),
            // Two seconds' demand, less the tokens that are held.
            (1_000_000, 1_000_000, 0, Some(100.0), 3, 200),
            (1_000_000, 1_000_000, 150, Some(100.0), 3, 50),
            (1_000_000, 1_000_000, 300, Some(100.0), 3, 0),
            // A crash may strand a hundredth of the quota.
            (10_000, 10_000, 0, Some(50_000.0), 3, 100),
            (10_000, 10_000, 0, Some(50_000.0), 5, 50),
            // Near the end the rest is shared.
            (10_000, 60, 0, Some(50_000.0), 3, 10),
            (10_000, 1, 0, Some(50_000.0), 3, 1),
            (10_000, 0, 0, Some(50_000.0), 3, 0),
            // A small quota is taken one by one.
            (5, 5, 0, None, 3, 1),
            (5, 5, 1, None, 3, 0),
            (0, 0, 0, None, 1, 0),
        ] {
            let sizing = LeaseSizing { limit, remaining, held, demand, nodes };
            assert_eq!(sizing.tokens(), expected, "{sizing:?}");
        }
    }

    #[test]
    fn a_lease_covers_the_waiting_requests() {
        for (remaining, held, waiting, expected) in
            [(150, 0, 0, 1), (150, 0, 10, 10), (150, 1, 10, 9), (4, 0, 10, 4), (0, 0, 10, 0)]
        {
            let sizing = LeaseSizing { limit: 150, remaining, held, demand: None, nodes: 3 };
            assert_eq!(sizing.tokens_for(waiting), expected, "{sizing:?}, {waiting}");
        }
    }

    #[test]
    fn thresholds_are_reported_when_they_are_reached() {
        for (limit, remaining, lease, expected) in [
            (10, 10, 7, None),
            (10, 10, 8, Some(80)),
            (10, 3, 1, Some(80)),
            (10, 1, 1, Some(100)),
            (10, 0, 0, Some(100)),
            // More was granted since.
            (10, 25, 10, None),
            (0, 0, 0, None),
            (u64::MAX, 1, 1, Some(100)),
        ] {
            let sizing = LeaseSizing { limit, remaining, held: 0, demand: None, nodes: 3 };
            assert_eq!(sizing.threshold(lease), expected, "{sizing:?}");
        }
    }

    proptest! {
        #[test]
        fn no_lease_is_larger_than_the_rest_or_the_limit_on_losses(
            limit in 0..u64::MAX / 4, used in 0..u64::MAX / 4, held in 0..1_000_000_u64,
            demand in proptest::option::of(0.0..1e12_f64), nodes in 0..20_u64,
        ) {
            let remaining = limit.saturating_sub(used);
            let sizing = LeaseSizing { limit, remaining, held, demand, nodes };
            let lease = sizing.tokens();
            prop_assert!(lease <= sizing.remaining);
            prop_assert!(lease == 0 || lease + held <= (limit / 100).max(1));
            // A node without tokens gets some while there are any.
            prop_assert!(held > 0 || sizing.remaining == 0 || lease > 0);
            prop_assert!(sizing.low(lease) <= held + lease);
        }

        /// Nodes that take turns at random spend all of a quota and not one request more, except
        /// for what a crash strands.
        #[test]
        fn nodes_spend_exactly_the_quota(
            limit in 0..5000_u64, nodes in 1..6_usize,
            turns in proptest::collection::vec((0..6_usize, 0..40_u64), 1..200),
            crash in proptest::option::of(0..200_usize),
        ) {
            let (mut used, mut spent, mut stranded) = (0, 0, 0);
            let mut held = vec![0_u64; nodes];
            let take = |node: usize, held: &mut Vec<u64>, used: &mut u64| {
                let sizing = LeaseSizing {
                    limit,
                    remaining: limit - *used,
                    held: held[node],
                    demand: None,
                    nodes: nodes as u64,
                };
                let lease = sizing.tokens();
                *used += lease;
                held[node] += lease;
            };
            for (at, (node, requests)) in turns.into_iter().enumerate() {
                let node = node % nodes;
                for _ in 0..requests {
                    if held[node] == 0 {
                        take(node, &mut held, &mut used);
                    }
                    if held[node] > 0 {
                        held[node] -= 1;
                        spent += 1;
                    }
                }
                if crash == Some(at) {
                    prop_assert!(held[node] <= (limit / 100).max(1));
                    stranded += std::mem::take(&mut held[node]);
                }
                prop_assert!(spent + stranded + held.iter().sum::<u64>() == used && used <= limit);
            }
            // Idle tokens are given back, and the last node gets all that is left.
            used -= held.iter().sum::<u64>();
            held.fill(0);
            while used < limit {
                take(0, &mut held, &mut used);
                spent += std::mem::take(&mut held[0]);
            }
            prop_assert_eq!(spent + stranded, limit);
        }
    }
}
