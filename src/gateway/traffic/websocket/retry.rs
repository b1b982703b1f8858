//! Sends a request about connections to the node that has them, and repeats it until the node
//! answers or is known to be dead.
//!
//! The connections of a dead node are gone. That has to hold for everybody at once, because another
//! node may then take over their `$disconnect`; so the failure detector decides it, and not a
//! timeout. Until then the request is repeated, since its answer may have been lost. That is safe:
//! whatever is sent here either changes nothing or is deduplicated by its receiver (`dedup`). If a
//! node is alive and can't be reached, its connections are not reported as gone.

use std::time::Duration;

use tokio::time::{Instant, sleep};
use turnpike_cluster::{Message, NodeId};

use super::failure_detector::FailureDetector;
use super::messages::CommandError;

/// Timeout for one attempt.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval between attempts.
const RETRY_PAUSE: Duration = Duration::from_millis(50);
/// Timeout for all attempts at a node that sends heartbeats and does not answer. The outcome is
/// unknown then.
const TIMEOUT: Duration = Duration::from_secs(20);
/// Timeout for all attempts at a node that is silent and not confirmed dead.
const SILENT_TIMEOUT: Duration = Duration::from_secs(8);

/// Sends a request to a node. The node may receive it more than once.
pub(super) async fn send_with_retry<M>(
    detector: &FailureDetector,
    node: NodeId,
    message: M,
) -> Result<M::Reply, CommandError>
where
    M: Message + Clone + Sync,
{
    let started = Instant::now();
    loop {
        let sent = detector.cluster().send(node, message.clone(), ATTEMPT_TIMEOUT);
        let error = match sent.await {
            Ok(reply) => return Ok(reply),
            Err(error) => error,
        };
        if detector.is_dead(node).await {
            return Err(CommandError::Gone);
        }
        let limit = if detector.is_silent(node) { SILENT_TIMEOUT } else { TIMEOUT };
        if started.elapsed() >= limit {
            tracing::warn!(
                node, %error,
                "a node did not respond to a request about its connections"
            );
            return Err(CommandError::Unknown);
        }
        sleep(RETRY_PAUSE).await;
    }
}
