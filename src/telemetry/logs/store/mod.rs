//! The events that one node has stored, within its limits. Everything here may block.

mod group;
mod scan;
mod segment;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap, HashSet};
use std::io::{self, ErrorKind};
use std::path::PathBuf;

use crate::query::{Query, Scope, Times};
use group::{Group, LABEL, Label};
use scan::Scan;
use segment::Segment;
use turnpike_model::logs::{DAY, LogGroup};

pub(crate) use segment::Block;

/// Maximum number of log groups.
pub const MAX_GROUPS: usize = 20_000;
/// Size at which a segment is finished, in bytes. Searches read whole segments.
const SEGMENT: u64 = 2 << 20;
/// Minimum number of segments that the space for logs is divided into.
const MIN_SEGMENTS: u64 = 16;

/// Where a node keeps events, and how many.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The directory, which is made with the first event. Its parent must exist.
    pub directory: PathBuf,
    /// Maximum size of all events, in bytes. With 0 none is kept.
    pub bytes: u64,
    /// Maximum time for which events are kept, in days.
    pub days: u16,
    /// Bytes that logs leave free on the disk.
    pub free: u64,
}

/// What the catalog says of a name, as of a commit.
pub(crate) struct Listed {
    pub(crate) group: Option<LogGroup>,
    pub(crate) commit: u64,
}

/// The files of all groups.
pub(crate) struct Store {
    settings: Settings,
    groups: HashMap<String, Group>,
    /// Files that a power cut could still shorten.
    unsynced: HashSet<PathBuf>,
}

impl Store {
    /// Reads what is there. Damaged logs never keep a node from starting.
    pub(crate) fn open(settings: Settings) -> Self {
        let mut groups = HashMap::new();
        for entry in std::fs::read_dir(&settings.directory).into_iter().flatten().flatten() {
            match Group::load(entry.path()) {
                Ok(group) => drop(groups.insert(group.label.name.clone(), group)),
                Err(error) => {
                    tracing::warn!(%error, directory = ?entry.path(), "can't read a log group");
                    // A crash came before its label was whole.
                    if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::UnexpectedEof) {
                        group::remove(&entry.path());
                    }
                }
            }
        }
        Self { settings, groups, unsynced: HashSet::new() }
    }

    /// Appends a block to a group, for which [`Store::make_room`] has made room.
    pub(crate) fn append(
        &mut self,
        name: &str,
        listed: &Listed,
        block: &Block<'_>,
    ) -> io::Result<()> {
        self.follow(name, listed);
        if !self.groups.contains_key(name) {
            if !LogGroup::is_name(name) || self.groups.len() >= MAX_GROUPS {
                return Err(io::Error::other(format!(
                    "can't create the log group {name:?}: the name is invalid or there are too \
                     many log groups"
                )));
            }
            let id = listed.group.as_ref().map(|group| group.id);
            let label = Label { name: name.to_owned(), id, commit: listed.commit };
            let group = Group::create(&self.settings.directory, label)?;
            self.unsynced.insert(group.directory.join(LABEL));
            self.groups.insert(name.to_owned(), group);
        }
        let group = self.groups.get_mut(name).ok_or(ErrorKind::NotFound)?;
        let file = group.append(block, SEGMENT.min(self.settings.bytes / MIN_SEGMENTS));
        if file.is_err() && !group.directory.exists() {
            // Somebody has made room by hand.
            self.groups.remove(name);
        }
        self.unsynced.insert(file?);
        Ok(())
    }

    /// Notes the ID that a group has got, or removes the events of one that was deleted.
    pub(crate) fn follow(&mut self, name: &str, listed: &Listed) {
        let Some(group) = self.groups.get_mut(name) else { return };
        let id = listed.group.as_ref().map(|group| group.id);
        if group.label.id == id || listed.commit < group.label.commit {
            return;
        }
        if group.label.id.is_some() {
            return self.remove(name);
        }
        (group.label.id, group.label.commit) = (id, listed.commit);
        // If this fails, the ID is noted again after the next start.
        let _ = group.write_label();
        self.unsynced.insert(group.directory.join(LABEL));
    }

    /// Removes the segments of a group whose events have all expired.
    pub(crate) fn expire(&mut self, name: &str, listed: &Listed, now: i64) {
        let Some(group) = self.groups.get_mut(name) else { return };
        let retained = listed.group.as_ref().map_or(0, |group| group.kept_from(now));
        let stored = now - i64::from(self.settings.days) * DAY;
        let is_kept = |times: &Times| times.last >= retained && times.ingested >= stored;
        let expired =
            group.segments.extract_if(.., |segment| !segment.streams.values().any(is_kept));
        expired.for_each(|segment| segment.remove());
        if group.segments.is_empty() {
            self.remove(name);
        }
    }

    /// Removes segments until this number of bytes fits within the limit and on the disk. The
    /// largest group loses its oldest events, so that a flood in one does not empty the others.
    pub(crate) fn make_room(&mut self, bytes: u64) -> io::Result<()> {
        let Settings { directory, bytes: limit, free: floor, .. } = &self.settings;
        let disk = directory.ancestors().find_map(|path| rustix::fs::statvfs(path).ok());
        let free = disk.map_or(u64::MAX, |disk| disk.f_bavail.saturating_mul(disk.f_frsize));
        let over_limit = (self.size() + bytes.min(*limit)).saturating_sub(*limit);
        let mut lacking = over_limit.max(floor.saturating_add(bytes).saturating_sub(free));
        while lacking > 0 {
            let filled = self.groups.values_mut().filter(|group| !group.segments.is_empty());
            let largest = filled.max_by_key(|group| group.size()).ok_or(ErrorKind::StorageFull)?;
            let oldest = largest.segments.remove(0);
            oldest.remove();
            lacking = lacking.saturating_sub(oldest.size());
        }
        Ok(())
    }

    /// What all events take on disk, in bytes.
    pub(crate) fn size(&self) -> u64 {
        self.groups.values().map(Group::size).sum()
    }

    /// The length of a group's segments, in bytes.
    pub(crate) fn length(&self, name: &str, id: u64) -> u64 {
        self.segments(name, id).iter().map(|segment| segment.length).sum()
    }

    /// The names of all groups.
    pub(crate) fn names(&self) -> Vec<String> {
        self.groups.keys().cloned().collect()
    }

    /// The names of the groups that have events, and were not seen in the catalog yet.
    pub(crate) fn unlisted(&self) -> Vec<String> {
        let unlisted = self.groups.values().filter(|group| group.label.id.is_none());
        unlisted.map(|group| group.label.name.clone()).collect()
    }

    /// The files that were written since the last call.
    pub(crate) fn take_unsynced(&mut self) -> HashSet<PathBuf> {
        std::mem::take(&mut self.unsynced)
    }

    /// The streams that have events.
    pub(crate) fn streams(&self, scope: &Scope) -> BTreeMap<String, Times> {
        let mut found = BTreeMap::new();
        for (stream, times) in
            self.segments(&scope.group, scope.id).iter().flat_map(|it| &it.streams)
        {
            if scope.has(stream, times.ingested) {
                times.add_to(&mut found, stream);
            }
        }
        found
    }

    /// The search of the files, which goes on without the store.
    pub(crate) fn scan<'q>(&self, query: &'q Query) -> Scan<'q> {
        Scan::new(query, self.segments(&query.scope.group, query.scope.id))
    }

    fn segments(&self, name: &str, id: u64) -> &[Segment] {
        let group =
            self.groups.get(name).filter(|group| group.label.id.is_none_or(|own| own == id));
        group.map_or(&[], |group| &group.segments)
    }

    fn remove(&mut self, name: &str) {
        if let Some(group) = self.groups.remove(name) {
            group::remove(&group.directory);
        }
    }
}
