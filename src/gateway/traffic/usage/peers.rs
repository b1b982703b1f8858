//! Responds to the messages that other nodes, and this node's control plane, send about quotas.

use std::sync::Arc;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{sleep, timeout};
use turnpike_cluster::Message;

use super::cluster_host::{AskClock, ClusterLedger, PrepareRemoval};
use super::host::Host;
use super::report::Report;
use turnpike_catalog::{AskPause, AskReport};
use turnpike_observe::tasks;

/// Maximum time for which the bookkeeper pauses, and that a request for a pause waits.
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// Time after which a node admits requests again if its announced removal has not happened.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(10);

/// Registers the handlers.
pub(super) fn respond(ledger: &Arc<ClusterLedger>) {
    handle(ledger, |ledger, report: Report| async move { ledger.receive(report).await });
    handle(ledger, |ledger, AskClock| async move {
        (ledger.calendar.read().now(), ledger.calendar.vote())
    });
    handle(ledger, |ledger, AskReport { only, within }| async move {
        match only {
            Some((_, keys)) if keys.is_empty() => {
                timeout(within, ledger.flush_urgent()).await.is_ok()
            }
            Some((plan, keys)) => timeout(within, ledger.flush(&plan, &keys)).await.is_ok(),
            None => timeout(within, ledger.flush_all()).await.is_ok(),
        }
    });
    handle(ledger, |ledger, AskPause(duration)| async move {
        let pause = timeout(MAX_PAUSE, ledger.pause_bookkeeper()).await;
        tasks::spawn(async move {
            sleep(duration.min(MAX_PAUSE)).await;
            drop(pause);
        });
    });
    handle(ledger, |ledger, PrepareRemoval| async move {
        let cluster = ledger.host.catalog.cluster();
        if cluster.member_ids().len() < 2 || cluster.can_leave().await.is_err() {
            return;
        }
        // The work has its own task, so that the node resumes even if the message is canceled.
        let (sender, suspended) = oneshot::channel();
        tasks::spawn(async move {
            let _ = sender.send(ledger.suspend().await);
            let removal = ledger.host.catalog.cluster().removed();
            if timeout(REMOVAL_TIMEOUT + ledger.host.delay(), removal).await.is_err() {
                ledger.resume();
            }
        });
        let _ = suspended.await;
    });
}

fn handle<M: Message, F>(ledger: &Arc<ClusterLedger>, handler: fn(Arc<ClusterLedger>, M) -> F)
where
    F: Future<Output = M::Reply> + Send + 'static,
{
    let own = Arc::clone(ledger);
    ledger.host.catalog.cluster().receive(move |_, message| handler(Arc::clone(&own), message));
}
