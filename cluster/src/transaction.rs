//! Transactions: conditions on documents and changes of documents, applied all or nothing.

use std::io;

use serde::{Deserialize, Serialize};

use crate::{Index, NodeId};

/// Maximum size of a key, in bytes.
pub(crate) const MAX_KEY: usize = 1024;
/// Maximum size of all keys and values of a transaction, in bytes.
pub(crate) const MAX_BYTES: usize = 16 * 1024 * 1024;
/// Maximum number of conditions, and of changes, in a transaction. Large enough for one transaction
/// to create an API with thousands of methods and everything that belongs to them.
pub(crate) const MAX_PARTS: usize = 64 * 1024;
/// Key of the document that exists while a backup is being restored. No other transaction is
/// applied meanwhile.
pub(crate) const RESTORE_MARKER: &str = "cluster/restoring";

/// Conditions, and the changes that are made if all of them hold.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Transaction {
    /// The conditions, checked in this order before anything is changed.
    pub conditions: Vec<Condition>,
    /// The changes, made in this order.
    pub changes: Vec<Change>,
}

/// A condition on one document, or on all documents under a prefix.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Condition {
    /// The document exists.
    Exists(String),
    /// The document does not exist.
    Absent(String),
    /// The document exists, and this commit was the last to write it.
    Revision(String, Index),
    /// No document under the prefix was written or removed since it was read.
    Unchanged {
        /// The prefix.
        prefix: String,
        /// The index as of which it was read.
        at: Index,
        /// How many documents there were under the prefix.
        count: u64,
    },
}

/// A change of one document, or of all documents under a prefix.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Change {
    /// Writes a document, whether or not it exists.
    Put {
        /// Its key.
        key: String,
        /// Its new value.
        #[serde(with = "serde_bytes")]
        value: Vec<u8>,
    },
    /// Removes a document, if it exists.
    Delete {
        /// Its key.
        key: String,
    },
    /// Removes all documents whose keys start with a prefix.
    DeletePrefix {
        /// The prefix. It must not be empty.
        prefix: String,
    },
}

/// The result of a transaction that was applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The index of the commit.
    pub index: Index,
}

/// A transaction failed, or its outcome is unknown.
#[derive(Debug, thiserror::Error)]
pub enum TransactError {
    /// A condition did not hold. Nothing was changed.
    #[error("condition {condition} on {key} did not hold at {index}")]
    Conflict {
        /// Position of the condition in the transaction, counted from 0.
        condition: usize,
        /// The key or prefix that it is about.
        key: String,
        /// The index at which it was checked.
        index: Index,
    },
    /// The transaction exceeds a limit. Nothing was changed.
    #[error("the transaction's {what} exceeds the limit of {limit}")]
    TooLarge {
        /// What exceeds the limit.
        what: &'static str,
        /// The limit, in bytes or as a number of parts.
        limit: usize,
    },
    /// The transaction would remove all documents: its prefix is empty. Nothing was changed.
    #[error("the prefix of the documents to remove must not be empty")]
    NoPrefix,
    /// A backup is being restored, or its restore was interrupted. Nothing was changed.
    #[error(
        "a restore is in progress or was interrupted; other changes are rejected until the \
         restore finishes"
    )]
    Restoring,
    /// There is no space on a disk, this node's or the leader's. Nothing was changed, and nothing
    /// will be.
    #[error(transparent)]
    NoSpace(NoSpace),
    /// No leader could be reached. Nothing was changed, and nothing will be.
    #[error("no majority of the voters confirmed the change within {seconds} s")]
    Unavailable {
        /// How long the node has tried, in seconds.
        seconds: u64,
    },
    /// The transaction may have been applied, or may still be.
    #[error("the transaction may or may not have been committed: no response within {seconds} s")]
    Unknown {
        /// How long the node has tried, in seconds.
        seconds: u64,
    },
    /// This node has stopped, or is stopping.
    #[error("this node has stopped")]
    Stopped,
}

/// A node has too little free disk space to accept writes.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error(
    "node {node} is rejecting writes: only {} MiB are free on the disk of its data directory \
     {directory}, but it needs {} MiB",
    free >> 20, wanted.div_ceil(1 << 20)
)]
pub struct NoSpace {
    /// The node's id.
    pub node: NodeId,
    /// Its data directory.
    pub directory: String,
    /// Free bytes on the disk.
    pub free: u64,
    /// Bytes that have to be free.
    pub wanted: u64,
}

impl From<NoSpace> for io::Error {
    fn from(why: NoSpace) -> Self {
        Self::new(io::ErrorKind::StorageFull, why)
    }
}

impl Transaction {
    /// An empty transaction.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a condition.
    pub fn when(mut self, condition: Condition) -> Self {
        self.conditions.push(condition);
        self
    }

    /// Adds a change that writes a document.
    pub fn put(mut self, key: impl Into<String>, value: impl Into<Vec<u8>>) -> Self {
        self.changes.push(Change::Put { key: key.into(), value: value.into() });
        self
    }

    /// Adds a change that removes a document.
    pub fn delete(mut self, key: impl Into<String>) -> Self {
        self.changes.push(Change::Delete { key: key.into() });
        self
    }

    /// Adds a change that removes all documents whose keys start with a prefix.
    pub fn delete_prefix(mut self, prefix: impl Into<String>) -> Self {
        self.changes.push(Change::DeletePrefix { prefix: prefix.into() });
        self
    }

    /// Checks the limits, before anything is sent.
    pub(crate) fn check(&self) -> Result<(), TransactError> {
        let too_large = |what, limit| Err(TransactError::TooLarge { what, limit });
        if self.conditions.len() > MAX_PARTS || self.changes.len() > MAX_PARTS {
            return too_large("number of parts", MAX_PARTS);
        }
        if self.parts().any(|(key, _)| key.len() > MAX_KEY) {
            return too_large("key", MAX_KEY);
        }
        if self.size() > MAX_BYTES {
            return too_large("size", MAX_BYTES);
        }
        // An empty prefix would remove all documents, which is certainly not intended.
        let everything = |change: &Change| matches!(change, Change::DeletePrefix { prefix } if prefix.is_empty());
        if self.changes.iter().any(everything) {
            return Err(TransactError::NoPrefix);
        }
        Ok(())
    }

    /// Size of all keys and values, in bytes.
    pub(crate) fn size(&self) -> usize {
        self.parts().map(|(key, value)| key.len() + value).sum()
    }

    fn parts(&self) -> impl Iterator<Item = (&str, usize)> {
        let conditions = self.conditions.iter().map(|condition| (condition.key(), 0));
        conditions.chain(self.changes.iter().map(Change::size))
    }
}

impl Condition {
    /// The key or prefix that the condition is about.
    pub fn key(&self) -> &str {
        match self {
            Self::Exists(key)
            | Self::Absent(key)
            | Self::Revision(key, _)
            | Self::Unchanged { prefix: key, .. } => key,
        }
    }
}

impl Change {
    /// The key or prefix of the documents that are changed.
    pub fn key(&self) -> &str {
        self.size().0
    }

    fn size(&self) -> (&str, usize) {
        match self {
            Self::Put { key, value } => (key, value.len()),
            Self::Delete { key } | Self::DeletePrefix { prefix: key } => (key, 0),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limits_are_looked_at_before_anything_is_sent() {
        let long = "k".repeat(MAX_KEY + 1);
        assert!(Transaction::new().put("k", vec![0; 10]).check().is_ok());
        assert!(Transaction::new().put(long.clone(), "v").check().is_err());
        assert!(Transaction::new().when(Condition::Absent(long)).check().is_err());
        assert!(Transaction::new().put("k", vec![0; MAX_BYTES]).check().is_err());
        assert!(matches!(
            Transaction::new().delete_prefix("").check(),
            Err(TransactError::NoPrefix)
        ));
        let many = (0..=MAX_PARTS).fold(Transaction::new(), |many, _| many.delete("k"));
        assert!(many.check().is_err());
    }

    #[test]
    fn a_refusal_says_where_and_how_much() {
        let (directory, free, wanted) = ("/data".to_owned(), (12 << 20) + 5, (64 << 20) + 5);
        let told = NoSpace { node: 2, directory, free, wanted }.to_string();
        let expected = "node 2 is rejecting writes: only 12 MiB are free on the disk of its data \
                        directory /data, but it needs 65 MiB";
        assert_eq!(told, expected);
    }
}
