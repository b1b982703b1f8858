//! The entry that was appended last, if it is a group. Under load it is read at once, for each
//! member and to be applied, and would be decoded each time.

use openraft::{Entry, EntryPayload};
use parking_lot::Mutex;

use crate::Index;
use crate::raft::{Command, RaftTypes};

/// Single commands are not kept: a copy costs as much as reading them. A large command is proposed
/// as a group of one.
#[derive(Default)]
pub(super) struct LastGroup(Mutex<Option<Entry<RaftTypes>>>);

impl LastGroup {
    /// Notes the last entry of the log.
    pub(super) fn appended(&self, entry: Entry<RaftTypes>) {
        let is_group = matches!(entry.payload, EntryPayload::Normal(Command::Group(_)));
        *self.0.lock() = is_group.then_some(entry);
    }

    /// Called before the log is truncated.
    pub(super) fn forget(&self) {
        *self.0.lock() = None;
    }

    /// The entry, if it is the only one from `start` to `end`, which is not included.
    pub(super) fn only(&self, start: Index, end: Index) -> Option<Entry<RaftTypes>> {
        let is_wanted = |index| index == start && end.checked_sub(start) == Some(1);
        self.0.lock().as_ref().filter(|entry| is_wanted(entry.log_id.index)).cloned()
    }
}

#[cfg(test)]
mod tests {
    use openraft::{CommittedLeaderId, LogId};

    use super::*;

    #[test]
    fn only_the_last_entry_is_given_and_only_by_itself() {
        let entry = |index, payload| Entry::<RaftTypes> {
            log_id: LogId::new(CommittedLeaderId::new(1, 1), index),
            payload,
        };
        let group = entry(5, EntryPayload::Normal(Command::Group([].into())));
        let last = LastGroup::default();
        last.appended(group.clone());
        assert_eq!(last.only(5, 6), Some(group.clone()));
        for (start, end) in [(4, 5), (4, 6), (5, 5), (5, 7), (5, 4), (6, 7)] {
            assert_eq!(last.only(start, end), None, "{start} to {end}");
        }
        last.forget();
        assert_eq!(last.only(5, 6), None);
        last.appended(group);
        last.appended(entry(6, EntryPayload::Blank));
        assert_eq!((last.only(5, 6), last.only(6, 7)), (None, None));
    }
}
