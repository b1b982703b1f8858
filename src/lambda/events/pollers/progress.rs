//! A poller's checkpoints and last result, and the changes that the catalog does not have yet.

use std::collections::{BTreeSet, HashMap};

use crate::mapping::{Checkpoint, Status};
use turnpike_catalog::{Catalog, Edit, Error, keys};

/// The progress of one mapping.
pub(super) struct Progress {
    uuid: String,
    status: Option<Status>,
    checkpoints: HashMap<String, Checkpoint>,
    unsaved: Unsaved,
}

/// The parts that have changed since the last commit.
#[derive(Default)]
struct Unsaved {
    status: bool,
    shards: BTreeSet<String>,
}

impl Progress {
    pub(super) fn load(catalog: &Catalog, uuid: &str) -> Result<Self, Error> {
        let (status, shards) = catalog.read(|documents| {
            let shards = documents.piece(&keys::event_checkpoints(uuid), None, usize::MAX);
            (documents.get(&keys::event_progress(uuid)), shards)
        });
        let checkpoints = shards.iter().map(|it| Ok((it.name().to_owned(), it.read()?)));
        Ok(Self {
            uuid: uuid.to_owned(),
            status: status?.map(|found| found.value),
            checkpoints: checkpoints.collect::<Result<_, Error>>()?,
            unsaved: Unsaved::default(),
        })
    }

    pub(super) fn status(&self) -> Option<&Status> {
        self.status.as_ref()
    }

    pub(super) fn set_status(&mut self, status: Status) {
        self.unsaved.status |= self.status.as_ref() != Some(&status);
        self.status = Some(status);
    }

    pub(super) fn checkpoint(&self, shard: &str) -> Option<&Checkpoint> {
        self.checkpoints.get(shard)
    }

    /// The shards that have a checkpoint.
    pub(super) fn shards(&self) -> impl Iterator<Item = &String> {
        self.checkpoints.keys().filter(|shard| *shard != Checkpoint::STREAM)
    }

    pub(super) fn advance(&mut self, shard: &str, checkpoint: Checkpoint) {
        if self.checkpoint(shard) != Some(&checkpoint) {
            self.checkpoints.insert(shard.to_owned(), checkpoint);
            self.unsaved.shards.insert(shard.to_owned());
        }
    }

    /// Removes the checkpoints of shards that no longer exist.
    pub(super) fn retain(&mut self, exists: impl Fn(&str) -> bool) {
        let is_gone = |shard: &str| shard != Checkpoint::STREAM && !exists(shard);
        let gone = self.checkpoints.extract_if(|shard, _| is_gone(shard));
        self.unsaved.shards.extend(gone.map(|(shard, _)| shard));
    }

    /// The edit that stores all changes, if there are any. One edit has them all, so that a child
    /// shard's checkpoint is never stored before the end of its parent.
    pub(super) fn edit(&self) -> Option<Edit> {
        let prefix = keys::event_checkpoints(&self.uuid);
        let shards = self.unsaved.shards.iter().map(|shard| match self.checkpoints.get(shard) {
            Some(checkpoint) => Edit::new().put(&prefix.key(shard), checkpoint),
            None => Edit::new().discard(&prefix.key(shard)),
        });
        let status = self.status.iter().filter(|_| self.unsaved.status);
        let status = status.map(|it| Edit::new().put(&keys::event_progress(&self.uuid), it));
        shards.chain(status).reduce(Edit::and)
    }

    /// The values that [`Self::edit`] would store now, for [`Self::saved`].
    pub(super) fn snapshot(&self) -> Snapshot {
        let shards = self.unsaved.shards.iter();
        let shards = shards.map(|shard| (shard.clone(), self.checkpoint(shard).cloned()));
        Snapshot(self.status.clone(), shards.collect())
    }

    /// Records a commit. Values that have changed meanwhile remain unsaved.
    pub(super) fn saved(&mut self, Snapshot(status, shards): Snapshot) {
        self.unsaved.status = self.status != status;
        for (shard, checkpoint) in shards {
            if self.checkpoint(&shard) == checkpoint.as_ref() {
                self.unsaved.shards.remove(&shard);
            }
        }
    }
}

/// The status and the checkpoints in a commit.
pub(super) struct Snapshot(Option<Status>, Vec<(String, Option<Checkpoint>)>);
