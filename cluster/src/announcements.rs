//! Writes the members' records to the log.
//!
//! Each node records its own start and its clean stop. Every write is conditional on the record that
//! it replaces, so a late write cannot undo a newer one.

use std::sync::{Arc, Weak};
use std::time::Duration;

use crate::clock::Clock;
use crate::member_records::{MEMBER_RECORDS, MemberRecord, RecordStatus};
use crate::node::Inner;
use crate::raft::{Command, Outcome};
use crate::transaction::{Condition, Transaction};
use crate::{Index, NodeId, pace, proposal, roster, settled};

/// Interval between checks of the records.
const INTERVAL: Duration = Duration::from_millis(500);
/// Timeout for a write.
const TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of attempts at a node's own record, if other nodes write it at the same time.
const MAX_ATTEMPTS: usize = 3;
/// Maximum number of writes of a node's start before the node serves without that record.
const MAX_START_WRITES: usize = 10;

/// The result of a write.
#[derive(PartialEq)]
enum Written {
    Committed,
    Conflict,
    Failed,
}

/// Keeps the records up to date for as long as the node runs.
pub(crate) async fn run(inner: Weak<Inner>) {
    while let Some(inner) = pace::turn(&inner, INTERVAL).await {
        if !inner.has_leader() {
            continue;
        }
        record_own(&inner).await;
        if inner.leads() {
            forget_former_members(&inner).await;
        }
    }
}

/// Records this node's start, or its stop once that is announced. Returns whether the record is
/// current. A node without peers needs no record.
pub(crate) async fn record_own(inner: &Arc<Inner>) -> bool {
    let (id, members) = (inner.id(), inner.member_ids());
    if !inner.records.are_kept || !members.contains(&id) || members.len() == 1 {
        return false;
    }
    for _ in 0..MAX_ATTEMPTS {
        // Read first: a write of the start must conflict with a stop that is announced after this.
        let known = roster::known(inner, id);
        let mut wanted = MemberRecord::of(inner.peers.releases.process);
        if let (RecordStatus::Started(run), Some(at)) =
            (wanted.status, inner.records.stopped_at.get())
        {
            wanted.status = RecordStatus::Stopped(run, *at);
        }
        if known.stored == Some(wanted) {
            return true;
        }
        match write(inner, id, known.revision, wanted).await {
            Written::Committed => return true,
            Written::Conflict => {}
            Written::Failed => return false,
        }
    }
    false
}

/// Records this node's start. Commits do not wait for a node whose record is a clean stop, so the
/// write is repeated while that is so and a majority responds.
pub(crate) async fn record_start(inner: &Arc<Inner>) {
    let looks_stopped = || {
        let stored = roster::known(inner, inner.id()).stored;
        stored.is_some_and(|record| matches!(record.status, RecordStatus::Stopped(..)))
    };
    for _ in 0..MAX_START_WRITES {
        if record_own(inner).await
            || !looks_stopped()
            || !inner.reaches_majority(inner.timing.liveness)
        {
            return;
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

/// Records that this node has stopped cleanly. Returns whether that is committed.
pub(crate) async fn announce_stop(inner: &Arc<Inner>) -> bool {
    inner.records.stopped_at.get_or_init(|| Clock::system().seconds());
    let is_committed =
        !inner.is_stopped() && roster::roster(inner).has_majority() && record_own(inner).await;
    // Members learn of a commit only from a leader, and there may be none after this one. That
    // includes the stops of other voters, even if this node's own was not committed.
    if !inner.is_stopped() && inner.leads() {
        settled::settled_elsewhere(inner, inner.applied(), TIMEOUT).await;
    }
    is_committed
}

/// Deletes the records of removed members. Their IDs are never used again.
async fn forget_former_members(inner: &Arc<Inner>) {
    let records: Vec<_> = inner.state.read().documents().under(MEMBER_RECORDS).collect();
    // Read after the records, so that it includes each node that has joined and written one.
    let members = inner.member_ids();
    let mut transaction = Transaction::new();
    for (key, _) in records {
        if key[MEMBER_RECORDS.len()..].parse().is_ok_and(|node| !members.contains(&node)) {
            transaction = transaction.delete(&*key);
        }
    }
    if !transaction.changes.is_empty() {
        commit(inner, transaction).await;
    }
}

async fn write(inner: &Arc<Inner>, node: NodeId, revision: Index, record: MemberRecord) -> Written {
    let key = format!("{MEMBER_RECORDS}{node}");
    let unchanged = match revision {
        0 => Condition::Absent(key.clone()),
        revision => Condition::Revision(key.clone(), revision),
    };
    commit(inner, Transaction::new().when(unchanged).put(key, record.to_string())).await
}

async fn commit(inner: &Arc<Inner>, transaction: Transaction) -> Written {
    let command = Command::Transact { id: rand::random(), since: inner.applied(), transaction };
    let (index, written) = match proposal::propose(inner, command, TIMEOUT).await {
        Ok(Outcome::Committed { index }) => (index, Written::Committed),
        Ok(Outcome::Conflict { index, .. }) => (index, Written::Conflict),
        Ok(_) | Err(_) => return Written::Failed,
    };
    // The next write needs the record's new revision.
    inner.wait_applied(index, inner.deadline(TIMEOUT)).await;
    written
}
