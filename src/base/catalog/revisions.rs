//! Queries that use only the revisions of documents, and decode nothing.

use std::cmp::Reverse;
use std::sync::Arc;

use super::Documents;
use super::keys::Prefix;

/// Identifies the state of a set of documents. It changes if one is written, added or removed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Stamp {
    count: u64,
    latest: u64,
}

impl Stamp {
    /// The stamp of a single document with this revision.
    pub fn of(revision: u64) -> Self {
        Self { count: 1, latest: revision }
    }

    /// The stamp of both sets together.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self { count: self.count + other.count, latest: self.latest.max(other.latest) }
    }
}

impl Documents<'_> {
    /// The stamp of the documents under a prefix, at any depth.
    pub fn stamp<T>(&self, prefix: &Prefix<T>) -> Stamp {
        let all = self.view.scan(prefix.as_str());
        all.map(|(_, document)| Stamp::of(document.revision)).fold(Stamp::default(), Stamp::and)
    }

    /// The keys under a prefix, at any depth, with the most recently written first.
    pub fn newest_keys<T>(&self, prefix: &Prefix<T>) -> Vec<Arc<str>> {
        let all = self.view.scan(prefix.as_str());
        let mut all: Vec<_> = all.map(|(key, it)| (Reverse(it.revision), key)).collect();
        all.sort_unstable();
        all.into_iter().map(|(_, key)| key).collect()
    }
}
