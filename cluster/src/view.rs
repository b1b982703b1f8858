//! Reading a node's documents, all as of one commit.

use std::ops::Bound;
use std::sync::Arc;

use crate::Index;
use crate::documents::{Cursor, Document, KeyedDocument};
use crate::state::State;

/// A consistent view of a node's documents.
pub struct View<'a> {
    pub(crate) state: &'a State,
}

impl View<'_> {
    /// The index of the commit as of which the documents are read.
    pub fn index(&self) -> Index {
        self.state.applied()
    }

    /// The document with a key.
    pub fn get(&self, key: &str) -> Option<Document> {
        self.state.documents().get(key)
    }

    /// All documents whose keys start with a prefix, in the order of their keys.
    pub fn scan(&self, prefix: &str) -> impl Iterator<Item = (Arc<str>, Document)> + use<'_> {
        self.state.documents().under(prefix)
    }

    /// As [`View::scan`], starting after a key; from the first one if that is empty.
    pub fn scan_after(
        &self,
        prefix: &str,
        after: &str,
    ) -> impl Iterator<Item = (Arc<str>, Document)> + use<'_> {
        let start = if after.is_empty() { Bound::Included(prefix) } else { Bound::Excluded(after) };
        let mut cursor = Cursor::at(self.state.documents(), start);
        let prefix = prefix.to_owned();
        std::iter::from_fn(move || cursor.next().filter(|(key, _)| key.starts_with(&prefix)))
    }

    /// As [`View::scan`], but only documents whose keys have no further `/` after the prefix.
    ///
    /// Whatever lies below such a key is skipped, not iterated over.
    pub fn children(&self, prefix: &str) -> impl Iterator<Item = (Arc<str>, Document)> + use<'_> {
        self.children_from(prefix, Bound::Included(prefix))
    }

    /// As [`View::children`], starting after the child named `after`.
    pub fn children_after(
        &self,
        prefix: &str,
        after: &str,
    ) -> impl Iterator<Item = (Arc<str>, Document)> + use<'_> {
        self.children_from(prefix, Bound::Excluded(&format!("{prefix}{after}")))
    }

    fn children_from(
        &self,
        prefix: &str,
        start: Bound<&str>,
    ) -> impl Iterator<Item = (Arc<str>, Document)> + use<'_> {
        let prefix = prefix.to_owned();
        let mut cursor = Cursor::at(self.state.documents(), start);
        std::iter::from_fn(move || {
            loop {
                let (key, document) = cursor.next()?;
                let Some(slash) = key.strip_prefix(prefix.as_str())?.find('/') else {
                    return Some((key, document));
                };
                // `0` is the character after `/`, so this is the first key that is not below this
                // child.
                cursor.seek(Bound::Included(&format!("{}0", &key[..prefix.len() + slash])));
            }
        })
    }

    /// One short step of a search among the documents with a prefix, from the key `from` on. Returns
    /// those whose values match, and the key at which the search continues, unless it is complete.
    ///
    /// `matches` is first tried on many values at once, so it must also hold for any bytes that
    /// contain a matching value. Values that are [on disk](crate::Tuning::on_disk) count as empty.
    pub fn search(
        &self,
        prefix: &str,
        from: &str,
        matches: &dyn Fn(&[u8]) -> bool,
    ) -> (Vec<KeyedDocument>, Option<Arc<str>>) {
        self.state.documents().search(prefix, from, matches)
    }

    /// The keys that start with a prefix, each with the bytes that its value has in memory before
    /// compression.
    pub fn sizes(&self, prefix: &str) -> Vec<(Arc<str>, usize)> {
        self.state.documents().sizes(prefix)
    }

    /// Approximate memory that all documents take on this node, in bytes.
    pub fn memory(&self) -> u64 {
        self.state.documents().memory() as u64
    }

    /// The number of documents whose keys start with a prefix.
    pub fn count(&self, prefix: &str) -> u64 {
        self.state.documents().count(prefix)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::raft::Command;
    use crate::transaction::Transaction;

    fn transact(state: &mut State, id: u128, transaction: Transaction) {
        let index = state.applied() + 1;
        state.apply(index, &Command::Transact { id, since: index - 1, transaction });
    }

    #[test]
    fn children_go_on_behind_the_one_that_is_named() {
        let mut state = State::default();
        let seed = ["p/a", "p/a/x", "p/a/y", "p/b", "p/c/x", "p/d", "q"];
        transact(
            &mut state,
            1,
            seed.iter().fold(Transaction::new(), |all, key| all.put(*key, "1")),
        );
        let view = View { state: &state };
        let after = |name: &str| {
            view.children_after("p/", name).map(|(key, _)| key.to_string()).collect::<Vec<_>>()
        };
        assert_eq!(
            after(""),
            view.children("p/").map(|(key, _)| key.to_string()).collect::<Vec<_>>()
        );
        for (name, expected) in [
            ("", &["p/a", "p/b", "p/d"][..]),
            ("a", &["p/b", "p/d"]),
            ("aa", &["p/b", "p/d"]),
            ("b", &["p/d"]),
            ("d", &[]),
            ("z", &[]),
        ] {
            assert_eq!(after(name), expected, "{name}");
        }
        let all = |start: &str| {
            view.scan_after("p/", start).map(|(key, _)| key.to_string()).collect::<Vec<_>>()
        };
        for (start, expected) in [("", &seed[..6]), ("p/a/x", &seed[2..6]), ("p/d", &[])] {
            assert_eq!(all(start), expected, "{start}");
        }
    }

    #[test]
    fn prefixes_are_removed_whole_and_children_found_without_their_own() {
        let mut state = State::default();
        let keys = ["r/1", "r/1/s/a", "r/1/s/b", "r/10", "r/2", "r/2/s/a", "s"];
        let seed = keys.iter().fold(Transaction::new(), |seed, key| seed.put(*key, "x"));
        transact(&mut state, 1, seed);
        let children = |state: &State| -> Vec<String> {
            View { state }.children("r/").map(|(key, _)| key.to_string()).collect()
        };
        assert_eq!(children(&state), ["r/1", "r/10", "r/2"]);
        transact(&mut state, 2, Transaction::new().delete("r/1").delete_prefix("r/1/"));
        assert_eq!(children(&state), ["r/10", "r/2"]);
        let view = View { state: &state };
        assert_eq!(view.count("r/"), 3);
        assert_eq!(
            view.scan("r/2").map(|(key, _)| key.to_string()).collect::<Vec<_>>(),
            ["r/2", "r/2/s/a"]
        );
    }
}
