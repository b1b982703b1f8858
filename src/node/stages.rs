//! The start of what compiles and serves stages.

use std::sync::Arc;
use std::time::Duration;

use actix::Arbiter;
use tokio::sync::watch;

use turnpike_catalog::{Catalog, ChangeListener};
use turnpike_http::client::Upstream;
use turnpike_rollouts::Counted;
use turnpike_traffic::stage::{Directory, StageSupervisor};

/// Timeout for compiling all stages when a node starts.
const COMPILE_TIMEOUT: Duration = Duration::from_secs(15);

/// Starts the supervisor of the stages and waits until it has published all that was committed
/// until now.
pub(super) async fn wait_until_served(
    catalog: &Catalog,
    directory: &Directory,
    tls: &Upstream,
    threads: &[Arbiter],
    change_listeners: Vec<Box<dyn ChangeListener>>,
) {
    let Some((first, others)) = threads.split_first() else { return };
    let (supervisor, mut reached): (StageSupervisor, watch::Receiver<u64>) = StageSupervisor::new(
        catalog.clone(),
        directory.clone(),
        tls.clone(),
        first.handle(),
        others.iter().map(Arbiter::handle),
        change_listeners,
    );
    let index = catalog.read(|documents| documents.index());
    first.spawn(supervisor.run());
    if tokio::time::timeout(COMPILE_TIMEOUT, reached.wait_for(|known| *known >= index))
        .await
        .is_err()
    {
        tracing::warn!(
            "stages are still compiling after {COMPILE_TIMEOUT:?}; serving the stages that are \
             ready"
        );
    }
}

/// Tells rollouts what this node has counted of a stage.
pub(super) fn count(directory: &Directory) -> turnpike_rollouts::Count {
    let directory = directory.clone();
    Arc::new(move |api, stage| {
        let measured = directory.measured(api, stage)?;
        Some(Counted {
            measurement: measured.measurement,
            milliseconds: u64::try_from(measured.age.as_millis()).unwrap_or(u64::MAX),
            base: measured.base,
            canary: measured.canary,
        })
    })
}
