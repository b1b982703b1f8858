//! The handlers for requests from other nodes.

use std::sync::Arc;
use std::time::Duration;

use openraft::error::{Fatal, RaftError};

use crate::NodeId;
use crate::clock::Clock;
use crate::network::{
    Allot, Append, AskAcknowledged, AskLevel, AskPiece, AskRoom, AskRun, AskSecrets, AskStanding,
    ChangeMembership, Elect, HaveBlob, Heartbeat, Here, InstallSnapshot, Join, LetGo,
    MarkEphemeral, Message, Observe, Ping, PreVote, ProbeProcess, Propose, Proposed, ReadIndex,
    Redeem, Refused, RequestVote, Settle, Tell, Told,
};
use crate::node::Inner;
use crate::{
    admission, blobs, election, ephemeral, leadership, membership, older_copy, probes, proposal,
    read, removal_check, rotation, settled, space, whereabouts,
};

/// Registers the handlers of all messages between nodes.
pub(crate) fn register(inner: &Arc<Inner>) {
    raft(inner);
    log(inner);
    members(inner);
    leaders(inner);
    blob_transfer(inner);
}

/// Registers a handler that needs the node. It holds a weak reference, as the node owns it; once
/// the node is dropped, the reply is that of `stopped`.
fn on<M, F, A>(inner: &Arc<Inner>, stopped: fn() -> M::Reply, handler: F)
where
    M: Message,
    F: Fn(Arc<Inner>, NodeId, M) -> A + Send + Sync + 'static,
    A: Future<Output = M::Reply> + Send + 'static,
{
    let weak = Arc::downgrade(inner);
    inner.handlers.set(move |from, message: M| {
        let handled = weak.upgrade().map(|inner| handler(inner, from, message));
        async move {
            match handled {
                Some(handled) => handled.await,
                None => stopped(),
            }
        }
    });
}

fn no_leader<T>() -> Result<T, Refused> {
    Err(Refused::NotLeader)
}

fn not_proposed() -> Proposed {
    Proposed::NotLeader
}

fn nothing_applied() -> Told {
    Told { applied: 0 }
}

#[expect(clippy::result_large_err, reason = "the type is a part of the protocol")]
fn raft_stopped<T, E>() -> Result<T, RaftError<NodeId, E>> {
    Err(RaftError::Fatal(Fatal::Stopped))
}

/// Raft's own requests.
fn raft(inner: &Arc<Inner>) {
    on(inner, raft_stopped, |inner, _, Append(request)| async move {
        election::heard_from_leader(&inner, request.vote);
        // Entries that end before the commit index show that this node is catching up.
        if request.entries.last().is_some_and(|last| Some(last.log_id) < request.leader_commit) {
            inner.peers.timeouts.transferred();
        }
        inner.raft().append_entries(request).await
    });
    on(inner, raft_stopped, |inner, _, InstallSnapshot(request)| async move {
        election::heard_from_leader(&inner, request.vote);
        inner.peers.timeouts.transferred();
        inner.raft().install_snapshot(request).await
    });
    on(inner, Default::default, |inner, _, Heartbeat(vote)| async move {
        election::heard_from_leader(&inner, vote);
    });
    on(inner, Default::default, |inner, _, PreVote(last)| async move {
        election::grants_pre_vote(&inner, last)
    });
    on(inner, raft_stopped, |inner, _, RequestVote(request)| async move {
        inner.raft().vote(request).await
    });
}

/// Proposals to the leader, linearizable reads, and progress.
fn log(inner: &Arc<Inner>) {
    on(inner, not_proposed, |inner, _, Propose(command)| async move {
        proposal::propose_for_peer(&inner, command).await
    });
    on(inner, Default::default, |inner, from, ReadIndex(vote)| async move {
        read::read_index_for(&inner, from, vote).await
    });
    on(inner, Default::default, |inner, _, Observe()| async move { read::observe(&inner).await });
    on(inner, Default::default, |inner, _, Settle((index, millis))| async move {
        settled::confirm(&inner, index, Duration::from_millis(millis)).await
    });
    on(inner, nothing_applied, |inner, _, Tell()| async move { Told { applied: inner.applied() } });
    on(inner, Default::default, |inner, _, AskRoom()| async move { space::check(&inner).is_ok() });
}

/// Admission, membership changes, release levels, and whether a member is live.
fn members(inner: &Arc<Inner>) {
    on(
        inner,
        Default::default,
        |inner, from, Ping()| async move { inner.peers.liveness.heard(from) },
    );
    on(inner, Default::default, |inner, from, ProbeProcess(process)| async move {
        Some(probes::respond(&inner, from, process))
    });
    let level = inner.level;
    inner.handlers.set(move |_, AskLevel()| async move { level });
    let run = inner.location.lock().run;
    inner.handlers.set(move |_, AskRun()| async move { run });
    on(inner, Default::default, |inner, from, message: Here| async move {
        Some(whereabouts::respond(inner, from, message))
    });
    on(inner, no_leader, |inner, _, Allot((wanted, instance))| async move {
        // The first node allots its own id before any other node is given one.
        if !inner.identity.read().member {
            return Err(Refused::NotLeader);
        }
        membership::allot(&inner, wanted, instance).await
    });
    on(inner, no_leader, |inner, _, message: Join| async move {
        membership::join(&inner, &message).await
    });
    on(inner, no_leader, |inner, _, ChangeMembership(change)| async move {
        membership::change_here(&inner, &change).await
    });
    on(inner, Default::default, |inner, _, AskStanding((node, instance))| async move {
        removal_check::membership_of(&inner, node, instance).await
    });
    on(inner, Default::default, |inner, _, AskSecrets()| async move { rotation::report(&inner) });
    on(inner, no_leader, |inner, from, MarkEphemeral(timeout)| {
        ephemeral::mark(inner, from, Some(timeout))
    });
    let weak = Arc::downgrade(inner);
    inner.handlers.set_redeemer(move |ticket, Redeem(instance)| {
        let inner = weak.upgrade();
        async move {
            admission::redeem(inner.ok_or(Refused::NotLeader)?, &Clock::system(), ticket, instance)
                .await
        }
    });
}

/// Leadership transfer, and what the leader knows of the others.
fn leaders(inner: &Arc<Inner>) {
    on(inner, Default::default, |inner, from, message: LetGo| async move {
        leadership::let_go(&inner, from, message).await
    });
    on(inner, Default::default, |inner, from, AskAcknowledged()| async move {
        older_copy::acknowledged_by(&inner, from)
    });
    on(inner, Default::default, |inner, _, Elect(term)| async move {
        leadership::elect(&inner, term).await
    });
}

/// Transfer of blobs.
fn blob_transfer(inner: &Arc<Inner>) {
    on(inner, Default::default, |inner, from, HaveBlob(id)| async move {
        blobs::have(&inner, from, id).await
    });
    on(inner, Default::default, |inner, _, AskPiece((id, offset))| async move {
        blobs::piece(&inner, id, offset)
    });
}
