//! The state machine: applies committed entries in memory, and creates and installs snapshots.
//!
//! Apart from snapshots nothing of it is on disk. A node that starts reads the last snapshot and
//! applies the log after it again.

use std::io;
use std::sync::Arc;

use openraft::storage::{RaftStateMachine, Snapshot};
use openraft::{
    AnyError, Entry, EntryPayload, ErrorSubject, ErrorVerb, OptionalSend, RaftSnapshotBuilder,
    StorageIOError,
};
use parking_lot::RwLock;

use super::snapshots::{self, Snapshots};
use crate::NodeId;
use crate::disk::File;
use crate::documents::Documents;
use crate::feed::{Changed, Feed};
use crate::level::{self, Level};
use crate::raft::{LogId, Membership, Outcome, RaftTypes, SnapshotMeta, StorageError};
use crate::state::{Frozen, State};
use crate::state_lock::StateLock;

/// The state machine.
pub(crate) struct Machine {
    snapshots: Arc<Snapshots>,
    state: Arc<StateLock<State>>,
    feed: Arc<Feed>,
    position: Arc<RwLock<Position>>,
}

/// The last entry that was applied, and the membership and the recorded release level as of it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Position {
    applied: Option<LogId>,
    membership: Membership,
    pub(crate) level: Level,
}

impl Position {
    fn of_snapshot(meta: &SnapshotMeta, state: &State) -> Self {
        let membership = meta.last_membership.clone();
        Self { applied: meta.last_log_id, membership, level: state.level() }
    }

    /// Whether a node was a member, voter or learner.
    pub(crate) fn has_member(&self, node: NodeId) -> bool {
        self.membership.membership().get_node(&node).is_some()
    }
}

impl Machine {
    /// Reads the last snapshot. The log after it is applied when Raft starts.
    pub(super) fn open(
        snapshots: Arc<Snapshots>,
    ) -> io::Result<(Self, Arc<StateLock<State>>, Arc<Feed>)> {
        let (position, state) = match snapshots.current()? {
            Some(mut file) => {
                let (meta, state) =
                    snapshots::read(&mut file, snapshots.level(), snapshots.shelf.clone())?;
                (Position::of_snapshot(&meta, &state), state)
            }
            None => {
                let mut state = State::default();
                state.restore_documents(Documents::new(snapshots.shelf.clone()));
                (Position::default(), state)
            }
        };
        let feed = Feed::new(state.applied());
        let state = Arc::new(StateLock::new(state));
        let position = Arc::new(RwLock::new(position));
        let machine =
            Self { snapshots, feed: Arc::clone(&feed), state: Arc::clone(&state), position };
        Ok((machine, state, feed))
    }

    fn apply_all(&mut self, entries: impl Iterator<Item = Entry<RaftTypes>>) -> Vec<Outcome> {
        let mut outcomes = Vec::new();
        let mut changes = Vec::new();
        let mut position = self.position.read().clone();
        let mut state = self.state.write();
        for entry in entries {
            let index = entry.log_id.index;
            position.applied = Some(entry.log_id);
            let outcome = match entry.payload {
                EntryPayload::Blank => Outcome::Nothing,
                EntryPayload::Membership(membership) => {
                    position.membership = Membership::new(Some(entry.log_id), membership);
                    Outcome::Nothing
                }
                EntryPayload::Normal(command) => {
                    let (outcome, changed) = state.apply(index, &command);
                    if !changed.is_empty() {
                        changes.push(Changed { index, keys: Arc::from(changed) });
                    }
                    outcome
                }
            };
            state.advance(index);
            outcomes.push(outcome);
        }
        let applied = state.applied();
        position.level = state.level();
        drop(state);
        *self.position.write() = position;
        self.feed.publish(changes, applied);
        outcomes
    }

    /// Installs a snapshot from the leader.
    async fn install(&mut self, meta: &SnapshotMeta, mut file: File) -> io::Result<()> {
        let (level, shelf) = (self.snapshots.level(), self.snapshots.shelf.clone());
        let read = move || {
            let (_, state) = snapshots::read(&mut file, level, shelf)?;
            Ok((file, state))
        };
        let (file, state) = self.snapshots.work(read).await?;
        self.snapshots.save(file, meta.last_log_id).await?;
        let (applied, position) = (state.applied(), Position::of_snapshot(meta, &state));
        *self.state.write() = state;
        *self.position.write() = position;
        self.feed.restart(applied);
        Ok(())
    }

    /// The position of the state machine, shared with it.
    pub(super) fn position(&self) -> Arc<RwLock<Position>> {
        Arc::clone(&self.position)
    }

    /// The last entry that was applied.
    pub(crate) fn applied(&self) -> Option<LogId> {
        self.position.read().applied
    }
}

fn failed(subject: ErrorSubject<u64>, verb: ErrorVerb, error: &io::Error) -> StorageError {
    StorageError::IO { source: StorageIOError::new(subject, verb, AnyError::new(error)) }
}

impl RaftStateMachine<RaftTypes> for Machine {
    type SnapshotBuilder = Builder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Membership), StorageError> {
        let position = self.position.read().clone();
        Ok((position.applied, position.membership))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<Outcome>, StorageError>
    where
        I: IntoIterator<Item = Entry<RaftTypes>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries: Vec<_> = entries.into_iter().collect();
        for entry in &entries {
            if let EntryPayload::Normal(command) = &entry.payload {
                level::check("the log", command.level(), self.snapshots.level()).map_err(
                    |error| failed(ErrorSubject::Apply(entry.log_id), ErrorVerb::Read, &error),
                )?;
            }
        }
        Ok(self.apply_all(entries.into_iter()))
    }

    async fn get_snapshot_builder(&mut self) -> Builder {
        Builder {
            state: Arc::clone(&self.state),
            position: Arc::clone(&self.position),
            snapshots: Arc::clone(&self.snapshots),
        }
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<File>, StorageError> {
        self.snapshots.set_coming(true);
        let begun = self.snapshots.begin();
        begun
            .map(Box::new)
            .map_err(|error| failed(ErrorSubject::Snapshot(None), ErrorVerb::Write, &error))
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta,
        snapshot: Box<File>,
    ) -> Result<(), StorageError> {
        let installed = self.install(meta, *snapshot).await;
        if installed.is_ok() {
            self.snapshots.set_coming(false);
        }
        installed.map_err(|error| {
            failed(ErrorSubject::Snapshot(Some(meta.signature())), ErrorVerb::Write, &error)
        })
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<RaftTypes>>, StorageError> {
        let current = || {
            let Some(mut file) = self.snapshots.current()? else { return Ok(None) };
            Ok(Some(Snapshot {
                meta: self.snapshots.read_meta(&mut file)?,
                snapshot: Box::new(file),
            }))
        };
        current().map_err(|error| failed(ErrorSubject::Snapshot(None), ErrorVerb::Read, &error))
    }
}

/// A matching copy of state and position; `None` if one of them has been updated and the other not
/// yet.
///
/// Documents are shared, not copied, so that the lock is held briefly.
fn freeze(state: &StateLock<State>, position: &RwLock<Position>) -> Option<(Frozen, Position)> {
    let position = position.read().clone();
    let state = state.read();
    (state.applied() == position.applied.map_or(0, |id| id.index))
        .then(|| (state.freeze(), position))
}

/// Creates a snapshot while commits go on.
pub(crate) struct Builder {
    state: Arc<StateLock<State>>,
    position: Arc<RwLock<Position>>,
    snapshots: Arc<Snapshots>,
}

impl Builder {
    async fn build(&self) -> io::Result<Snapshot<RaftTypes>> {
        let (frozen, position) = loop {
            let (state, position) = (Arc::clone(&self.state), Arc::clone(&self.position));
            // Run as blocking work: it takes a while, and would hold up other tasks of its thread.
            match self.snapshots.work(move || Ok(freeze(&state, &position))).await? {
                Some(frozen) => break frozen,
                None => tokio::task::yield_now().await,
            }
        };
        let id = position
            .applied
            .map_or_else(|| "0".to_owned(), |id| format!("{}-{}", id.leader_id.term, id.index));
        let meta = SnapshotMeta {
            last_log_id: position.applied,
            last_membership: position.membership,
            snapshot_id: id,
        };
        let (mut file, header) = (self.snapshots.begin()?, meta.clone());
        let written = self.snapshots.work(move || {
            snapshots::write(&mut file, &header, frozen)?;
            Ok(file)
        });
        self.snapshots.save(written.await?, meta.last_log_id).await?;
        let mut current = self
            .snapshots
            .current()?
            .ok_or_else(|| io::Error::other("the snapshot no longer exists"))?;
        // This may be a later one, installed from the leader meanwhile.
        Ok(Snapshot { meta: self.snapshots.read_meta(&mut current)?, snapshot: Box::new(current) })
    }
}

impl RaftSnapshotBuilder<RaftTypes> for Builder {
    async fn build_snapshot(&mut self) -> Result<Snapshot<RaftTypes>, StorageError> {
        self.build()
            .await
            .map_err(|error| failed(ErrorSubject::Snapshot(None), ErrorVerb::Write, &error))
    }
}
