//! The messages that this crate sends between nodes.
//!
//! Their names and encodings are read by other releases. Fields keep their order and types; a
//! message with another form gets another name, and is sent to members that know it.

use std::collections::BTreeSet;
use std::time::Duration;

use openraft::error::{InstallSnapshotError, RaftError};
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, InstallSnapshotRequest, InstallSnapshotResponse,
    VoteRequest, VoteResponse,
};
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;

use super::{Addresses, Message};
use crate::blob_store::BlobId;
use crate::level::Level;
use crate::raft::{Command, LogId, Outcome, RaftTypes, SnapshotMeta, Vote};
use crate::release::ReleaseNumber;
use crate::transaction::NoSpace;
use crate::{Index, NodeId};

/// Declares a message: its type, its content, its name and the type of its reply.
macro_rules! message {
    ($(#[$doc:meta])* $name:ident($($body:ty)?) = $text:literal -> $reply:ty) => {
        $(#[$doc])*
        #[derive(Debug, Serialize, Deserialize)]
        pub(crate) struct $name($(pub(crate) $body)?);

        impl Message for $name {
            const NAME: &'static str = $text;
            type Reply = $reply;
        }
    };
}

message!(
    /// Raft: appends entries to the log, or none as a heartbeat.
    Append(AppendEntriesRequest<RaftTypes>) = "raft/append"
        -> Result<AppendEntriesResponse<NodeId>, RaftError<NodeId>>
);
message!(
    /// Raft: asks for a vote.
    RequestVote(VoteRequest<NodeId>) = "raft/vote" -> Result<VoteResponse<NodeId>, RaftError<NodeId>>
);
message!(
    /// Asks whether the receiver would vote for a candidate with this last log entry.
    PreVote(Option<LogId>) = "raft/pre-vote" -> bool
);
message!(
    /// Reports that the sender still leads with this vote, without waiting for Raft on either side.
    Heartbeat(Vote) = "raft/heartbeat" -> ()
);
/// Raft: transfers a piece of a snapshot.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct InstallSnapshot(
    #[serde(with = "SnapshotPiece")] pub(crate) InstallSnapshotRequest<RaftTypes>,
);

impl Message for InstallSnapshot {
    const NAME: &'static str = "raft/snapshot";
    type Reply = Result<InstallSnapshotResponse<NodeId>, RaftError<NodeId, InstallSnapshotError>>;
}

/// The fields of openraft's request. Its own encoding is the same, and is made byte by byte, which
/// takes longer than anything else about a snapshot.
#[derive(Serialize, Deserialize)]
#[serde(remote = "InstallSnapshotRequest<RaftTypes>")]
struct SnapshotPiece {
    vote: Vote,
    meta: SnapshotMeta,
    offset: u64,
    #[serde(with = "serde_bytes")]
    data: Vec<u8>,
    done: bool,
}

message!(
    /// Asks the leader to propose a command.
    Propose(Command) = "propose" -> Proposed
);
message!(
    /// Asks the leader for the index that a linearizable read has to wait for. The vote is the one
    /// by which the sender takes the receiver for the leader; the reply is `None` if it is not.
    ReadIndex(Vote) = "read-index" -> Option<Index>
);
message!(
    /// Asks a voter for its part in a linearizable read.
    Observe() = "observe" -> Option<Observation>
);
message!(
    /// Waits until the receiver has processed everything up to an index, for at most a number of
    /// milliseconds; the reply says whether it has.
    Settle((Index, u64)) = "settle" -> bool
);
message!(
    /// Checks that the receiver is alive.
    Ping() = "ping" -> ()
);
message!(
    /// Measures the round trip and asks for the receiver's state. Both sides state which process they
    /// are. A node that does not know this message is refused (`release_check.rs`).
    ProbeProcess(MemberProcess) = "probe/2" -> Option<ProcessReport>
);
message!(
    /// Asks for the receiver's release level.
    AskLevel() = "level" -> Level
);
message!(
    /// Asks for the number that the receiver's process has drawn.
    AskRun() = "run" -> u128
);
message!(
    /// Asks for the last index that the receiver has applied.
    Tell() = "tell" -> Told
);
message!(
    /// Asks for a node id: the preferred one, if any, and the sender's instance.
    Allot((Option<NodeId>, u128)) = "allot" -> Result<NodeId, Refused>
);
message!(
    /// Asks to become a member, or, as a member, to have its address changed: node id, instance and
    /// address.
    Join((NodeId, u128, String)) = "join" -> Result<Joined, Refused>
);
message!(
    /// Asks for the cluster's secret, on a connection that has proved to hold a join token. Carries
    /// the sender's instance.
    Redeem(u128) = "redeem" -> Result<Handed, Refused>
);
message!(
    /// Asks the leader to change the membership.
    ChangeMembership(MembershipChange) = "membership" -> Result<(), Refused>
);

message!(
    /// Announces the sender's location, and asks for the locations of the monitors and of these
    /// members.
    Here((Location, Vec<NodeId>)) = "here" -> Option<Whereabouts>
);

/// A node without data that may create a cluster. The one with the lowest rank does.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Candidate {
    pub(crate) rank: u128,
    pub(crate) address: String,
}

message!(
    /// Asks a node without data for the best candidate that it knows, which may be the sender. Only
    /// such nodes know this message.
    AskEmpty(Candidate) = "empty" -> Option<Candidate>
);
message!(
    /// Asks whether the receiver's disk has room for new writes.
    AskRoom() = "room" -> bool
);
message!(
    /// Asks the leader for its term, and the last entry that the sender has acknowledged in it; the
    /// reply is `None` if the receiver does not lead, or does not know it yet.
    AskAcknowledged() = "acknowledged" -> Option<(u64, Index)>
);
message!(
    /// Tells the successor of a term's leader to ask for votes now.
    Elect(u64) = "elect" -> ()
);
message!(
    /// Asks whether the sender, by node id and instance, is still a member; the reply is `None`
    /// while that can't be known.
    AskStanding((NodeId, u128)) = "standing" -> Option<Standing>
);

message!(
    /// Tells the receiver to fetch a blob from the sender; the reply says whether it has it then.
    HaveBlob(BlobId) = "blob/have" -> bool
);
message!(
    /// Asks for a piece of a blob from an offset on; the reply is `None` if the receiver lacks the
    /// blob.
    AskPiece((BlobId, u64)) = "blob/piece" -> Option<Piece>
);

/// Whether messages with this name carry log entries or a snapshot.
pub(super) fn is_replication(name: &str) -> bool {
    [Append::NAME, InstallSnapshot::NAME, Propose::NAME].contains(&name)
}

/// Where a node's process listens.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Location {
    /// The number that the process has drawn.
    pub(crate) run: u128,
    /// The advertised address and, if that has a host name, the IP address.
    pub(crate) addresses: Vec<String>,
}

/// The response to an announcement.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Whereabouts {
    pub(crate) node: NodeId,
    pub(crate) location: Location,
    pub(crate) others: Addresses,
}

/// A voter's part in a linearizable read.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Observation {
    pub(crate) vote: Vote,
    /// From a leader that knows its commit index: that index, and the voters of each configuration.
    pub(crate) committed: Option<(Index, Vec<BTreeSet<NodeId>>)>,
}

/// The response to a probe.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Report {
    /// Whether a majority of the voters responds to the node.
    pub(crate) reaches_majority: bool,
    /// The time that the node's disk takes for a sync.
    pub(crate) sync: Duration,
    /// The time for which changes have been waiting on the node without a commit.
    pub(crate) stalled: Option<Duration>,
    /// Whether the node is transferring a large log entry or a snapshot.
    pub(crate) is_transferring: bool,
    /// A release level that all members have.
    pub(crate) lowest_level: Level,
    /// From a monitor in a large cluster: the silent members, and the length of their silence.
    pub(crate) silent: Option<Vec<(NodeId, Duration)>>,
}

/// The process that runs a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberProcess {
    pub(crate) release: ReleaseNumber,
    /// The number that the process has drawn. It is always set; the option is part of the encoding.
    pub(crate) run: Option<u128>,
}

/// The response to a [`ProbeProcess`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ProcessReport {
    pub(crate) process: MemberProcess,
    pub(crate) report: Report,
    /// The members in [`Report::silent`] whose machines refuse connections.
    pub(crate) refusing: Vec<NodeId>,
}

/// A piece of a blob.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Piece {
    /// Size of the whole blob, in bytes.
    pub(crate) size: u64,
    pub(crate) bytes: ByteBuf,
}

/// Asks a voter to give up the leader of a term: to raise its vote to the next term, for the
/// successor. The reply says whether it did.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct LetGo {
    pub(crate) term: u64,
    pub(crate) leader: NodeId,
    pub(crate) successor: NodeId,
    /// Whether the sender takes the leader for dead; otherwise the leader itself is the sender.
    pub(crate) gone: bool,
}

impl Message for LetGo {
    const NAME: &'static str = "let-go";
    type Reply = bool;
}

/// Whether a node with a known id is a member.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Standing {
    Member,
    /// It was a member and has been removed.
    Removed,
}

/// Reply to a proposal.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Proposed {
    /// It was applied, with this outcome.
    Outcome(Outcome),
    /// The receiver does not lead. Nothing was proposed.
    NotLeader,
    /// The leader's disk has no room for it. Nothing was proposed.
    NoSpace(NoSpace),
    /// It was proposed, and then the leader changed: it may be applied or not.
    Lost,
}

/// Progress of a node.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Told {
    pub(crate) applied: Index,
}

/// Reply to a node that has become a member.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Joined {
    pub(crate) cluster: u128,
}

message!(
    /// Asks which cluster secrets the receiver has.
    AskSecrets() = "secrets" -> SecretIds
);
message!(
    /// Asks a member to mark the sender as an ephemeral learner with this timeout.
    MarkEphemeral(Duration) = "ephemeral" -> Result<(), Refused>
);

/// The IDs of a node's cluster secrets.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct SecretIds {
    /// The secret that the node uses.
    pub(crate) current: String,
    /// All secrets that the node accepts.
    pub(crate) held: Vec<String>,
}

/// The cluster's secret, for the holder of a join token.
#[derive(Serialize, Deserialize)]
pub(crate) struct Handed(#[serde(with = "serde_bytes")] pub(crate) Vec<u8>);

/// A change of the membership.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum MembershipChange {
    /// Gives a learner a vote.
    Promote(NodeId),
    /// Removes a member.
    Remove(NodeId),
}

/// Why a request about members was not carried out.
#[derive(Clone, Debug, Serialize, Deserialize, thiserror::Error)]
pub(crate) enum Refused {
    /// The receiver does not lead, or can't carry it out yet; asking again may help.
    #[error("the cluster currently has no leader")]
    NotLeader,
    /// There is no such member.
    #[error("node {0} is not a member")]
    NotMember(NodeId),
    /// Asking again does not help; the text says why.
    #[error("{0}")]
    Final(String),
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use openraft::{CommittedLeaderId, Entry, EntryPayload, LogId, Membership};

    use super::super::frame::{Frame, Greeting, Hello, Ticket};
    use super::*;
    use crate::codec;
    use crate::raft::{Member, SnapshotMeta};
    use crate::transaction::{Condition, Transaction};

    fn command() -> Command {
        let conditions = [
            Condition::Exists("a".to_owned()),
            Condition::Absent("b".to_owned()),
            Condition::Revision("c".to_owned(), 3),
            Condition::Unchanged { prefix: "d".to_owned(), at: 4, count: 5 },
        ];
        let changes = Transaction::new().put("e", "text").delete("f").delete_prefix("g");
        let transaction = conditions.into_iter().fold(changes, Transaction::when);
        Command::Group(std::sync::Arc::new([
            Command::Transact { id: 6, since: 7, transaction },
            Command::AllotNode { wanted: Some(8), instance: 9 },
        ]))
    }

    fn append() -> Append {
        let log_id = |index| LogId::new(CommittedLeaderId::new(1, 2), index);
        let members = BTreeMap::from([(1, Member { address: "here:1".to_owned() })]);
        let payloads = [
            EntryPayload::Blank,
            EntryPayload::Normal(command()),
            EntryPayload::Membership(Membership::new(vec![BTreeSet::from([1])], members)),
        ];
        let entries = (3..).zip(payloads);
        Append(AppendEntriesRequest {
            vote: Vote::new_committed(1, 2),
            prev_log_id: Some(log_id(2)),
            entries: entries.map(|(at, payload)| Entry { log_id: log_id(at), payload }).collect(),
            leader_commit: Some(log_id(1)),
        })
    }

    fn outcomes() -> Vec<Outcome> {
        vec![
            Outcome::Nothing,
            Outcome::Committed { index: 1 },
            Outcome::Conflict { condition: 2, key: "a".to_owned(), index: 3 },
            Outcome::Node(4),
            Outcome::NodeTaken(5),
            Outcome::Group(vec![Outcome::Expired]),
        ]
    }

    /// The checksum of what a value is encoded as.
    fn sum<T: Serialize>(value: T) -> u32 {
        crc32fast::hash(&codec::encode(&value).expect("encodable"))
    }

    /// Other releases read these bytes. A checksum that changes breaks clusters whose nodes are
    /// being replaced: undo the change, or make another message (`docs/internals/contributing.md`).
    #[test]
    fn encodings_are_those_of_release_e5a54ed() {
        let hello = Hello { cluster: Some(1), node: 2 };
        let greetings = (Greeting::Node(hello), Greeting::Ticket(Ticket { id: 3, expires: 4 }));
        let request =
            Frame::Request { number: 1, name: "a".to_owned(), payload: ByteBuf::from("b") };
        let replies = [Ok(ByteBuf::from("a")), Err("b".to_owned())];
        let refusals = (Refused::NotLeader, Refused::NotMember(1), Refused::Final("a".to_owned()));
        let proposed = (Proposed::NotLeader, Proposed::Lost, Proposed::Outcome(Outcome::Expired));
        let no_space = NoSpace { node: 1, directory: "a".to_owned(), free: 2, wanted: 3 };
        let snapshot = InstallSnapshot(InstallSnapshotRequest {
            vote: Vote::new(1, 2),
            meta: SnapshotMeta::default(),
            offset: 3,
            data: vec![4],
            done: true,
        });
        let changes = (MembershipChange::Promote(1), MembershipChange::Remove(2));
        let let_go = LetGo { term: 1, leader: 2, successor: 3, gone: true };
        let encodings = [
            ("greetings", sum(greetings), 0xe6b467f4),
            ("a request", sum(request), 0x82a955ba),
            (
                "replies",
                sum(replies.map(|payload| Frame::Reply { number: 1, payload })),
                0x3fef006d,
            ),
            ("entries", sum(append()), 0xac747d45),
            ("a snapshot", sum(snapshot), 0x4a8e1b45),
            ("a proposal", sum(Propose(command())), 0xd171c6d5),
            ("outcomes", sum(outcomes()), 0xd8469213),
            ("answers to proposals", sum((proposed, Proposed::NoSpace(no_space))), 0x84884f71),
            ("refusals", sum(refusals), 0x7c972670),
            ("changes of the membership", sum(changes), 0x1f26ba74),
            ("a request to let go of a leader", sum(let_go), 0xd6f20215),
            ("whether a node is a member", sum([Standing::Member, Standing::Removed]), 0xdd9eb80c),
            ("a piece of a blob", sum(Piece { size: 1, bytes: ByteBuf::from("a") }), 0x63877f73),
        ];
        for (what, found, released) in encodings {
            assert_eq!(found, released, "the encoding of {what} has changed");
        }
    }
}
