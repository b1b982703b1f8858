//! Collects the commits of several operations on a fork, so that they become one commit.

use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;

use parking_lot::Mutex;
use turnpike_cluster::{Change, Condition, Transaction, View};

use super::{Catalog, Edit};

/// The commits that a fork has had, and the documents from which it has started.
pub(super) struct Staging {
    start: Catalog,
    commits: Mutex<Vec<Transaction>>,
}

impl Staging {
    pub(super) fn add(&self, transaction: Transaction) {
        self.commits.lock().push(transaction);
    }
}

impl Catalog {
    /// A [fork](Self::fork) that remembers its commits. Its edits may change what belongs to a service.
    pub fn staged(&self) -> Self {
        loop {
            let (start, fork) = (self.fork(), self.fork());
            // A commit may have come between the two copies.
            if start.read(|it| it.index()) == fork.read(|it| it.index()) {
                let staging = Staging { start, commits: Mutex::default() };
                return Self { staging: Some(Arc::new(staging)), ..fork };
            }
        }
    }

    /// Takes all commits of a staged catalog as one edit, unless there was none. The edit fails if a
    /// document on which any of them has relied has changed since the fork.
    pub fn take_staged(&self) -> Option<Edit> {
        let staging = self.staging.as_ref()?;
        let (mut all, mut conditions) = (Transaction::default(), BTreeMap::new());
        for commit in std::mem::take(&mut *staging.commits.lock()) {
            for condition in commit.conditions {
                let condition = staging.start.read(|it| at_start(condition, it.view));
                conditions.insert(format!("{condition:?}"), condition);
            }
            all.changes.extend(commit.changes);
        }
        all.conditions = conditions.into_values().collect();
        // Only the last write of a document counts.
        let mut written = HashSet::new();
        all.changes.reverse();
        all.changes.retain(|it| {
            matches!(it, Change::DeletePrefix { .. }) || written.insert(it.key().to_owned())
        });
        all.changes.reverse();
        (!all.changes.is_empty()).then(|| Edit::from_transaction(all))
    }
}

/// Turns a condition that has held in a fork into one about the documents from which the fork started.
/// Whatever else it has depended on is in the same edit.
fn at_start(condition: Condition, start: &View<'_>) -> Condition {
    match condition {
        Condition::Unchanged { prefix, .. } => {
            Condition::Unchanged { at: start.index(), count: start.count(&prefix), prefix }
        }
        Condition::Exists(key) if start.get(&key).is_some() => Condition::Exists(key),
        Condition::Exists(key) | Condition::Absent(key) | Condition::Revision(key, _) => {
            match start.get(&key) {
                Some(found) => Condition::Revision(key, found.revision),
                None => Condition::Absent(key),
            }
        }
    }
}
