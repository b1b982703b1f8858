//! Runs the leader's job that stores the catalog's [migrations](turnpike_catalog::migrations).

use std::time::Duration;

use turnpike_catalog::Catalog;
use turnpike_observe::{job_failed, tasks};

/// Interval between the job's turns. The job never ends, because a restore can bring old documents.
const INTERVAL: Duration = Duration::from_secs(2);

/// Prepares the conversions before any stage is compiled, and starts the job.
pub(super) async fn start(catalog: &Catalog, has_majority: bool) {
    catalog.prepare_migration();
    // A new cluster has nothing to convert, and its first documents need no members for other releases.
    if catalog.cluster().has_bootstrapped() {
        store(catalog).await;
    } else if has_majority && let Err(error) = catalog.store_origins().await {
        job_failed!("migrations", %error, "failed to store which releases created the APIs; retrying");
    }
    let catalog = catalog.clone();
    tasks::spawn_local(async move {
        loop {
            catalog.cluster().leader_tick(INTERVAL).await;
            store(&catalog).await;
        }
    });
}

async fn store(catalog: &Catalog) {
    if let Err(error) = catalog.store_migration().await {
        job_failed!("migrations", %error, "failed to store converted documents; retrying");
    }
}
