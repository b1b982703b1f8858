//! The last known process of each member, from the member's record in the log and from the latest
//! probe.
//!
//! A record is an ordinary document. A probe can be newer than the record, because a node may start
//! without a majority.

use std::collections::HashMap;
use std::fmt;
use std::sync::OnceLock;

use parking_lot::Mutex;

use crate::documents::Documents;
use crate::network::MemberProcess;
use crate::release::ReleaseNumber;
use crate::{Index, NodeId};

/// Prefix of the members' records.
pub(crate) const MEMBER_RECORDS: &str = "cluster/members/";

/// The last known processes of the members.
pub(crate) struct Records {
    /// See [`Tuning::keeps_member_records`](crate::Tuning).
    pub(crate) are_kept: bool,
    /// Locked after the node's state, if both are needed.
    pub(crate) known: Mutex<KnownMembers>,
    /// When this node announced its stop, in seconds since 1970.
    pub(crate) stopped_at: OnceLock<u64>,
}

impl Records {
    /// The records of a process that has just started.
    pub(crate) fn new(are_kept: bool) -> Self {
        Self { are_kept, known: Mutex::default(), stopped_at: OnceLock::new() }
    }
}

/// The last known process of a member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct MemberRecord {
    pub(crate) release: ReleaseNumber,
    pub(crate) status: RecordStatus,
}

/// The status in a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RecordStatus {
    /// The process with this number has started.
    Started(u128),
    /// The process with this number has stopped cleanly, at this time in seconds since 1970.
    Stopped(u128, u64),
}

impl MemberRecord {
    /// The record of a running process.
    pub(crate) fn of(MemberProcess { release, run }: MemberProcess) -> Self {
        Self { release, status: RecordStatus::Started(run.unwrap_or_default()) }
    }

    /// Reads the text that `Display` writes. Later releases may append words. A record with another
    /// status is about no process, and counts as missing.
    fn parse(text: &str) -> Option<Self> {
        let mut words = text.split(' ');
        let release = ReleaseNumber::parse(words.next()?)?;
        let status = match words.next()? {
            "started" => RecordStatus::Started(words.next()?.parse().ok()?),
            "stopped" => {
                RecordStatus::Stopped(words.next()?.parse().ok()?, words.next()?.parse().ok()?)
            }
            _ => return None,
        };
        Some(Self { release, status })
    }

    fn is_about(&self, process: MemberProcess) -> bool {
        let (RecordStatus::Started(run) | RecordStatus::Stopped(run, _)) = self.status;
        process.run == Some(run)
    }
}

impl fmt::Display for MemberRecord {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let release = self.release;
        match self.status {
            RecordStatus::Started(run) => write!(f, "{release} started {run}"),
            RecordStatus::Stopped(run, at) => write!(f, "{release} stopped {run} {at}"),
        }
    }
}

/// One member's record and latest probe.
#[derive(Clone, Copy, Default)]
pub(crate) struct KnownMember {
    /// The revision of the member's record; 0 if there is no record.
    pub(crate) revision: Index,
    pub(crate) stored: Option<MemberRecord>,
    /// The process that has responded since that revision.
    probed: Option<MemberProcess>,
}

impl KnownMember {
    /// The member's record, corrected by the latest probe. A process still responds for a moment
    /// after it has recorded its stop, so only another process overrides the record.
    pub(crate) fn latest(&self) -> Option<MemberRecord> {
        match self.probed {
            Some(process) if !self.stored.is_some_and(|stored| stored.is_about(process)) => {
                Some(MemberRecord::of(process))
            }
            Some(_) | None => self.stored,
        }
    }
}

/// A copy of the records, which senders of messages can read without the lock of the documents.
#[derive(Default)]
pub(crate) struct KnownMembers {
    /// The log index as of which the records were copied.
    index: Index,
    members: HashMap<NodeId, KnownMember>,
}

impl KnownMembers {
    pub(crate) fn get(&self, node: NodeId) -> KnownMember {
        self.members.get(&node).copied().unwrap_or_default()
    }

    /// Copies the records as of a log index. Returns the members that have recorded a start since
    /// the last call.
    pub(crate) fn update(&mut self, index: Index, documents: &Documents) -> Vec<NodeId> {
        let mut started = Vec::new();
        if std::mem::replace(&mut self.index, index) == index {
            return started;
        }
        for (key, document) in documents.under(MEMBER_RECORDS) {
            let Ok(node) = key[MEMBER_RECORDS.len()..].parse() else { continue };
            if self.get(node).revision == document.revision {
                continue;
            }
            let stored = str::from_utf8(&document.value).ok().and_then(MemberRecord::parse);
            if stored.is_some_and(|record| matches!(record.status, RecordStatus::Started(_))) {
                started.push(node);
            }
            let known = KnownMember { revision: document.revision, stored, probed: None };
            self.members.insert(node, known);
        }
        started
    }

    /// Notes the process that took part in a probe. `revision` is that of the member's record when
    /// the probe began; if the record has changed since, it may be about a later process.
    pub(crate) fn probed(&mut self, node: NodeId, revision: Index, process: MemberProcess) {
        let known = self.members.entry(node).or_default();
        if known.revision == revision {
            known.probed = Some(process);
        }
    }

    /// Forgets the nodes that are no longer members.
    pub(crate) fn retain(&mut self, is_member: impl Fn(NodeId) -> bool) {
        let before = self.members.len();
        self.members.retain(|node, _| is_member(*node));
        if self.members.len() < before {
            // After a snapshot, the records can be ahead of the list of members.
            self.index = 0;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Other releases read these strings.
    #[test]
    fn records_keep_their_format() {
        for (text, status) in [
            ("0.5.12 started 7", RecordStatus::Started(7)),
            ("0.5.12 stopped 7 1798761600", RecordStatus::Stopped(7, 1_798_761_600)),
        ] {
            let record = MemberRecord { release: ReleaseNumber(0, 5, 12), status };
            assert_eq!(record.to_string(), text);
            assert_eq!(MemberRecord::parse(text), Some(record));
            assert_eq!(MemberRecord::parse(&format!("{text} later")), Some(record));
        }
        for text in ["0.4.0 assumed", "0.3.0 seen"] {
            assert_eq!(MemberRecord::parse(text), None);
        }
    }

    #[test]
    fn only_a_probe_of_another_process_since_the_record_overrides_it() {
        let (new, old) = (ReleaseNumber(0, 6, 0), ReleaseNumber(0, 5, 0));
        let stored = Some(MemberRecord { release: new, status: RecordStatus::Stopped(7, 1) });
        for (revision, run, release, expected) in [
            (3, Some(7), new, "0.6.0 stopped 7 1"),
            (3, Some(8), new, "0.6.0 started 8"),
            (3, Some(9), old, "0.5.0 started 9"),
            (2, Some(6), new, "0.6.0 stopped 7 1"),
        ] {
            let mut known = KnownMembers::default();
            known.members.insert(1, KnownMember { revision: 3, stored, probed: None });
            known.probed(1, revision, MemberProcess { release, run });
            assert_eq!(known.get(1).latest().map(|it| it.to_string()).as_deref(), Some(expected));
        }
    }
}
