//! The one view of the members: whether each is serving, stopped or silent, and its release.
//!
//! - A member is *stopped* if its last process has recorded a clean stop (`announcements.rs`).
//! - A member is *silent* if it has given no sign of life for [`Timing::liveness`](crate::Timing), and
//!   a request to it has failed or this node depends on the monitors for its state. A pause of this
//!   node's own process therefore makes no member of a small cluster silent.
//! - A node records its start before it catches up for the last time (`catching_up.rs`), and that
//!   record is a sign of life. A commit that does not wait for a member is therefore either earlier
//!   than the record, and the member applies it before it serves, or the member has failed again.

use std::io::ErrorKind;
use std::time::Duration;

use crate::NodeId;
use crate::member_records::{KnownMember, RecordStatus};
use crate::network::SendError;
use crate::node::Inner;
use crate::release::ReleaseNumber;

/// Whether a member takes part in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MemberState {
    /// The member responds, or has not been found to fail yet.
    Serving,
    /// The member has stopped cleanly. It serves nothing, and has nothing to report.
    Stopped {
        /// The time of the stop by the member's clock, in seconds since 1970.
        at: u64,
    },
    /// The member does not respond, and has announced no stop.
    Silent {
        /// The time since its last sign of life.
        silence: Duration,
        /// Whether its machine refuses connections. Otherwise, the member may still be serving on
        /// the other side of a partition.
        has_ended: bool,
    },
}

impl MemberState {
    /// `serving`, `stopped` or `silent`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Serving => "serving",
            Self::Stopped { .. } => "stopped",
            Self::Silent { .. } => "silent",
        }
    }

    /// Whether the member has stopped cleanly.
    pub fn is_stopped(self) -> bool {
        matches!(self, Self::Stopped { .. })
    }

    /// Whether the member has stopped cleanly, or has been silent for at least `grace`.
    pub fn is_down_for(self, grace: Duration) -> bool {
        match self {
            Self::Serving => false,
            Self::Stopped { .. } => true,
            Self::Silent { silence, .. } => silence >= grace,
        }
    }
}

/// One member, as this node sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct RosterEntry {
    /// The member's ID.
    pub id: NodeId,
    /// Whether the member votes.
    pub is_voter: bool,
    /// Whether the member is serving.
    pub state: MemberState,
    /// The release that the member runs, or ran last.
    pub release: ReleaseNumber,
    /// Whether the member has neither a record nor responded to a probe. `release` is then the
    /// oldest one with which the member could take part.
    pub is_release_assumed: bool,
}

/// All members in the order of their IDs, including this node. Empty while this node joins.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Roster(Vec<RosterEntry>);

impl Roster {
    /// All members.
    pub fn members(&self) -> &[RosterEntry] {
        &self.0
    }

    /// The member with an ID.
    pub fn get(&self, node: NodeId) -> Option<&RosterEntry> {
        self.0.iter().find(|member| member.id == node)
    }

    /// The IDs of the members that are serving.
    pub fn serving_ids(&self) -> Vec<NodeId> {
        self.ids(|member| member.state == MemberState::Serving)
    }

    /// The IDs of the members that may be running: all that have not stopped cleanly.
    pub fn expected_ids(&self) -> Vec<NodeId> {
        self.ids(|member| !member.state.is_stopped())
    }

    /// The IDs of the voters, whatever their state.
    pub fn voter_ids(&self) -> Vec<NodeId> {
        self.ids(|member| member.is_voter)
    }

    /// The IDs of the members that stopped cleanly at or after a time, in seconds since 1970. Their
    /// own files may have data from that time on.
    pub fn stopped_since(&self, time: i64) -> Vec<NodeId> {
        let time = u64::try_from(time).unwrap_or_default();
        self.ids(|member| matches!(member.state, MemberState::Stopped { at } if at >= time))
    }

    /// Whether most voters are serving, so that this node is on the majority's side of any
    /// partition. Learners have no say.
    pub fn has_majority(&self) -> bool {
        let serving = self.ids(|member| member.is_voter && member.state == MemberState::Serving);
        serving.len() * 2 > self.voter_ids().len()
    }

    /// Whether this node's side may use the whole of each limit: it has the majority, or so many
    /// voters have stopped cleanly that no side has it, and this side has most of the members.
    pub fn is_main_side(&self) -> bool {
        let stopped_voters = self.ids(|member| member.is_voter && member.state.is_stopped());
        let counted = self.ids(|member| member.is_voter || !member.state.is_stopped());
        self.has_majority()
            || stopped_voters.len() * 2 >= self.voter_ids().len()
                && self.serving_ids().len() * 2 > counted.len()
    }

    fn ids(&self, matches: impl Fn(&RosterEntry) -> bool) -> Vec<NodeId> {
        self.0.iter().filter(|member| matches(member)).map(|member| member.id).collect()
    }
}

/// The current view of all members.
pub(crate) fn roster(inner: &Inner) -> Roster {
    refresh(inner);
    let voters = inner.voters();
    let entry = |id| {
        let record = inner.records.known.lock().get(id).latest();
        let recorded = record.map(|record| record.release);
        let release = if id == inner.id() { Some(ReleaseNumber::own()) } else { recorded };
        RosterEntry {
            id,
            is_voter: voters.contains(&id),
            state: copied_state(inner, id),
            release: release.unwrap_or(ReleaseNumber::OLDEST_PEER),
            is_release_assumed: release.is_none(),
        }
    };
    Roster(inner.member_ids().into_iter().map(entry).collect())
}

/// A member's record and latest probe, as of this node's last commit.
pub(crate) fn known(inner: &Inner, node: NodeId) -> KnownMember {
    refresh(inner);
    inner.records.known.lock().get(node)
}

/// The state of one member.
pub(crate) fn state_of(inner: &Inner, node: NodeId) -> MemberState {
    refresh(inner);
    copied_state(inner, node)
}

/// The address of a member that may respond. For a member that is known to be down, this returns
/// the error of a connection attempt, without its delay. Probes find out when the member is back.
pub(crate) fn address_if_up(inner: &Inner, node: NodeId) -> Result<String, SendError> {
    let address = inner.address_of(node).ok_or(SendError::UnknownNode(node))?;
    // The first check does not lock the documents, which keeps ordinary messages cheap.
    if !inner.records.are_kept || copied_state(inner, node) == MemberState::Serving {
        return Ok(address);
    }
    let kind = match state_of(inner, node) {
        MemberState::Stopped { .. } | MemberState::Silent { has_ended: true, .. } => {
            ErrorKind::ConnectionRefused
        }
        // Without a monitor, learners know nothing of each other, and must try.
        MemberState::Silent { .. } if inner.peers.liveness.is_failing(node, inner.recently()) => {
            ErrorKind::TimedOut
        }
        MemberState::Silent { .. } | MemberState::Serving => return Ok(address),
    };
    Err(SendError::Unreachable { address, source: kind.into() })
}

/// Copies the records that were committed since the last call.
fn refresh(inner: &Inner) {
    let state = inner.state.read();
    let mut known = inner.records.known.lock();
    for node in known.update(state.applied(), state.documents()) {
        inner.peers.liveness.restarted(node);
    }
}

/// A member's state by the records as they were last copied.
fn copied_state(inner: &Inner, node: NodeId) -> MemberState {
    if node == inner.id() {
        return MemberState::Serving;
    }
    let status = inner.records.known.lock().get(node).latest().map(|record| record.status);
    if let Some(RecordStatus::Stopped(_, at)) = status {
        return MemberState::Stopped { at };
    }
    let (liveness, recently) = (&inner.peers.liveness, inner.recently());
    let silence = liveness.silence(node);
    if silence < recently || !liveness.is_failing(node, recently) && !liveness.is_relayed(node) {
        return MemberState::Serving;
    }
    MemberState::Silent { silence, has_ended: liveness.is_refusing(node, recently) }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// `+` is serving, `s` stopped, and `?` silent.
    fn roster(voters: &str, learners: &str) -> Roster {
        let letters = voters.chars().map(|it| (it, true));
        let letters = letters.chain(learners.chars().map(|it| (it, false)));
        let entry = |(id, (letter, is_voter))| {
            let state = match letter {
                '+' => MemberState::Serving,
                's' => MemberState::Stopped { at: 0 },
                _ => MemberState::Silent { silence: Duration::MAX, has_ended: false },
            };
            RosterEntry {
                id,
                is_voter,
                state,
                release: ReleaseNumber::own(),
                is_release_assumed: false,
            }
        };
        Roster((1..).zip(letters).map(entry).collect())
    }

    #[test]
    fn learners_keep_the_limits_only_if_the_voters_have_stopped() {
        for (voters, learners, has_majority, is_main_side) in [
            ("++?", "sss???", true, true),
            ("+??", "++++", false, false),
            ("+s?", "++++", false, false),
            ("+ss", "", false, false),
            ("+ss", "++", false, true),
            ("s", "++ssss", false, true),
            ("s", "++??", false, false),
            ("?", "++", false, false),
        ] {
            let roster = roster(voters, learners);
            let found = (roster.has_majority(), roster.is_main_side());
            assert_eq!(found, (has_majority, is_main_side), "{voters} {learners}");
        }
    }
}
