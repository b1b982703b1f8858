//! The cluster's configuration as typed documents over the replicated store: read, edit, watch.
//!
//! The control plane and the data plane communicate only through the catalog. The control plane
//! reads, decides, and commits an [`Edit`]; the data plane watches and compiles. Reads are local;
//! [`Catalog::fresh`] makes the following ones linearizable.

mod api_keys;
mod backend_secrets;
mod backup_secrets;
mod blobs;
mod budget;
mod change_listener;
mod client_identities;
mod cluster_keys;
mod document;
mod early_writes;
mod edit;
mod features;
mod guarded;
mod keyring;
pub mod keys;
mod measure;
pub mod migrations;
mod outdated;
mod revisions;
mod sealed;
mod staging;
#[cfg(feature = "test-util")]
mod test_catalog;
mod transfer;
pub mod usage;
mod witness;

use std::cell::OnceCell;
use std::collections::HashSet;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use memchr::memmem::Finder;
use turnpike_cluster::{Cluster, Fork, NoSpace, Settled, TransactError, Transaction, View, Watch};

pub use api_keys::JoinError;
pub use backup_secrets::BackupSecrets;
pub use budget::{Charge, beyond_budget, stage_memory};
pub use change_listener::ChangeListener;
pub use client_identities::{CertificateUse, ClientIdentity, EncodedIdentity};
pub use cluster_keys::{ClusterKeys, InheritedKeys};
pub use document::{Document, EarlyWrites, EncodedDocument, Stored};
pub use edit::{Edit, Guard};
pub use features::{Feature, MissingFeature};
pub use guarded::{Backend, Guarded, GuardedChange};
pub use keyring::{OperatorKeyError, OperatorKeys, Protection};
pub use keys::{Key, Prefix};
pub use measure::{AskPause, AskReport, MeasuredUsage};
pub use outdated::{OutdatedSecret, SecretWalk};
pub use revisions::Stamp;
pub use sealed::{DataKeyId, Sealed};
#[cfg(feature = "test-util")]
pub use test_catalog::{Proposal, TestCatalog};
pub use transfer::ExportedPage;
pub use witness::{Witness, witnessed};

use keyring::Keyring;
use migrations::{KnownOrigins, Migration};
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::SealedValue;

/// A handle of the catalog. Cheap to clone.
#[derive(Clone)]
pub struct Catalog {
    cluster: Cluster,
    keyring: Arc<Keyring>,
    origins: Arc<KnownOrigins>,
    budget: Arc<budget::Budget>,
    /// Decides about guarded values that edits change; without one every change is made.
    guard: Option<Guard>,
    caught_up: Weak<AtomicBool>,
    /// The private documents that replace the cluster's.
    fork: Option<Arc<Fork>>,
    staging: Option<Arc<staging::Staging>>,
}

/// Why the catalog could not be read or changed.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A document that the edit depends on has changed meanwhile: read again and decide again.
    #[error("{key} was modified concurrently")]
    Conflict {
        /// The document's key.
        key: String,
    },
    /// Nothing was changed; a retry may succeed.
    #[error("the cluster is currently unable to commit changes")]
    Unavailable(#[source] Arc<dyn std::error::Error + Send + Sync>),
    /// A backup is being restored. Nothing was changed.
    #[error("a backup is being restored")]
    Restoring(#[source] Arc<dyn std::error::Error + Send + Sync>),
    /// A node's disk is full or nearly full. Nothing was changed.
    #[error(transparent)]
    NoSpace(NoSpace),
    /// The edit would add to a catalog that has used up its budget. Nothing was changed.
    #[error(
        "the catalog takes {} MiB of memory and has reached its budget of {} MiB; delete unused \
         resources, or give all nodes more memory or a higher --catalog-mib", used >> 20, budget >> 20)]
    Full {
        /// The catalog's memory, in bytes.
        used: u64,
        /// The budget, in bytes.
        budget: u64,
    },
    /// The edit may or may not have been made.
    #[error("the change may or may not have been applied")]
    Unknown(#[source] Arc<dyn std::error::Error + Send + Sync>),
    /// The edit is larger than one transaction may be.
    #[error("the change is too large")]
    TooLarge(#[source] Arc<dyn std::error::Error + Send + Sync>),
    /// The edit changes a guarded value, and the guard says why it may not. Nothing was changed.
    #[error("{0}")]
    Denied(String),
    /// The edit sets a guarded value that is invalid for every caller. Nothing was changed.
    #[error("{0}")]
    Invalid(String),
    /// A document can't be decoded: a bug, or a damaged disk.
    #[error("the document {key} can't be read")]
    Corrupt {
        /// The document's key.
        key: String,
        /// The decoding error.
        #[source]
        source: Arc<dyn std::error::Error + Send + Sync>,
    },
}

impl Error {
    /// Converts the error of a transaction that was not committed.
    fn of(error: TransactError) -> Self {
        match error {
            TransactError::Conflict { key, .. } => Self::Conflict { key },
            TransactError::NoSpace(why) => Self::NoSpace(why),
            error @ (TransactError::TooLarge { .. } | TransactError::NoPrefix) => {
                Self::TooLarge(Arc::new(error))
            }
            error @ TransactError::Restoring => Self::Restoring(Arc::new(error)),
            error @ TransactError::Unknown { .. } => Self::Unknown(Arc::new(error)),
            error @ (TransactError::Unavailable { .. } | TransactError::Stopped) => {
                Self::Unavailable(Arc::new(error))
            }
        }
    }
}

/// A consistent view of the documents, as of one commit.
pub struct Documents<'a> {
    view: &'a View<'a>,
    origins: &'a KnownOrigins,
    migration: OnceCell<Migration>,
}

impl Catalog {
    /// Opens the catalog of a cluster.
    pub fn new(cluster: Cluster) -> Self {
        Self {
            cluster,
            keyring: Arc::default(),
            origins: Arc::default(),
            budget: Arc::default(),
            guard: None,
            caught_up: Weak::new(),
            fork: None,
            staging: None,
        }
    }

    /// A catalog with a private copy of the documents. Its commits and blobs never reach the cluster.
    pub fn fork(&self) -> Self {
        let fork = Some(Arc::new(self.cluster.fork()));
        Self { fork, origins: Arc::new(self.origins.forked()), ..self.clone() }
    }

    /// Whether this catalog is a [fork](Self::fork).
    pub fn is_fork(&self) -> bool {
        self.fork.is_some()
    }

    /// Whether this catalog is [staged](Self::staged).
    pub fn is_staged(&self) -> bool {
        self.staging.is_some()
    }

    /// The same catalog, whose edits change guarded values only if `guard` agrees.
    pub fn guarded_by(&self, guard: Guard) -> Self {
        Self { guard: Some(guard), ..self.clone() }
    }

    /// Asks the guard about a value for the document at `key`, before work that precedes the edit.
    pub fn check_guarded(&self, key: &str, value: Guarded) -> Result<(), Error> {
        self.guard.as_ref().map_or(Ok(()), |guard| guard(key, &GuardedChange::Set(value)).map(drop))
    }

    /// The same catalog for a call that has just waited for [`fresh`](Self::fresh). While the
    /// returned flag exists, the next `fresh` returns at once, which saves the call a round trip.
    pub fn caught_up(&self) -> (Self, Arc<AtomicBool>) {
        let flag = Arc::new(AtomicBool::new(true));
        (Self { caught_up: Arc::downgrade(&flag), ..self.clone() }, flag)
    }

    /// Waits until local reads see everything that was committed, on any node, before this call.
    pub async fn fresh(&self) -> Result<(), Error> {
        // A staged catalog does not follow the cluster.
        if self.staging.is_some()
            || self.caught_up.upgrade().is_some_and(|flag| flag.swap(false, Ordering::Relaxed))
        {
            return Ok(());
        }
        self.cluster.fresh().await.map(|_| ()).map_err(|error| Error::Unavailable(Arc::new(error)))
    }

    /// Reads documents, all as of one commit. `look` runs under a lock that writers wait for, so it
    /// must be quick.
    pub fn read<T>(&self, look: impl FnOnce(&Documents<'_>) -> T) -> T {
        self.cluster
            .read_from(self.fork.as_deref(), |view| look(&Documents::new(view, &self.origins)))
    }

    /// Reads one document, and decodes it outside the lock.
    pub fn get<T: Document>(&self, key: &Key<T>) -> Result<Option<Stored<T>>, Error> {
        self.read(|documents| documents.pick(key)).map(|found| found.stored()).transpose()
    }

    /// Takes all documents directly under a prefix, without decoding them.
    pub fn pick_all<T: Document>(&self, prefix: &Prefix<T>) -> Vec<EncodedDocument<T>> {
        self.read(|documents| documents.piece(prefix, None, usize::MAX))
    }

    /// Reads all documents directly under a prefix, and decodes them outside the lock.
    pub fn values<T: Document>(&self, prefix: &Prefix<T>) -> Result<Vec<T>, Error> {
        self.pick_all(prefix).iter().map(EncodedDocument::read).collect()
    }

    /// Commits an edit, with what its [`Witness`] adds; returns the index of the commit.
    pub async fn commit(&self, edit: Edit) -> Result<u64, Error> {
        let added = edit.check(self.guard.as_ref())?;
        if self.guard.is_some() && self.staging.is_none() && !edit.is_beside_file {
            self.check_owners(&edit)?;
        }
        // The commit that takes the staged ones gets the record.
        let edit = if self.staging.is_some() { edit } else { witness::with_record(edit) };
        let mut transaction = edit.and(added).into_transaction()?;
        let staged = self.staging.as_ref().map(|staging| (staging, transaction.clone()));
        self.add_former_members(&mut transaction)?;
        let index = self.transact(transaction).await?;
        if let Some((staging, transaction)) = staged {
            staging.add(transaction);
        }
        Ok(index)
    }

    /// Rejects an edit of a document that belongs to a service.
    fn check_owners(&self, edit: &Edit) -> Result<(), Error> {
        let owner = self.read(|all| edit.keys().find_map(|key| all.pick(&keys::file_owner(key))));
        owner.map_or(Ok(()), |found| Err(Error::Invalid(found.read()?.refusal())))
    }

    /// Commits a transaction whose documents have the bytes to store.
    async fn transact(&self, transaction: Transaction) -> Result<u64, Error> {
        self.check_secrets(&transaction)?;
        self.check_budget(&transaction)?;
        if let Some(fork) = &self.fork {
            return fork.transact(&transaction).map_err(Error::of);
        }
        let committed = self.cluster.transact(transaction).await.map_err(Error::of)?;
        witness::committed();
        Ok(committed.index)
    }

    /// The time to add to a timeout that covers a commit or a fresh read, for slow links and disks.
    pub fn allowance(&self) -> Duration {
        self.cluster.allowance()
    }

    /// Waits until every live node has processed all changes up to `index`.
    pub async fn settled(&self, index: u64, within: Duration) -> Settled {
        if self.is_fork() {
            return Settled { lagging: Vec::new(), absent: Vec::new() };
        }
        self.cluster.settled(index, within).await
    }

    /// The cluster that replicates the catalog.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Watches the changes after `index`.
    pub fn watch(&self, after: u64) -> Watch {
        self.cluster.watch(after)
    }

    /// Reports that this node has processed all changes up to `index`.
    pub fn processed(&self, index: u64) {
        self.cluster.processed(index);
    }

    /// Encrypts a secret so that only nodes of this cluster can decrypt it. Like the other
    /// functions that encrypt and decrypt, it reads the catalog, and can't be called within
    /// [`Catalog::read`]. [`Catalog::commit`] fails if this node lacks the key that secrets are to
    /// be encrypted with.
    pub fn seal(&self, secret: &[u8]) -> Sealed {
        Sealed::encrypt(&self.sealing_key(), secret)
    }

    /// Decrypts what [`Catalog::seal`] encrypted; returns nothing if it is damaged, from another
    /// cluster, or needs a key of the operator's that this node does not have.
    pub fn unseal(&self, sealed: &Sealed) -> Option<Vec<u8>> {
        self.open(sealed.key(), |key| sealed.decrypt(key))
    }

    /// Encrypts the value of an API key.
    pub fn seal_value(&self, value: &str) -> SealedValue {
        let key = self.sealing_key();
        SealedValue { bytes: sealed::encrypt(&key.bytes, value.as_bytes()), data_key: key.id }
    }

    /// Decrypts the value of an API key, as [`Catalog::unseal`] decrypts a secret.
    pub fn unseal_value(&self, sealed: &SealedValue) -> Option<String> {
        let decrypt = |key: &[u8; 32]| sealed::decrypt(key, &sealed.bytes);
        String::from_utf8(self.open(sealed.data_key.as_deref(), decrypt)?).ok()
    }

    /// Encrypts what callers keep for the cluster and bring back: every node can read it, and nobody
    /// else.
    pub fn seal_token(&self, content: &[u8]) -> Vec<u8> {
        sealed::encrypt(&self.cluster.derive_key("catalog/token/1"), content)
    }

    /// Decrypts what [`Catalog::seal_token`] encrypted; returns nothing for everything else. A
    /// token is valid for as long as this node has the cluster secret that it was made with.
    pub fn open_token(&self, token: &[u8]) -> Option<Vec<u8>> {
        let keys = self.cluster.derive_keys("catalog/token/1");
        keys.iter().find_map(|key| sealed::decrypt(key, token))
    }

    /// Whether this cluster knows its API keys by the values that callers send, which it doesn't if
    /// they were restored from the backup of a cluster with another secret. Only the first key is
    /// tried; one that can't be decrypted is not known.
    pub fn opens_api_keys(&self) -> Result<bool, Error> {
        let first = self.read(|documents| documents.piece(&keys::api_keys(), None, 1));
        let Some(first) = first.first() else { return Ok(true) };
        let Some(value) = self.unseal_value(&first.read()?.value) else { return Ok(false) };
        let claim = keys::api_key_by_value(&self.fingerprint(value.as_bytes()));
        Ok(self.read(|documents| documents.exists(&claim)))
    }

    /// A keyed hash by which a secret can be looked up: the same for the same secret, in this
    /// cluster only. It can't be called within [`Catalog::read`].
    pub fn fingerprint(&self, secret: &[u8]) -> String {
        sealed::fingerprint(&self.fingerprint_key(), secret)
    }
}

impl<'a> Documents<'a> {
    fn new(view: &'a View<'a>, origins: &'a KnownOrigins) -> Self {
        Self { view, origins, migration: OnceCell::new() }
    }

    /// A stored document, with the conversion that decoding it needs.
    fn encoded<T: Document>(
        &self,
        key: &str,
        stored: turnpike_cluster::Document,
    ) -> EncodedDocument<T> {
        let conversion = self.conversion(key, &stored.value);
        EncodedDocument::new(key, stored, conversion.map(|it| Box::new(it) as _))
    }

    /// Index of the commit that this view is as of.
    pub fn index(&self) -> u64 {
        self.view.index()
    }

    /// Reads a document, if it exists.
    pub fn get<T: Document>(&self, key: &Key<T>) -> Result<Option<Stored<T>>, Error> {
        self.pick(key).map(|found| found.stored()).transpose()
    }

    /// Takes a document without decoding it, for decoding outside the lock.
    pub fn pick<T: Document>(&self, key: &Key<T>) -> Option<EncodedDocument<T>> {
        self.view.get(key.as_str()).map(|document| self.encoded(key.as_str(), document))
    }

    /// All stages of all REST APIs.
    pub fn stage_keys(&self) -> HashSet<(ApiId, StageName)> {
        let all = keys::rest_apis();
        let apis = self.view.children(all.as_str());
        let apis: Vec<ApiId> =
            apis.filter_map(|(key, _)| key.strip_prefix(all.as_str()).map(ApiId::new)).collect();
        let stages = apis.iter().flat_map(|api| {
            let prefix = keys::stages(api);
            let stages = self.view.children(prefix.as_str());
            stages.filter_map(|(key, _)| keys::parse_stage(&key)).collect::<Vec<_>>()
        });
        stages.collect()
    }

    /// All stages of all APIs of both versions.
    pub fn all_stage_keys(&self) -> HashSet<(ApiId, StageName)> {
        let all = keys::apis();
        let apis = self.view.children(all.as_str());
        let apis = apis
            .filter_map(|(key, _)| key.strip_prefix(all.as_str()).map(ApiId::new))
            .collect::<Vec<_>>();
        let stages = apis.iter().flat_map(|api| {
            let prefix = keys::api_stages(api);
            let stages = self.view.children(prefix.as_str());
            stages.filter_map(|(key, _)| keys::parse_api_stage(&key)).collect::<Vec<_>>()
        });
        self.stage_keys().into_iter().chain(stages).collect()
    }

    /// The IDs of all data keys.
    fn data_keys(&self) -> Vec<String> {
        let all = keys::data_keys();
        let found = self.view.children(all.as_str());
        found.filter_map(|(key, _)| Some(key.strip_prefix(all.as_str())?.to_owned())).collect()
    }

    /// Whether a document exists.
    pub fn exists<T>(&self, key: &Key<T>) -> bool {
        self.view.get(key.as_str()).is_some()
    }

    /// All documents directly under a prefix, in the order of their keys.
    pub fn list<T: Document>(&self, prefix: &Prefix<T>) -> Result<Vec<Stored<T>>, Error> {
        self.view
            .children(prefix.as_str())
            .map(|(key, document)| self.encoded(&key, document).stored())
            .collect()
    }

    /// A page of [`Documents::list`]: at most `limit` documents, starting behind the one named
    /// `after`, not decoded. For lists that are too long to be read under the lock.
    pub fn piece<T: Document>(
        &self,
        prefix: &Prefix<T>,
        after: Option<&str>,
        limit: usize,
    ) -> Vec<EncodedDocument<T>> {
        let children = self.view.children_after(prefix.as_str(), after.unwrap_or_default());
        children.take(limit).map(|(key, document)| self.encoded(&key, document)).collect()
    }

    /// One short step of a search among the documents directly under a prefix, starting with the one
    /// named `from`. Returns those whose stored bytes contain all texts, and the name at which the
    /// search continues. Not for compressed documents.
    pub fn search<T: Document>(
        &self,
        prefix: &Prefix<T>,
        from: &str,
        texts: &[String],
    ) -> (Vec<EncodedDocument<T>>, Option<String>) {
        let (prefix, finders) = (prefix.as_str(), Vec::from_iter(texts.iter().map(Finder::new)));
        let matches = |bytes: &[u8]| finders.iter().all(|finder| finder.find(bytes).is_some());
        let (found, next) = self.view.search(prefix, &format!("{prefix}{from}"), &matches);
        let children = found.into_iter().filter(|(key, _)| !key[prefix.len()..].contains('/'));
        let found = children.map(|(key, document)| self.encoded(&key, document)).collect();
        (found, next.and_then(|key| Some(key.strip_prefix(prefix)?.to_owned())))
    }

    /// Whether at least so many documents are directly under a prefix. None of them is kept in memory.
    pub fn has_at_least<T>(&self, prefix: &Prefix<T>, number: usize) -> bool {
        self.count(prefix) >= number as u64
            && self.view.children_after(prefix.as_str(), "").take(number).count() == number
    }

    /// Number of documents under a prefix, at any depth.
    pub fn count<T>(&self, prefix: &Prefix<T>) -> u64 {
        self.view.count(prefix.as_str())
    }
}
