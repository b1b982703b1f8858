//! What the service manager is told of the node, where one has started it: systemd's protocol,
//! by the socket that `NOTIFY_SOCKET` names.

use std::time::Duration;

use actix_web::rt;
use sd_notify::NotifyState;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use turnpike_cluster::NodeId;

use turnpike_traffic::websocket::Registry;

/// Interval between reports of a node that starts or stops.
const INTERVAL: Duration = Duration::from_secs(5);
/// Time that the node asks for with each report, in microseconds: three intervals.
const EXTENSION: u32 = 15_000_000;
/// Maximum time that a start asks for: a large store is read, and much may have to be caught up.
const MAX_START: Duration = Duration::from_secs(3600);
/// Maximum time that a stop asks for beyond the node's drains: for the responses to WebSocket
/// messages in progress, and for `$disconnect`.
const MARGIN: Duration = Duration::from_secs(60);

/// The node has started.
pub(super) fn ready(node: NodeId) {
    tell(&[NotifyState::Ready]);
    serves(node, true);
}

/// Whether the node serves, or is drained.
pub(super) fn serves(node: NodeId, does: bool) {
    let does = if does { "is in service" } else { "is drained" };
    tell(&[NotifyState::Status(&format!("node {node} {does}"))]);
}

/// Reports of a node that starts or stops, until this is dropped. With each the node asks for more
/// time before the service manager gives it up.
pub(super) struct Reports(JoinHandle<()>);

impl Reports {
    /// The node starts.
    pub(super) fn of_start() -> Self {
        Self::begin(MAX_START, || "starting: connecting to the other cluster members".to_owned())
    }

    /// The node stops, and its drains take this time.
    pub(super) fn of_stop(connections: Registry, drains: Duration) -> Self {
        tell(&[NotifyState::Stopping]);
        Self::begin(drains + MARGIN, move || {
            format!("stopping: {} WebSocket connections remaining", connections.live_connections())
        })
    }

    fn begin(limit: Duration, status: impl Fn() -> String + 'static) -> Self {
        let report = move || {
            tell(&[NotifyState::Status(&status()), NotifyState::ExtendTimeoutUsec(EXTENSION)]);
        };
        report();
        let end = Instant::now() + limit;
        Self(rt::spawn(async move {
            while Instant::now() < end {
                sleep(INTERVAL).await;
                report();
            }
        }))
    }
}

impl Drop for Reports {
    fn drop(&mut self) {
        self.0.abort();
    }
}

fn tell(states: &[NotifyState<'_>]) {
    if let Err(error) = sd_notify::notify(states) {
        tracing::warn!(%error, "failed to send the node's status to the service manager");
    }
}
