//! The caches of a stage's authorizers. They outlive a compilation of the stage, until the
//! deployment, the authorizer or its function changes, or an operator flushes them.

use std::sync::Arc;

use super::authorizer::{CompiledAuthorizer, PermissionCache};
use crate::stage::coalescing_cache::MAX_SWEPT;
use turnpike_model::id::DeploymentId;
use turnpike_model::rest::Authorizer;

/// Maximum size of an authorizer's cache on a node, in bytes. A larger one would keep expired tokens.
const MAX_CACHE_SIZE: u64 = MAX_SWEPT;

/// The caches of all authorizers of a stage.
#[derive(Default)]
pub(super) struct PermissionCaches {
    known: Vec<Known>,
    flushes: u64,
}

struct Known {
    deployment: DeploymentId,
    authorizer: Authorizer,
    /// The function's name. It can change while the authorizer does not, because stage variables
    /// may be in it.
    function: Option<String>,
    permissions: Arc<PermissionCache>,
}

impl PermissionCaches {
    /// The cache for the answers of an authorizer.
    pub(super) fn of(
        &mut self,
        deployment: &DeploymentId,
        authorizer: &CompiledAuthorizer,
    ) -> Arc<PermissionCache> {
        let function = authorizer.function.as_ref().ok().map(|function| function.name.clone());
        let is_same = |known: &&Known| {
            known.deployment == *deployment
                && known.authorizer == authorizer.model
                && known.function == function
        };
        if let Some(known) = self.known.iter().find(is_same) {
            return Arc::clone(&known.permissions);
        }
        let permissions = Arc::new(PermissionCache::new(MAX_CACHE_SIZE, self.flushes));
        self.known.push(Known {
            deployment: deployment.clone(),
            authorizer: authorizer.model.clone(),
            function,
            permissions: Arc::clone(&permissions),
        });
        permissions
    }

    /// Drops the caches that no compiled authorizer uses any more.
    pub(super) fn drop_unused(&mut self) {
        self.known.retain(|known| Arc::strong_count(&known.permissions) > 1);
    }

    /// Flushes all caches, unless this flush was applied before.
    pub(super) fn flush(&mut self, flushes: u64) {
        self.flushes = flushes;
        self.known.iter().for_each(|known| known.permissions.flush(flushes));
    }
}
