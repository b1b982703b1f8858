//! What a majority of the nodes says of the time. Pure arithmetic, of moments and of days.
//!
//! A node whose clock is wrong when it starts would open tomorrow's quota today. So it compares
//! with the others before it proposes a day, and goes by what a majority says.

use super::day::Day;

/// How far another node's clock is ahead of this one's, in nanoseconds; negative if it is behind.
pub(crate) type Offset = i64;

/// What other nodes answered when asked for their time.
#[derive(Debug, Default)]
pub(crate) struct ClockReplies {
    /// How far each clock is ahead of this node's, and the day by that node's calendar.
    pub(crate) answers: Vec<(Offset, Day)>,
    /// Number of voters, whether they answered or not.
    pub(crate) members: usize,
    /// Whether the node that asked is a learner, whose own clock has no say.
    pub(crate) is_learner: bool,
}

/// The value that a majority of the members agrees on, from what nodes say, the one that asks among
/// them. None where less than a majority answered.
///
/// The result is at least what a majority has reached, and at most what a majority has not passed.
/// Between the two, what is `known` already stays. So as long as a majority of the members is
/// right, a value that is known to be right stays so, whatever the others say and whoever does not
/// answer.
pub(crate) fn majority<T: Copy + Ord>(
    mut told: Vec<T>,
    members: usize,
    known: Option<T>,
) -> Option<T> {
    let majority = members / 2 + 1;
    told.sort_unstable();
    let reached = *told.get(told.len().checked_sub(majority)?)?;
    let not_passed = *told.get(majority - 1)?;
    Some(known.unwrap_or(reached).clamp(reached, not_passed.max(reached)))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn what_most_nodes_say_counts() {
        // What nodes say; number of members; what is known; what the majority agrees on.
        type Case = (&'static [i64], usize, Option<i64>, Option<i64>);
        let cases: [Case; 19] = [
            (&[7], 1, None, Some(7)),
            (&[7], 1, Some(6), Some(7)),
            // Less than a majority decides nothing.
            (&[7], 2, None, None),
            (&[7], 3, Some(6), None),
            (&[7, 7], 5, Some(6), None),
            // One is early, late, or far away.
            (&[7, 8, 7], 3, Some(7), Some(7)),
            (&[7, 8, 8], 3, Some(7), Some(8)),
            (&[7, 6, 7], 3, Some(6), Some(7)),
            (&[-9999, 8, 7], 3, Some(8), Some(7)),
            (&[9999, 8, 7], 3, Some(7), Some(8)),
            (&[8, 7, 7, 7, 8], 5, Some(7), Some(7)),
            (&[8, 7, 8, 7, 8], 5, Some(7), Some(8)),
            // One does not answer and another is wrong: what is known stays,
            (&[7, 8], 3, Some(7), Some(7)),
            (&[7, 8], 3, Some(8), Some(8)),
            (&[7, 8], 2, Some(7), Some(7)),
            // unless both say that it is over, or has not come.
            (&[7, 8], 3, Some(2), Some(7)),
            (&[7, 8], 3, Some(20), Some(8)),
            (&[7, 8], 2, None, Some(7)),
            // A majority was wrong, and is right again.
            (&[7, 7, 7], 3, Some(8), Some(7)),
        ];
        for (told, members, known, expected) in cases {
            assert_eq!(
                majority(told.to_vec(), members, known),
                expected,
                "{told:?} of {members}, {known:?} is known"
            );
        }
    }

    proptest! {
        #[test]
        fn a_minority_that_is_wrong_misleads_nobody(
            honest in proptest::collection::vec(-5..=5_i64, 1..6),
            wrong in proptest::collection::vec(-9999..9999_i64, 0..6),
            silent in 0..3_usize,
        ) {
            let members = honest.len() + wrong.len() + silent;
            prop_assume!((honest.len() + silent) * 2 > members);
            let told = [honest.clone(), wrong].concat();
            let found = majority(told, members, Some(honest[0]));
            prop_assert!(found.is_none_or(|found| (-5..=5).contains(&found)), "{:?}", found);
        }
    }
}
