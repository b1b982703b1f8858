//! The members of the cluster as rate limits see them: which node owns a key's bucket, and which
//! share of a rate the nodes on this side of a partition have.

use std::time::Duration;

use tokio::time::Instant;

/// Time for which unreachable nodes keep their share of a rate. They stop using it earlier, after
/// [`MINORITY_USE`].
const UNREACHABLE_SHARE: Duration = Duration::from_secs(10);
/// Time for which a node that can't reach a majority goes on using its share of a rate.
const MINORITY_USE: Duration = Duration::from_secs(7);

/// The cluster as one node sees it.
#[derive(Clone, Debug)]
pub(super) struct Membership {
    /// Nodes that answer, this one among them.
    live: Vec<u64>,
    /// Number of members, live or not.
    size: usize,
    /// When this node last saw a change.
    since: Instant,
}

impl Membership {
    pub(super) fn new(live: Vec<u64>, size: usize) -> Self {
        Self { live, size, since: Instant::now() }
    }

    /// Whether these nodes are live, out of `size` members.
    pub(super) fn is(&self, live: &[u64], size: usize) -> bool {
        self.live == live && self.size == size.max(1)
    }

    /// Number of members, live or not.
    pub(super) fn size(&self) -> usize {
        self.size
    }

    /// The live node that owns a bucket, by rendezvous hashing: nodes that see the same members
    /// agree on it, buckets are spread evenly, and only those of a lost node move.
    pub(super) fn owner(&self, bucket: &str) -> u64 {
        let weight = |node: &u64| {
            // FNV-1a, because all releases must agree, and a last round that lets all bits count.
            let bytes = bucket.bytes().chain(node.to_le_bytes());
            let hash = bytes.fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
                (hash ^ u64::from(byte)).wrapping_mul(0x0000_0100_0000_01b3)
            });
            let hash = (hash ^ (hash >> 33)).wrapping_mul(0xff51_afd7_ed55_8ccd);
            hash ^ (hash >> 33)
        };
        self.live.iter().copied().max_by_key(weight).unwrap_or_default()
    }

    /// The share of a rate that the live nodes have together, from 0 to 1.
    ///
    /// The shares of both sides of a partition never add up to more than 1: a minority has stopped
    /// before the majority takes its share, unless the plan prefers to serve.
    pub(super) fn share(&self, prefers_serving: bool) -> f64 {
        let part = self.live.len() as f64 / self.size as f64;
        let has_majority = self.live.len() * 2 > self.size;
        match (has_majority, self.since.elapsed()) {
            (true, since) if since < UNREACHABLE_SHARE => part.min(1.0),
            (true, _) => 1.0,
            (false, since) if since < MINORITY_USE || prefers_serving => part,
            (false, _) => 0.0,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn membership(live: &[u64], size: usize) -> Membership {
        Membership::new(live.to_vec(), size)
    }

    #[test]
    fn buckets_are_spread_and_stay_where_they_are_when_another_node_goes() {
        let names: Vec<String> = (0..3000).map(|number| format!("plan/key{number}/")).collect();
        let (all, fewer) = (membership(&[1, 2, 3], 3), membership(&[1, 3], 3));
        let mut owned = [0; 4];
        for name in &names {
            let owner = all.owner(name);
            owned[owner as usize] += 1;
            if owner != 2 {
                assert_eq!(fewer.owner(name), owner, "{name}");
            }
        }
        assert!(owned[1..].iter().all(|count| (700..1300).contains(count)), "{owned:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn shares_of_a_rate_are_never_more_than_the_whole() {
        for (one, other) in
            [(vec![1, 2], vec![3]), (vec![1, 2, 3], vec![4, 5]), (vec![1, 2], vec![3, 4])]
        {
            let size = one.len() + other.len();
            let (one, other) = (membership(&one, size), membership(&other, size));
            for _ in 0..30 {
                assert!(one.share(false) + other.share(false) <= 1.0, "{one:?} {other:?}");
                tokio::time::advance(Duration::from_secs(1)).await;
            }
            assert_eq!(other.share(false), 0.0);
            assert_eq!(other.share(true), other.live.len() as f64 / size as f64);
            assert_eq!(one.share(false), if one.live.len() * 2 > size { 1.0 } else { 0.0 });
        }
        assert_eq!(membership(&[1, 2, 3], 3).share(false), 1.0);
    }
}
