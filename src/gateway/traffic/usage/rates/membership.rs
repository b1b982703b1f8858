//! The members of the cluster as rate limits see them: which node owns a key's bucket, and which
//! share of a rate the nodes on this side of a partition have.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;
use turnpike_cluster::MemberState;

/// Silence for which a member keeps its share of a rate, because it may be serving on the other side
/// of a partition.
const UNREACHABLE_SHARE: Duration = Duration::from_millis(11_500);

/// The cluster as one node sees it.
#[derive(Clone, Debug)]
pub(crate) struct Membership {
    /// Members that are serving, this node among them.
    live: Vec<u64>,
    /// The time at which each member joined, unless it was already in this node's first view.
    joined: BTreeMap<u64, Option<Instant>>,
    /// Number of members that have a share: the live ones, and those that may be serving elsewhere.
    size: usize,
}

impl Membership {
    /// The view of a node without peers.
    pub(crate) fn alone(node: u64) -> Self {
        Self { live: vec![node], joined: BTreeMap::new(), size: 1 }
    }

    /// The view that follows this one, from the members' current states.
    pub(crate) fn updated(&self, members: &[(u64, MemberState)], has_majority: bool) -> Self {
        let is_first_view = self.joined.is_empty();
        let joined = |node: u64| match self.joined.get(&node) {
            Some(joined) => *joined,
            None => (!is_first_view).then(Instant::now),
        };
        let has_share = |node: u64, state: MemberState| match state {
            MemberState::Serving => true,
            MemberState::Stopped { .. } => false,
            // A minority cannot tell which of the others the majority still counts.
            MemberState::Silent { silence, has_ended } => {
                // A member probes its peers or records its start before it serves.
                let has_started = joined(node).is_none_or(|joined| silence <= joined.elapsed());
                !has_majority || has_started && !has_ended && silence < UNREACHABLE_SHARE
            }
        };
        let live = members.iter().filter(|(_, state)| *state == MemberState::Serving);
        Self {
            live: live.map(|(node, _)| *node).collect(),
            joined: members.iter().map(|(node, _)| (*node, joined(*node))).collect(),
            size: members.iter().filter(|(node, state)| has_share(*node, *state)).count(),
        }
    }

    /// Number of members that have a share of each limit.
    pub(crate) fn size(&self) -> usize {
        self.size
    }

    /// The members that are serving.
    pub(crate) fn live(&self) -> &[u64] {
        &self.live
    }

    /// The live node that owns a bucket, by rendezvous hashing: nodes that see the same members
    /// agree on it, buckets are spread evenly, and only those of a lost node move. A node that
    /// is not `available` is passed over.
    pub(crate) fn owner(&self, bucket: &str, available: impl Fn(u64) -> bool) -> Option<u64> {
        let weight = |node: &u64| {
            // FNV-1a, because all releases must agree, and a last round that lets all bits count.
            let bytes = bucket.bytes().chain(node.to_le_bytes());
            let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
                (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
            });
            let hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
            hash ^ (hash >> 33)
        };
        self.live.iter().copied().filter(|node| available(*node)).max_by_key(weight)
    }

    /// The share of a rate that the live nodes have together, from 0 to 1.
    ///
    /// A minority keeps its share. The majority cannot tell it from lost machines, so after
    /// [`UNREACHABLE_SHARE`], both sides together can exceed the rate by that share.
    pub(crate) fn share(&self) -> f64 {
        self.live.len() as f64 / self.size as f64
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Members from node 1 on: `+` is serving, `s` stopped, `k` killed, and `?` silent for `silence`.
    fn members(states: &str, silence: Duration) -> Vec<(u64, MemberState)> {
        let state = |letter| match letter {
            '+' => MemberState::Serving,
            's' => MemberState::Stopped { at: 0 },
            _ => MemberState::Silent { silence, has_ended: letter == 'k' },
        };
        (1..).zip(states.chars().map(state)).collect()
    }

    #[test]
    fn buckets_are_spread_and_stay_where_they_are_when_another_node_goes() {
        let names: Vec<String> = (0..3000).map(|number| format!("plan/key{number}/")).collect();
        let [all, fewer] = ["+++", "+s+"]
            .map(|states| Membership::alone(1).updated(&members(states, Duration::ZERO), true));
        let mut owned = [0; 4];
        for name in &names {
            let owner = all.owner(name, |_| true).expect("an owner");
            owned[owner as usize] += 1;
            assert_eq!(fewer.owner(name, |_| true), all.owner(name, |node| node != 2), "{name}");
            if owner != 2 {
                assert_eq!(fewer.owner(name, |_| true), Some(owner), "{name}");
            }
        }
        assert!(owned[1..].iter().all(|count| (700..1300).contains(count)), "{owned:?}");
    }

    #[test]
    fn only_members_that_may_be_serving_have_a_share() {
        for (states, seconds, has_majority, size, share) in [
            ("+++sss", 2, true, 3, 1.0),
            ("+++kkkkk", 2, true, 3, 1.0),
            ("+++???", 2, true, 6, 0.5),
            ("+++???", 12, true, 3, 1.0),
            ("++?+??", 60, true, 3, 1.0),
            ("++k", 60, true, 2, 1.0),
            ("+++?ssss", 2, true, 4, 0.75),
            ("+??+ssss", 60, false, 4, 0.5),
            ("+kk+", 2, false, 4, 0.5),
        ] {
            let members = members(states, Duration::from_secs(seconds));
            let view = Membership::alone(1).updated(&members, has_majority);
            assert_eq!((view.size(), view.share()), (size, share), "{states} {seconds}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_new_member_has_no_share_before_its_first_sign_of_life() {
        let seconds = Duration::from_secs;
        let view = Membership::alone(1).updated(&members("++", seconds(0)), true);
        let view = view.updated(&members("++??", seconds(2)), true);
        assert_eq!(view.share(), 1.0);
        tokio::time::advance(seconds(3)).await;
        for (silence, share) in [(5, 1.0), (2, 0.5)] {
            assert_eq!(view.updated(&members("++??", seconds(silence)), true).share(), share);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn shares_of_a_rate_exceed_the_whole_only_in_a_long_partition() {
        // Each side's view, and whether the first side has most of the voters.
        for (first, second, has_majority) in [
            ("++?", "??+", true),
            ("+++??", "???++", true),
            ("++??", "??++", false),
            ("++????ss", "??++++ss", true),
        ] {
            let (mut one, mut other) = (Membership::alone(1), Membership::alone(3));
            for second_of_silence in 2..30 {
                let silence = Duration::from_secs(second_of_silence);
                one = one.updated(&members(first, silence), has_majority);
                other = other.updated(&members(second, silence), false);
                assert!(
                    one.share() + other.share() <= 1.0 || silence >= UNREACHABLE_SHARE,
                    "{one:?} {other:?}"
                );
                tokio::time::advance(Duration::from_secs(1)).await;
            }
            assert_eq!(
                other.share(),
                other.live.len() as f64 / second.replace('s', "").len() as f64
            );
            assert_eq!(one.share(), if has_majority { 1.0 } else { 0.5 });
        }
    }
}
