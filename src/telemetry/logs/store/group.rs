//! The directory of one log group on one node: `group.json`, and segments.

use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::segment::{Block, Segment};
use turnpike_model::logs::DAY;

/// The file that says whose events a directory has.
pub(super) const LABEL: &str = "group.json";

/// Whose events a directory has.
#[derive(Serialize, Deserialize)]
pub(super) struct Label {
    pub(super) name: String,
    /// The group's ID. Events don't wait for the cluster, so they may be here before it has one.
    pub(super) id: Option<u64>,
    /// A commit at which the group had this ID. An older catalog says nothing about the group.
    pub(super) commit: u64,
}

/// The files of a group.
pub(super) struct Group {
    pub(super) directory: PathBuf,
    pub(super) label: Label,
    /// The oldest first.
    pub(super) segments: Vec<Segment>,
}

impl Group {
    /// Makes a directory that only the node's user can read. No part of its path comes from the name.
    pub(super) fn create(root: &Path, label: Label) -> io::Result<Self> {
        let directory = root.join(format!("{:016x}", rand::random::<u64>()));
        DirBuilder::new().recursive(true).mode(0o700).create(&directory)?;
        let group = Self { directory, label, segments: Vec::new() };
        group.write_label().inspect_err(|_| remove(&group.directory))?;
        Ok(group)
    }

    /// Reads a directory.
    pub(super) fn load(directory: PathBuf) -> io::Result<Self> {
        let label = serde_json::from_slice(&fs::read(directory.join(LABEL))?)?;
        let files = fs::read_dir(&directory)?.flatten();
        let mut segments: Vec<_> = files.filter_map(|file| Segment::load(file.path())).collect();
        segments.sort_by_key(|segment| segment.number);
        Ok(Self { directory, label, segments })
    }

    /// Replaces the label's file.
    pub(super) fn write_label(&self) -> io::Result<()> {
        let temporary = self.directory.join("group.new");
        fs::write(&temporary, serde_json::to_vec(&self.label)?)?;
        fs::rename(temporary, self.directory.join(LABEL))
    }

    /// Appends a block, and returns its file. A segment is finished when it has `full` bytes or is
    /// a day old, because only whole segments are removed.
    pub(super) fn append(&mut self, block: &Block<'_>, full: u64) -> io::Result<PathBuf> {
        if let Some(last) = self.segments.last_mut()
            && let Some(since) = last.open_since
        {
            if last.length < full && block.ingested - since < DAY {
                return last.append(block).map(|()| last.path.clone());
            }
            last.finish();
        }
        let number = self.segments.last().map_or(0, |last| last.number + 1);
        let mut segment = Segment::new(&self.directory, number, block.ingested);
        let written = segment.append(block).map(|()| segment.path.clone());
        self.segments.push(segment);
        written
    }

    /// What its segments take on disk, in bytes.
    pub(super) fn size(&self) -> u64 {
        self.segments.iter().map(Segment::size).sum()
    }
}

/// Removes the directory of a group.
pub(super) fn remove(directory: &Path) {
    if let Err(error) = fs::remove_dir_all(directory) {
        tracing::warn!(%error, ?directory, "can't remove the directory of a log group");
    }
}
