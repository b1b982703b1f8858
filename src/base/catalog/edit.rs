//! An edit: changes of documents that are committed together or not at all, with the conditions
//! that they depend on.

use std::sync::Arc;

use turnpike_cluster::{Condition, Transaction};

use super::{Document, Documents, Error, GuardedChange, Key, Prefix, Stored};

/// Decides about the change of a guarded value in the document with a key. Returns further changes
/// to commit with it, or the reason why it is rejected.
pub type Guard = Arc<dyn Fn(&str, &GuardedChange) -> Result<Edit, Error> + Send + Sync>;

/// Combines any number of edits into one.
impl FromIterator<Edit> for Edit {
    fn from_iter<I: IntoIterator<Item = Self>>(edits: I) -> Self {
        edits.into_iter().fold(Self::new(), Self::and)
    }
}

/// An edit under construction. Errors while building it are returned by the commit.
#[derive(Default)]
pub struct Edit {
    transaction: Transaction,
    /// The changes that need a permission of their own, each with the key of its document.
    pub(super) guarded: Vec<(String, GuardedChange)>,
    /// Whether it may change documents that belong to a service.
    pub(super) is_beside_file: bool,
    failure: Option<Error>,
}

impl Edit {
    /// An empty edit.
    pub fn new() -> Self {
        Self::default()
    }

    /// An edit that begins with a transaction of the cluster itself.
    pub(super) fn from_transaction(transaction: Transaction) -> Self {
        Self { transaction, ..Self::default() }
    }

    /// Writes a document, on condition that it does not exist.
    pub fn create<T: Document>(self, key: &Key<T>, value: &T) -> Self {
        self.when(Condition::Absent(key.as_str().to_owned())).put(key, value)
    }

    /// Writes a document, on condition that it is still the revision `found`.
    pub fn update<T: Document>(self, key: &Key<T>, found: &Stored<T>, value: &T) -> Self {
        let changes = GuardedChange::between(found.value.guarded(), value.guarded());
        self.when(Condition::Revision(key.as_str().to_owned(), found.revision))
            .write(key, value, changes)
    }

    /// Updates the document that was `found`, or creates one if none was found.
    pub fn upsert<T: Document>(self, key: &Key<T>, found: Option<&Stored<T>>, value: &T) -> Self {
        match found {
            Some(found) => self.update(key, found, value),
            None => self.create(key, value),
        }
    }

    /// Removes a document, on condition that it is still the revision `found`.
    pub fn delete<T>(self, key: &Key<T>, found: &Stored<T>) -> Self {
        self.when(Condition::Revision(key.as_str().to_owned(), found.revision)).discard(key)
    }

    /// Writes a document unconditionally.
    pub fn put<T: Document>(self, key: &Key<T>, value: &T) -> Self {
        self.write(key, value, GuardedChange::between(Vec::new(), value.guarded()))
    }

    /// Copies a document without decoding it, if it exists. The guard does not see the copy.
    pub fn copy<T: Document>(
        mut self,
        documents: &Documents<'_>,
        from: &Key<T>,
        to: &Key<T>,
    ) -> Self {
        if let Some(found) = documents.pick(from) {
            self.transaction = self.transaction.put(to.as_str(), found.bytes().to_vec());
        }
        self
    }

    /// Writes or removes a document without decoding it. The guard does not see the change.
    pub(super) fn set_encoded(mut self, key: &str, bytes: Option<Vec<u8>>) -> Self {
        self.transaction = match bytes {
            Some(bytes) => self.transaction.put(key, bytes),
            None => self.transaction.delete(key),
        };
        self
    }

    fn write<T: Document>(mut self, key: &Key<T>, value: &T, changes: Vec<GuardedChange>) -> Self {
        self.guarded.extend(changes.into_iter().map(|change| (key.as_str().to_owned(), change)));
        match value.encode() {
            Ok(bytes) => self.transaction = self.transaction.put(key.as_str(), bytes),
            Err(error) => {
                self.failure =
                    Some(Error::Corrupt { key: key.as_str().to_owned(), source: Arc::new(error) });
            }
        }
        self
    }

    /// Removes a document unconditionally, if it exists.
    pub fn discard<T>(mut self, key: &Key<T>) -> Self {
        self.transaction = self.transaction.delete(key.as_str());
        self
    }

    /// Removes everything below a document, at any depth.
    pub fn discard_below<T>(mut self, key: &Key<T>) -> Self {
        self.transaction = self.transaction.delete_prefix(format!("{}/", key.as_str()));
        self
    }

    /// Removes everything under a prefix, at any depth.
    pub fn discard_all<T>(mut self, prefix: &Prefix<T>) -> Self {
        self.transaction = self.transaction.delete_prefix(prefix.as_str().to_owned());
        self
    }

    /// Adds the condition that a document exists.
    pub fn require<T>(self, key: &Key<T>) -> Self {
        self.when(Condition::Exists(key.as_str().to_owned()))
    }

    /// Adds the condition that a document is still the revision `found`.
    pub fn rely_on<T>(self, key: &Key<T>, found: &Stored<T>) -> Self {
        self.when(Condition::Revision(key.as_str().to_owned(), found.revision))
    }

    /// Adds the condition that nothing under a prefix has been written or removed since `documents`
    /// was read.
    pub fn unchanged<T>(self, documents: &Documents<'_>, prefix: &Prefix<T>) -> Self {
        let (at, count) = (documents.index(), documents.count(prefix));
        self.when(Condition::Unchanged { prefix: prefix.as_str().to_owned(), at, count })
    }

    /// Lets the edit change a document that belongs to a service, in a part that no file sets.
    pub fn beside_file(self) -> Self {
        Self { is_beside_file: true, ..self }
    }

    /// Combines two edits into one.
    pub fn and(mut self, other: Self) -> Self {
        self.transaction.conditions.extend(other.transaction.conditions);
        self.transaction.changes.extend(other.transaction.changes);
        self.guarded.extend(other.guarded);
        self.failure = self.failure.or(other.failure);
        self
    }

    /// The keys and prefixes of what it changes.
    pub fn keys(&self) -> impl Iterator<Item = &str> {
        self.transaction.changes.iter().map(|change| change.key())
    }

    /// Passes all guarded changes to a guard, and returns the changes that the guard adds.
    pub(super) fn check(&self, guard: Option<&Guard>) -> Result<Self, Error> {
        let Some(guard) = guard else { return Ok(Self::new()) };
        self.guarded.iter().map(|(key, change)| guard(key, change)).collect()
    }

    pub(super) fn when(mut self, condition: Condition) -> Self {
        self.transaction = self.transaction.when(condition);
        self
    }

    pub(super) fn into_transaction(self) -> Result<Transaction, Error> {
        match self.failure {
            Some(failure) => Err(failure),
            None => Ok(self.transaction),
        }
    }
}
