//! Members: their status, and how nodes join, become voters, and leave.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use openraft::ChangeMembers;
use openraft::error::{ClientWriteError, RaftError};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::metrics::Role;
use crate::network::{
    ChangeMembership, Join, Joined, MembershipChange, Message, Peers, Ping, Redeem, Refused,
    SendError, Tell, To, TooOld,
};
use crate::node::Inner;
use crate::proposal::{self, Failure};
use crate::raft::{Command, Member, Outcome};
use crate::tasks;
use crate::{Index, NodeId, announcements, leadership, pace, read, replacement, roster, upgrade};

/// Interval between checks for an unfinished joint change.
const JOINT_INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for a membership change.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);
/// Interval between attempts.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// Timeout for a member's status.
const STATUS_TIMEOUT: Duration = Duration::from_secs(1);
/// Maximum node id; numbers up to it are exact in every client, JavaScript included.
const MAX_NODE_ID: NodeId = 1 << 53;
/// Maximum number of log entries that a learner may be behind when it becomes a voter.
const MAX_LEARNER_LAG: u64 = 100;
/// Maximum size of those entries, in bytes. Commits may have to wait until the new voter has them.
const MAX_LEARNER_LAG_BYTES: u64 = 1024 * 1024;

/// The status of a member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    /// The member's id.
    pub id: NodeId,
    /// The address at which other nodes reach it.
    pub address: String,
    /// Its role in Raft, as far as this node knows. A node that is becoming a voter, or ceases to
    /// be one, is a learner until a majority has agreed.
    pub role: Role,
    /// Whether it has answered just now.
    pub live: bool,
    /// The index up to which it has applied the log, if it has answered.
    pub applied: Option<Index>,
    /// The release level of its node, if it has answered.
    pub level: Option<u32>,
}

/// A membership change failed.
#[derive(Debug, thiserror::Error)]
pub enum MembershipError {
    /// The change is not possible, or not yet. The text says why, and what to do.
    #[error("{0}")]
    Refused(String),
    /// No leader could be reached.
    #[error("no leader responded within {0:?}")]
    Unavailable(Duration),
}

impl MembershipError {
    /// The error of a node that has stopped.
    pub(crate) fn stopped() -> Self {
        Self::Refused("this node has stopped".to_owned())
    }
}

/// Completes joint membership changes that a failed leader has left behind: until then every
/// commit needs a majority of both configurations.
pub(crate) async fn finish_joint_changes(inner: std::sync::Weak<Inner>) {
    while let Some(inner) = pace::turn(&inner, JOINT_INTERVAL).await {
        if inner.leads() && inner.configurations().len() > 1 {
            if yields_to_last_voter(&inner, inner.voters()).await {
                continue;
            }
            let finishing = write(&inner, ChangeMembers::AddVoterIds(BTreeSet::new()));
            inner.deadline(CHANGE_TIMEOUT).limit(finishing).await;
        }
    }
}

/// Whether only another node is to vote, in which case this leader tries to hand over to it. If it
/// wrote the change itself and failed, it could be alone with the last entry. It would then neither
/// stand for election nor give the vote that the other node needs.
async fn yields_to_last_voter(inner: &Arc<Inner>, voters: BTreeSet<NodeId>) -> bool {
    if voters.len() != 1 || voters.contains(&inner.id()) {
        return false;
    }
    // In a task of its own, because a transfer must not be cancelled.
    let leader = Arc::clone(inner);
    inner.run(async move { leadership::hand_over_to_one_of(&leader, &voters).await }).await;
    true
}

/// The index up to which a member has applied the log, if it answers.
async fn applied_by(inner: &Inner, node: NodeId, address: &str) -> Option<Index> {
    if node == inner.id() {
        return Some(inner.applied());
    }
    let told = inner.peers.send(To::node(node, address), &Tell(), STATUS_TIMEOUT).await;
    told.ok().map(|told| told.applied)
}

/// How many of these members answer now, this node included if it is among them.
pub(crate) async fn answering(inner: &Inner, nodes: &BTreeSet<NodeId>) -> usize {
    let asked = nodes.iter().map(async |node| {
        let Some(address) = inner.address_of(*node) else { return false };
        let ping = inner.peers.send(To::node(*node, &address), &Ping(), STATUS_TIMEOUT);
        *node == inner.id() || ping.await.is_ok()
    });
    join_all(asked).await.into_iter().filter(|answers| *answers).count()
}

/// The status of all members.
pub(crate) async fn statuses(inner: &Arc<Inner>) -> Vec<MemberStatus> {
    let leader = inner.leader().map(|(node, _)| node);
    // Who is said to vote is relied on: three voters, one of which may fail.
    let voters = inner.certain_voters(STATUS_TIMEOUT + inner.allowance()).await;
    let asked: Vec<_> = inner
        .members()
        .into_iter()
        .map(|(id, member)| {
            let strong = Arc::clone(inner);
            let address = member.address.clone();
            let telling = tasks::spawn(async move {
                if roster::address_if_up(&strong, id).is_err() {
                    return (None, None);
                }
                tokio::join!(
                    applied_by(&strong, id, &address),
                    upgrade::level_of(&strong, id, &address)
                )
            });
            (id, member, telling)
        })
        .collect();
    let mut statuses = Vec::new();
    for (id, member, telling) in asked {
        let (applied, level) = telling.await.unwrap_or_default();
        let role = match () {
            () if leader == Some(id) => Role::Leader,
            () if voters.contains(&id) => Role::Follower,
            () => Role::Learner,
        };
        statuses.push(MemberStatus {
            id,
            address: member.address,
            role,
            live: applied.is_some(),
            applied,
            level,
        });
    }
    statuses
}

/// Changes the membership, from any node.
pub(crate) async fn change(
    inner: &Arc<Inner>,
    change: MembershipChange,
) -> Result<(), MembershipError> {
    if inner.is_stopped() {
        return Err(MembershipError::stopped());
    }
    let change = ChangeMembership(change);
    match request_change(inner, &change).await {
        Ok(()) => Ok(()),
        Err(Refused::NotLeader) => Err(explain(inner, &change.0).await),
        Err(refused) => Err(MembershipError::Refused(refused.to_string())),
    }
}

/// Has the leader change the membership. [`Refused::NotLeader`] means that it was not done in time
/// and may succeed later.
pub(crate) async fn request_change(
    inner: &Arc<Inner>,
    change: &ChangeMembership,
) -> Result<(), Refused> {
    let removed = match &change.0 {
        MembershipChange::Remove(node) => inner.members().iter().any(|(known, _)| known == node),
        MembershipChange::Promote(_) => false,
    };
    match ask_leader(inner, change, || change_here(inner, &change.0)).await {
        // It was a member when this call began: an earlier attempt has removed it, and the answer
        // was lost.
        Err(Refused::NotMember(_)) if removed => Ok(()),
        result => result,
    }
}

/// Finds out why a change was not made in time. The leader's answer does not tell: it is
/// [`Refused::NotLeader`] for everything that may pass.
async fn explain(inner: &Arc<Inner>, change: &MembershipChange) -> MembershipError {
    if inner.is_stopped() {
        return MembershipError::stopped();
    }
    let no_leader = MembershipError::Unavailable(CHANGE_TIMEOUT);
    let Some((leader, address)) = inner.leader() else { return no_leader };
    let Some(last) = applied_by(inner, leader, &address).await else { return no_leader };
    if let MembershipChange::Promote(node) = change
        && let Some(address) = inner.address_of(*node)
    {
        let Some(applied) = applied_by(inner, *node, &address).await else {
            return MembershipError::Refused(format!(
                "node {node} does not respond at {address}, and must catch up with the leader \
                 before it can become a voter; start the node or restore its connectivity, then \
                 try again"
            ));
        };
        let behind = last.saturating_sub(applied);
        if behind > MAX_LEARNER_LAG || inner.log.behind(applied).1 > MAX_LEARNER_LAG_BYTES {
            return MembershipError::Refused(format!(
                "node {node} has not caught up yet: it is {behind} log entries behind the leader; \
                 try again later"
            ));
        }
    }
    let voters = inner.voters();
    if let MembershipChange::Remove(node) = change {
        let rest = &voters - &BTreeSet::from([*node]);
        let live = answering(inner, &rest).await;
        if live <= rest.len() / 2 {
            return MembershipError::Refused(format!(
                "without node {node} the cluster would have no majority: only {live} of the other \
                 {} voters are reachable; start the missing voters first",
                rest.len()
            ));
        }
    }
    let live = inner.live_among(&voters);
    MembershipError::Refused(format!(
        "the membership change did not complete within {} s; another change may be in progress, \
         or there is no majority ({live} of {} voters are reachable); try again",
        CHANGE_TIMEOUT.as_secs(),
        voters.len()
    ))
}

/// Sends a request to the leader, wherever it is, until it is carried out or refused for good.
async fn ask_leader<M, R, F>(
    inner: &Arc<Inner>,
    message: &M,
    here: impl Fn() -> F,
) -> Result<R, Refused>
where
    M: Message<Reply = Result<R, Refused>>,
    F: Future<Output = Result<R, Refused>>,
{
    let deadline = inner.deadline(CHANGE_TIMEOUT);
    loop {
        let result = match inner.leader() {
            Some((node, _)) if node == inner.id() => {
                let done = inner.deadline(CHANGE_TIMEOUT).limit(here()).await;
                done.unwrap_or(Err(Refused::NotLeader))
            }
            Some((node, address)) => {
                let sent = inner.peers.send(To::node(node, &address), message, CHANGE_TIMEOUT);
                sent.await.unwrap_or(Err(Refused::NotLeader))
            }
            None => Err(Refused::NotLeader),
        };
        match result {
            Err(Refused::NotLeader) if !deadline.has_expired() && !inner.is_stopped() => {
                tokio::time::sleep(RETRY_INTERVAL).await;
            }
            result => return result,
        }
    }
}

/// Checks that this node leads and that the membership it knows is committed; only then can
/// decisions be based on it. A node that was cut off, or has just started, may know none, or one
/// that was never committed.
async fn confirm(inner: &Inner) -> Result<(), Refused> {
    if !inner.leads() {
        return Err(Refused::NotLeader);
    }
    let committed = inner.raft().get_read_log_id().await.map_err(|_| Refused::NotLeader)?.0;
    let metrics = inner.raft().metrics();
    let membership = &metrics.borrow().membership_config;
    // During a joint change the next configuration has to be awaited: a node may still be in the
    // one and not in the other.
    let between = membership.membership().get_joint_config().len() > 1;
    if *membership.log_id() > committed || between { Err(Refused::NotLeader) } else { Ok(()) }
}

/// Changes the membership as the leader.
pub(crate) async fn change_here(
    inner: &Arc<Inner>,
    change: &MembershipChange,
) -> Result<(), Refused> {
    confirm(inner).await?;
    match change {
        MembershipChange::Promote(node) => {
            if inner.voters().contains(node) {
                return Ok(());
            }
            if inner.ephemeral_timeout(*node).is_some() {
                return Err(Refused::Final(format!(
                    "node {node} is an ephemeral learner and can't become a voter; promote a \
                     learner that has a persistent data directory"
                )));
            }
            if !has_caught_up(inner, *node) {
                // Not final: the learner may catch up while the caller retries.
                return if inner.members().iter().any(|(known, _)| known == node) {
                    Err(Refused::NotLeader)
                } else {
                    Err(Refused::NotMember(*node))
                };
            }
            // Without a voter that is gone, no more of the others have to agree than with it.
            for replaced in replacement::voters_replaced_by(inner, *node).await {
                remove(inner, replaced).await?;
            }
            write(inner, ChangeMembers::AddVoterIds(BTreeSet::from([*node]))).await
        }
        MembershipChange::Remove(node) => remove(inner, *node).await,
    }
}

fn has_caught_up(inner: &Inner, node: NodeId) -> bool {
    let Some(replicated @ 1..) = inner.has_log(node) else { return false };
    let last = inner.raft().metrics().borrow().last_log_index.unwrap_or_default();
    let (lag, (stored, bytes)) = (last.saturating_sub(replicated), inner.log.behind(replicated));
    // A member that lacks entries which are no longer stored needs a snapshot first.
    lag <= MAX_LEARNER_LAG.min(stored) && bytes <= MAX_LEARNER_LAG_BYTES
}

/// Removes a member as the leader.
async fn remove(inner: &Arc<Inner>, node: NodeId) -> Result<(), Refused> {
    if !inner.members().iter().any(|(known, _)| *known == node) {
        return Err(Refused::NotMember(node));
    }
    let voters = inner.voters();
    if voters.contains(&node) {
        if voters.len() == 1 {
            return Err(Refused::Final("the last voter can't be removed".to_owned()));
        }
        // Otherwise the change could not be completed, nor any other after it.
        let rest = &voters - &BTreeSet::from([node]);
        if answering(inner, &rest).await <= rest.len() / 2
            || yields_to_last_voter(inner, rest).await
        {
            return Err(Refused::NotLeader);
        }
        write(inner, ChangeMembers::RemoveVoters(BTreeSet::from([node]))).await?;
    }
    if inner.members().iter().any(|(known, _)| *known == node) {
        write(inner, ChangeMembers::RemoveNodes(BTreeSet::from([node]))).await?;
    }
    Ok(())
}

/// Writes a membership change to the log as the leader.
pub(crate) async fn write(
    inner: &Inner,
    change: ChangeMembers<NodeId, Member>,
) -> Result<(), Refused> {
    // A leader that has removed itself steps down only a little later. Until then openraft would
    // accept further changes, against its own invariant. The lock keeps such a removal from coming
    // between the two entries of another change.
    let _only_change = inner.changing_members.try_lock().map_err(|_| Refused::NotLeader)?;
    let id = inner.id();
    let vote_as_member = inner.raft().with_raft_state(move |state| {
        state.membership_state.effective().get_node(&id).map(|_| *state.vote_ref())
    });
    let vote = vote_as_member.await.ok().flatten().ok_or(Refused::NotLeader)?;
    match inner.while_vote_is(vote, inner.raft().change_membership(change, false)).await {
        Some(Ok(_)) => Ok(()),
        // Only one change is made at a time, and leadership may move. Both are temporary.
        Some(Err(RaftError::APIError(ClientWriteError::ChangeMembershipError(error)))) => {
            match error {
                openraft::error::ChangeMembershipError::InProgress(_) => Err(Refused::NotLeader),
                error => Err(Refused::Final(error.to_string())),
            }
        }
        Some(Err(
            RaftError::APIError(ClientWriteError::ForwardToLeader(_)) | RaftError::Fatal(_),
        ))
        | None => Err(Refused::NotLeader),
    }
}

/// Allots an id to a node.
pub(crate) async fn allot(
    inner: &Arc<Inner>,
    wanted: Option<NodeId>,
    instance: u128,
) -> Result<NodeId, Refused> {
    if wanted.is_some_and(|node| !(1..=MAX_NODE_ID).contains(&node)) {
        return Err(Refused::Final(format!(
            "the node id must be a number from 1 to {MAX_NODE_ID}"
        )));
    }
    match proposal::propose(inner, Command::AllotNode { wanted, instance }, CHANGE_TIMEOUT).await {
        Ok(Outcome::Node(node)) => Ok(node),
        Ok(Outcome::NodeTaken(node)) => Err(Refused::Final(format!(
            "node id {node} belongs to another node; choose a different id, or omit it to have \
             one assigned"
        ))),
        Err(Failure::NoSpace(why)) => Err(Refused::Final(why.to_string())),
        Ok(_) | Err(Failure::Unavailable | Failure::Unknown | Failure::Stopped) => {
            Err(Refused::NotLeader)
        }
    }
}

/// Admits a node as a learner, or updates its address, as the leader.
pub(crate) async fn admit(
    inner: &Arc<Inner>,
    Join((node, instance, address)): &Join,
) -> Result<Joined, Refused> {
    confirm(inner).await?;
    // A leader that has just started may not have applied yet that the id was given.
    let index = read::read_index_here(inner).await.ok_or(Refused::NotLeader)?;
    if !inner.wait_applied(index, inner.deadline(CHANGE_TIMEOUT)).await {
        return Err(Refused::NotLeader);
    }
    if !inner.is_allotted(*node, *instance) {
        return Err(Refused::Final(format!("node id {node} was not assigned to this node")));
    }
    let member = Member { address: address.clone() };
    let known = inner.members().into_iter().find(|(known, _)| known == node);
    match known {
        Some((_, known)) if known == member => {}
        // The instance proves that it is the same node: the id can't belong to another.
        Some((_, before)) => {
            replacement::check_runs_once(inner, *node, [&before.address, address]).await?;
            write(inner, ChangeMembers::SetNodes([(*node, member)].into())).await?;
        }
        None => {
            upgrade::check_new(inner, *node, address).await?;
            replacement::check_secret(inner, *node, address).await?;
            for replaced in replacement::learners_replaced_by(inner, *node, address).await? {
                remove(inner, replaced).await?;
            }
            write(inner, ChangeMembers::AddNodes([(*node, member)].into())).await?;
            // A node without peers has no record yet.
            announcements::record_own(inner).await;
        }
    }
    Ok(Joined { cluster: inner.cluster_id() })
}

/// Admits a node, whichever member it has asked.
pub(crate) async fn join(inner: &Arc<Inner>, message: &Join) -> Result<Joined, Refused> {
    ask_leader(inner, message, || admit(inner, message)).await
}

/// Sends a request to the members on behalf of a node that is not one yet, at one address after the
/// other, until one grants it or the time is over. Also returns the address that did.
pub(crate) async fn ask_members<R, M: Message<Reply = Result<R, Refused>>>(
    peers: &Peers,
    addresses: &[String],
    message: &M,
    within: Duration,
) -> Result<(R, String), JoinError> {
    let deadline = Instant::now() + within;
    let mut last: Option<SendError> = None;
    let (mut tries, mut met) = (0_u32, false);
    while Instant::now() < deadline {
        let mut mismatch = None;
        met = false;
        for address in addresses {
            match ask_member(peers, address, message).await {
                Ok(Ok(given)) => return Ok((given, address.clone())),
                Ok(Err(Refused::Final(why))) => return Err(JoinError::Refused(why)),
                Ok(Err(Refused::NotLeader | Refused::NotMember(_))) => met = true,
                Err(source) if source.is_foreign() => {
                    mismatch = Some(JoinError::Foreign { address: address.clone(), source });
                }
                Err(error) if error.is_too_old() => {
                    mismatch = Some(JoinError::TooOld(address.clone()));
                }
                Err(error) => last = Some(error),
            }
        }
        // Waiting does not change it. If another address belongs to a member of the cluster, this
        // one does not matter.
        if let Some(error) = mismatch.filter(|_| !met) {
            return Err(error);
        }
        if tries.is_multiple_of(20) {
            let cause = match &last {
                _ if met => Some(Refused::NotLeader.to_string()),
                Some(error) if error.is_unknown_message() => None,
                last => last.as_ref().map(SendError::cause),
            };
            tracing::info!(
                addresses = addresses.join(","),
                cause,
                "waiting for a member of the cluster to admit this node"
            );
        }
        tries += 1;
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
    if met {
        return Err(JoinError::NoLeader(within));
    }
    Err(JoinError::Unreachable { addresses: addresses.join(","), within, source: last })
}

async fn ask_member<M: Message>(
    peers: &Peers,
    address: &str,
    message: &M,
) -> Result<M::Reply, SendError> {
    // The holder of a join token may send nothing else. Its next request checks the release.
    if M::NAME != Redeem::NAME {
        peers.check_release(To::any(address), CHANGE_TIMEOUT).await?;
    }
    peers.send(To::any(address), message, CHANGE_TIMEOUT).await
}

/// Joining failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum JoinError {
    #[error("the cluster rejected the request: {0}")]
    Refused(String),
    #[error("{0}")]
    Token(String),
    #[error("the member at {0} is too old: {TooOld}")]
    TooOld(String),
    #[error(
        "the peer at {address} does not match this node's cluster secret or join token; check the \
         address, and use the secret or a join token of the cluster that you want to join"
    )]
    Foreign { address: String, source: SendError },
    #[error(
        "no member of the cluster responded at {addresses} within {within:?}; check the \
         addresses, and check that this node has the cluster secret or a join token for this \
         cluster"
    )]
    Unreachable { addresses: String, within: Duration, source: Option<SendError> },
    #[error(
        "the cluster has had no leader for {0:?}; start a majority of its voters with their data, \
         or stop all its nodes and restore a backup into a new cluster"
    )]
    NoLeader(Duration),
    #[error(
        "no member has responded within {within:?}, and the node at {address} may have the \
         cluster's data; a new cluster is created only when all nodes of --join respond, so start \
         that node or correct its address"
    )]
    Undecided { address: String, within: Duration, source: SendError },
    #[error(
        "this node has no data, but a node at {0} expects a member of its cluster here; to rejoin \
         that cluster, start this node with --join and the cluster secret or a join token; to \
         create a new cluster, stop that node or pass --bootstrap-wait-ms 0"
    )]
    Expected(std::net::IpAddr),
    #[error(
        "this node had begun to join a cluster, and no member has called; start it with --join, or \
         empty its data directory to create a new cluster"
    )]
    Unfinished,
}
