//! Background work of a node with functions: ends environments of functions that have changed or
//! are idle, and removes packages that are no longer stored.

use std::sync::Arc;
use std::time::Duration;

use turnpike_cluster::WatchError;

use super::Inner;
use turnpike_catalog::keys;

/// Interval between checks for idle environments.
const IDLE_CHECK: Duration = Duration::from_secs(5);
/// Interval between removals of unused packages.
const PACKAGE_CLEANUP: Duration = Duration::from_secs(60);

/// Runs until the node stops.
pub(super) async fn run(inner: Arc<Inner>) {
    let mut idle_check = tokio::time::interval(IDLE_CHECK);
    let mut package_cleanup = tokio::time::interval(PACKAGE_CLEANUP);
    let mut changes = inner.catalog.watch(inner.catalog.read(|documents| documents.index()));
    loop {
        tokio::select! {
            _ = idle_check.tick() => inner.pool.end_idle(),
            _ = package_cleanup.tick() => {
                forget_deleted(&inner);
                remove_unused_packages(&inner).await;
            }
            changed = changes.next() => match changed {
                Ok(changed) => {
                    if changed.keys.iter().any(|key| keys::parse_function(&key.key).is_some()) {
                        end_outdated(&inner);
                    }
                    let supplied = keys::supplied_layers();
                    if changed.keys.iter().any(|key| key.key.starts_with(supplied.as_str())) {
                        inner.trees.retire_supplied();
                    }
                }
                Err(WatchError::Lagged { resume_at }) => {
                    changes = inner.catalog.watch(resume_at);
                    inner.trees.retire_supplied();
                    end_outdated(&inner);
                }
                Err(WatchError::Stopped) => return,
            },
        }
    }
}

/// Ends idle environments whose revision is no longer the one in the catalog.
fn end_outdated(inner: &Inner) {
    let outdated: Vec<_> =
        inner.pool.keys().into_iter().filter(|key| !inner.is_current(key)).collect();
    inner.pool.end(&outdated);
}

/// Drops the reservations of deleted functions.
fn forget_deleted(inner: &Inner) {
    inner.catalog.read(|it| inner.reservations.retain(|name| it.exists(&keys::function(name))));
}

async fn remove_unused_packages(inner: &Arc<Inner>) {
    let inner = Arc::clone(inner);
    let _ = tokio::task::spawn_blocking(move || {
        inner.trees.remove_unused();
        inner.packages.remove_unused(&inner.pool.slots().packages())
    })
    .await;
}
