//! The behavior versions of the APIs that state none.

use std::sync::Arc;

use parking_lot::Mutex;

use super::{Catalog, Error, keys};
use turnpike_model::id::{ApiId, DeploymentId};
use turnpike_model::rest::behavior::{BehaviorVersion, Origins};

/// This node's copy of the origins. Every stage reads them, and they may list thousands of APIs.
#[derive(Default)]
pub(super) struct Known {
    /// The stored document, with its revision.
    decoded: Mutex<Option<(u64, Arc<Origins>)>>,
    assumed: Mutex<Arc<Origins>>,
}

impl Catalog {
    /// The stored origins, or else those that this node assumes. It can't be called within
    /// [`Catalog::read`].
    pub fn origins(&self) -> Arc<Origins> {
        let assumed = || Arc::clone(&self.origins.assumed.lock());
        let Some(stored) = self.read(|documents| documents.pick(&keys::origins())) else {
            return assumed();
        };
        let mut decoded = self.origins.decoded.lock();
        if decoded.as_ref().is_none_or(|(revision, _)| *revision != stored.revision()) {
            let origins = stored.read().map(Arc::new).unwrap_or_else(|error| {
                tracing::error!(%error, "failed to read the behavior versions of older APIs");
                assumed()
            });
            *decoded = Some((stored.revision(), origins));
        }
        decoded.as_ref().map_or_else(assumed, |(_, origins)| Arc::clone(origins))
    }

    /// The behavior version of a deployment. One that does not exist has the API's origin.
    pub fn behavior_of(&self, api: &ApiId, id: &DeploymentId) -> Result<BehaviorVersion, Error> {
        let origin = self.origins().of(api);
        let (rest, http) = self.read(|documents| {
            (documents.pick(&keys::snapshot(api, id)), documents.pick(&keys::api_snapshot(api, id)))
        });
        Ok(match (rest, http) {
            (Some(snapshot), _) => snapshot.read()?.api.behavior_or(origin),
            (None, Some(snapshot)) => snapshot.read()?.api.behavior_or(origin),
            (None, None) => origin,
        })
    }

    /// Sets the origins that apply until some are stored. A node without a majority can't store
    /// them, and must still serve its APIs as before.
    pub fn assume_origins(&self, origins: Origins) {
        *self.origins.assumed.lock() = Arc::new(origins);
    }
}
