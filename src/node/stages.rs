//! The start of what compiles and serves stages.

use std::sync::Arc;
use std::time::Duration;

use actix::Arbiter;
use tokio::sync::watch;

use turnpike_catalog::{Catalog, ChangeListener};
use turnpike_http::client::Upstream;
use turnpike_model::id::{ApiId, StageName};
use turnpike_model::rest::Verb;
use turnpike_rollouts::{Counted, Report, Traffic};
use turnpike_traffic::stage::{Directory, StageParts, StageSupervisor};

/// Timeout for compiling all stages when a node starts.
const COMPILE_TIMEOUT: Duration = Duration::from_secs(15);

/// Starts the supervisor of the stages and waits until it has published all that was committed
/// until now.
pub(super) async fn wait_until_served(
    catalog: &Catalog,
    directory: &Directory,
    tls: &Upstream,
    threads: &[Arbiter],
    parts: StageParts,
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
    first.spawn(supervisor.with_parts(parts).run());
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
    Arc::new(Stages(directory.clone()))
}

struct Stages(Directory);

impl Traffic for Stages {
    fn report(&self, api: &ApiId, stage: &StageName) -> Option<Report> {
        let measured = self.0.measured(api, stage)?;
        let stage = Counted {
            measurement: measured.measurement,
            milliseconds: u64::try_from(measured.age.as_millis()).unwrap_or(u64::MAX),
            base: measured.base,
            canary: measured.canary,
        };
        Some(Report {
            stage,
            routes: measured.routes,
            route_count: measured.route_count,
            open: measured.open,
        })
    }

    fn has_traffic(&self, stage: (&ApiId, &StageName), route: (Verb, &str), now: Duration) -> bool {
        let Some(stage) = self.0.find(stage.0.as_str(), stage.1.as_str()) else { return false };
        stage.base.declared(route.1, route.0).is_some_and(|method| method.last_use.is_recent(now))
    }
}
