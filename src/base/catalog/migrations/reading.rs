//! Finds the conversions of the documents that a node reads.

use std::sync::Arc;

use parking_lot::Mutex;

use super::{Conversion, Evidence, Migration, Origins, Progress, is_convertible};
use crate::{Catalog, Document, Documents, keys};

/// This node's copy of the origins, which may list thousands of APIs.
#[derive(Default)]
pub(crate) struct KnownOrigins {
    /// The stored document, with its revision.
    decoded: Mutex<Option<(u64, Arc<Origins>)>>,
    /// This node's own conclusion. A node without a majority cannot store it, and must still serve.
    pub(super) assumed: Mutex<Option<Arc<Origins>>>,
}

impl KnownOrigins {
    /// A copy for a fork, which has its own revisions.
    pub(crate) fn forked(&self) -> Self {
        Self { decoded: Mutex::default(), assumed: Mutex::new(self.assumed.lock().clone()) }
    }
}

impl Catalog {
    /// Determines which releases created the APIs. A node calls this before it reads any API.
    pub fn prepare_migration(&self) {
        if !self.read(|documents| documents.migration().progress.is_finished()) {
            *self.origins.assumed.lock() =
                Evidence::of_cluster(&self.cluster).origins().map(Arc::new);
        }
    }
}

impl Documents<'_> {
    /// The conversion that a stored document needs, if any.
    pub(crate) fn conversion(&self, key: &str, stored: &[u8]) -> Option<Conversion> {
        if !is_convertible(key, stored) {
            return None;
        }
        self.migration().conversion(key, stored, |key| Some(self.view.get(key)?.value))
    }

    pub(super) fn migration(&self) -> &Migration {
        self.migration.get_or_init(|| {
            let stored = self.view.get(keys::migration_progress::<Progress>().as_str());
            let progress =
                stored.and_then(|it| Progress::decode(&it.value).ok()).unwrap_or_default();
            let origins = if progress.is_finished() { None } else { self.origins() };
            Migration { progress, origins: origins.unwrap_or_default() }
        })
    }

    fn origins(&self) -> Option<Arc<Origins>> {
        let Some(stored) = self.view.get(keys::origins::<Origins>().as_str()) else {
            return self.origins.assumed.lock().clone();
        };
        let mut decoded = self.origins.decoded.lock();
        if decoded.as_ref().is_none_or(|(revision, _)| *revision != stored.revision) {
            *decoded =
                Origins::decode(&stored.value).ok().map(|it| (stored.revision, Arc::new(it)));
        }
        decoded.as_ref().map(|(_, origins)| Arc::clone(origins))
    }
}
