//! The serving members that this node does not use as owners of buckets yet, or any more.
//!
//! A member counts as serving from the moment it joins, but its host name may not resolve for another
//! second. Requests that queued for it meanwhile could exceed a bucket's burst. A busy bucket therefore
//! stays with its former owner until the new member has responded to a probe in the background.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::membership::Membership;

/// Time for which a member that has ended or is starting owns no buckets. Busy buckets also probe a new
/// member at this interval.
pub(crate) const PASSED_OVER: Duration = Duration::from_millis(500);
/// Maximum time for which a member counts as new. It limits how long a bucket has several owners if
/// only some nodes can reach the member.
const NEWCOMER_PERIOD: Duration = Duration::from_secs(5);

/// One node's exceptions to [`Membership::owner`].
#[derive(Default)]
pub(crate) struct Candidates {
    /// The members that were found to have ended or to be starting, with the time.
    passed_over: BTreeMap<u64, Instant>,
    /// The members that have not responded since they joined or returned.
    newcomers: BTreeMap<u64, Newcomer>,
}

struct Newcomer {
    arrived: Instant,
    probed: Option<Instant>,
}

/// The result of [`Candidates::choose`].
#[derive(Debug, PartialEq)]
pub(crate) struct OwnerChoice {
    pub(crate) owner: u64,
    /// A new member that should own the bucket, and is due for a probe.
    pub(crate) probe: Option<u64>,
}

impl Candidates {
    /// Notes the members that a new view adds, and drops expired exceptions.
    pub(crate) fn update(&mut self, before: &Membership, after: &Membership) {
        self.passed_over.retain(|_, since| since.elapsed() < PASSED_OVER);
        self.newcomers.retain(|_, newcomer| newcomer.arrived.elapsed() < NEWCOMER_PERIOD);
        for node in after.live().iter().filter(|node| !before.live().contains(node)) {
            self.newcomers.insert(*node, Newcomer { arrived: Instant::now(), probed: None });
        }
    }

    /// Records that a member has ended or is starting.
    pub(crate) fn pass_over(&mut self, node: u64) {
        self.passed_over.insert(node, Instant::now());
    }

    /// Records that a member has served a draw or a probe.
    pub(crate) fn responded(&mut self, node: u64) {
        self.newcomers.remove(&node);
    }

    /// Whether a member has yet to respond after its join or its return.
    pub(crate) fn is_newcomer(&self, node: u64) -> bool {
        self.newcomers.contains_key(&node)
    }

    /// The member to draw from. `recent_owner` has served this bucket's last draw, if that is recent.
    pub(crate) fn choose(
        &mut self,
        members: &Membership,
        bucket: &str,
        recent_owner: Option<u64>,
    ) -> Option<OwnerChoice> {
        let is_available = |node| !self.passed_over.contains_key(&node);
        let owner = members.owner(bucket, is_available)?;
        if let Some(newcomer) = self.newcomers.get_mut(&owner)
            && let Some(recent) = recent_owner
            && is_available(recent)
            && members.live().contains(&recent)
        {
            let is_due = newcomer.probed.is_none_or(|probed| probed.elapsed() >= PASSED_OVER);
            if is_due {
                newcomer.probed = Some(Instant::now());
            }
            return Some(OwnerChoice { owner: recent, probe: is_due.then_some(owner) });
        }
        Some(OwnerChoice { owner, probe: None })
    }
}

#[cfg(test)]
mod tests {
    use turnpike_cluster::MemberState;

    use super::*;

    /// Node 3 has joined nodes 1 and 2, and should own the bucket.
    fn after_a_join() -> (Candidates, Membership, String) {
        let members = [1, 2, 3].map(|node| (node, MemberState::Serving));
        let before = Membership::alone(1).updated(&members[..2], true);
        let after = before.updated(&members, true);
        let mut candidates = Candidates::default();
        candidates.update(&before, &after);
        let mut names = (0..100).map(|number| format!("bucket {number}"));
        let bucket = names.find(|name| after.owner(name, |_| true) == Some(3)).expect("a bucket");
        (candidates, after, bucket)
    }

    #[tokio::test(start_paused = true)]
    async fn a_busy_bucket_waits_for_a_new_member_only_for_a_while() {
        let (mut candidates, members, bucket) = after_a_join();
        for (milliseconds, owner, probe) in
            [(0, 2, Some(3)), (100, 2, None), (400, 2, Some(3)), (4500, 3, None)]
        {
            tokio::time::advance(Duration::from_millis(milliseconds)).await;
            candidates.update(&members, &members);
            let choice = candidates.choose(&members, &bucket, Some(2));
            assert_eq!(choice, Some(OwnerChoice { owner, probe }), "{milliseconds}");
        }
    }

    #[test]
    fn other_buckets_move_to_a_new_member_at_once() {
        for (case, recent_owner, responded, ended) in [
            ("idle", None, None, None),
            ("the new member has responded", Some(2), Some(3), None),
            ("the former owner has ended", Some(2), None, Some(2)),
            ("the former owner is not serving", Some(4), None, None),
        ] {
            let (mut candidates, members, bucket) = after_a_join();
            if let Some(node) = responded {
                candidates.responded(node);
            }
            if let Some(node) = ended {
                candidates.pass_over(node);
            }
            let choice = candidates.choose(&members, &bucket, recent_owner);
            assert_eq!(choice, Some(OwnerChoice { owner: 3, probe: None }), "{case}");
        }
    }
}
