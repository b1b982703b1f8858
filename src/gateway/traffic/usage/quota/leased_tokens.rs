//! The tokens of one key's quota that a node has leased for one day: spent by requests, filled and
//! emptied by the plan's actor.

use std::sync::atomic::{AtomicU64, Ordering};

use crate::usage::days::day::{Day, DayCount};

/// Leased tokens that are not spent.
#[derive(Debug, Default)]
pub(crate) struct LeasedTokens {
    unspent: DayCount,
    /// Level at which more tokens should be leased.
    low: AtomicU64,
    /// Tokens that requests have ever taken.
    spent: AtomicU64,
}

/// The result of taking a token.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Taken {
    /// A token was taken, and enough are left.
    Token,
    /// A token was taken, and more should be leased.
    Low,
    /// No token of this day is there.
    Nothing,
}

impl LeasedTokens {
    /// Takes a token of a day.
    pub(crate) fn take(&self, day: Day) -> Taken {
        let Some(before) = self.unspent.take_one(day) else { return Taken::Nothing };
        self.spent.fetch_add(1, Ordering::Relaxed);
        if before <= self.low.load(Ordering::Relaxed) { Taken::Low } else { Taken::Token }
    }

    /// Adds tokens of a day. Tokens of another day are removed and returned: the caller has to give
    /// them back.
    pub(crate) fn add(&self, day: Day, tokens: u64, low: u64) -> Option<(Day, u64)> {
        self.low.store(low, Ordering::Relaxed);
        self.unspent.add(day, tokens)
    }

    /// Removes all tokens but `keep`, whatever their day is, and returns them.
    pub(crate) fn reduce_to(&self, keep: u64) -> (Day, u64) {
        self.unspent.reduce_to(keep)
    }

    /// The day of the tokens, and how many are unspent.
    pub(crate) fn unspent(&self) -> (Day, u64) {
        self.unspent.get()
    }

    /// Tokens that requests have taken so far, on all days.
    pub(crate) fn spent(&self) -> u64 {
        self.spent.load(Ordering::Relaxed)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tokens_are_of_one_day() {
        let tokens = LeasedTokens::default();
        assert_eq!(tokens.take(20_000), Taken::Nothing);
        assert_eq!(tokens.add(20_000, 3, 1), None);
        let taken: Vec<_> =
            [20_000, 20_001, 20_000, 20_000, 20_000].map(|day| tokens.take(day)).into();
        assert_eq!(taken, [Taken::Token, Taken::Nothing, Taken::Token, Taken::Low, Taken::Nothing]);
        tokens.add(20_000, 5, 1);
        assert_eq!(tokens.reduce_to(2), (20_000, 3));
        assert_eq!(tokens.unspent(), (20_000, 2));
        assert_eq!(tokens.reduce_to(9), (20_000, 0));
        assert_eq!(tokens.reduce_to(0), (20_000, 2));
        assert_eq!(tokens.add(20_001, 1, 0), None);
        assert_eq!((tokens.unspent(), tokens.spent()), ((20_001, 1), 3));
        assert_eq!(tokens.add(20_002, 1, 0), Some((20_001, 1)));
    }

    #[test]
    fn no_token_is_taken_twice() {
        let tokens = LeasedTokens::default();
        tokens.add(7, 1000, 0);
        let take = || (0..1000).filter(|_| tokens.take(7) != Taken::Nothing).count();
        let took = std::thread::scope(|scope| {
            let takers: Vec<_> = (0..4).map(|_| scope.spawn(take)).collect();
            takers.into_iter().map(|taker| taker.join().expect("no panic")).sum::<usize>()
        });
        assert_eq!((took, tokens.unspent()), (1000, (7, 0)));
    }
}
