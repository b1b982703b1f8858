//! Leaving the cluster for good: the node is asked to at its admin address, now or for the time
//! when it stops.
//!
//! It then ends as it always does, and has itself removed from the members last of all: until then
//! its unspent quotas can be given back. Whoever has asked is answered when that is done.

use serde::Deserialize;
use serde_json::json;
use tokio::sync::watch;
use turnpike_cluster::Cluster;

use super::Error as NodeError;
use turnpike_control::wire::{Answer, Error};

/// Whether a node leaves its cluster. Clones are of the same node.
#[derive(Clone)]
pub(super) struct Departure {
    phase: watch::Sender<Phase>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Phase {
    Stays,
    /// It leaves when it is told to stop.
    LeavesWhenStopped,
    Leaves,
    Left,
    /// There is nobody to leave: it has ended, and keeps its data.
    Last,
    Failed(String),
}

/// How a node is to leave.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct LeaveRequest {
    #[serde(default)]
    when_stopped: bool,
    /// Take back that it leaves when it is stopped.
    #[serde(default)]
    undo: bool,
}

impl Default for Departure {
    fn default() -> Self {
        Self { phase: watch::channel(Phase::Stays).0 }
    }
}

impl Departure {
    /// Has the node leave. Answers when it has left, or at once if that is for later.
    pub(super) async fn ask(&self, cluster: &Cluster, body: &[u8]) -> Result<Answer, Error> {
        let asked = if body.is_empty() {
            Ok(LeaveRequest::default())
        } else {
            serde_json::from_slice(body)
        };
        let LeaveRequest { when_stopped, undo } =
            asked.map_err(|error| Error::bad_request(error.to_string()))?;
        if undo {
            return self.undo(cluster);
        }
        let mut phase = self.phase.subscribe();
        let begins = matches!(*phase.borrow(), Phase::Stays | Phase::LeavesWhenStopped);
        if begins {
            cluster.can_leave().await.map_err(|error| Error::conflict(error.to_string()))?;
        }
        self.phase.send_if_modified(|phase| {
            let next = if when_stopped { Phase::LeavesWhenStopped } else { Phase::Leaves };
            let changes = match phase {
                Phase::Stays => true,
                Phase::LeavesWhenStopped => !when_stopped,
                Phase::Leaves | Phase::Left | Phase::Last | Phase::Failed(_) => false,
            };
            if changes {
                *phase = next;
            }
            changes
        });
        // The sender lives as long as this call.
        let ended = phase.wait_for(|phase| *phase != Phase::Leaves).await;
        let state = match ended.as_deref() {
            Ok(Phase::Left) => "left",
            Ok(Phase::Last) => "last",
            Ok(Phase::Failed(why)) => return Err(Error::unavailable(why.clone())),
            Ok(Phase::Stays | Phase::LeavesWhenStopped | Phase::Leaves) | Err(_) => "when-stopped",
        };
        Ok(Answer::json(200, json!({"node": cluster.id(), "state": state})))
    }

    /// Has a node stay that was to leave when it is stopped.
    fn undo(&self, cluster: &Cluster) -> Result<Answer, Error> {
        if cluster.is_ephemeral() {
            return Err(Error::conflict(
                "an ephemeral learner always leaves the cluster when it is stopped",
            ));
        }
        let mut stays = false;
        self.phase.send_if_modified(|phase| {
            stays = matches!(phase, Phase::Stays | Phase::LeavesWhenStopped);
            if stays {
                *phase = Phase::Stays;
            }
            stays
        });
        if stays {
            return Ok(Answer::json(200, json!({"node": cluster.id(), "state": "stays"})));
        }
        Err(Error::conflict("the node is already leaving the cluster"))
    }

    /// Waits until the node is to leave now.
    pub(super) async fn requested(&self) {
        // The sender lives as long as this call.
        let _ = self.phase.subscribe().wait_for(|phase| *phase == Phase::Leaves).await;
    }

    /// Whether a node that ends is to leave.
    pub(super) fn is_wanted(&self, cluster: &Cluster) -> bool {
        cluster.is_ephemeral() || *self.phase.borrow() != Phase::Stays
    }

    /// Leaves the cluster, and answers those who have asked for it.
    pub(super) async fn complete(&self, cluster: &Cluster) -> Result<(), NodeError> {
        let left = cluster.leave().await;
        let (phase, result) = match left {
            Ok(true) => (Phase::Left, Ok(())),
            Ok(false) => (Phase::Last, Ok(())),
            Err(error) => (
                Phase::Failed(format!(
                    "the node has shut down but is still a cluster member: {error}"
                )),
                Err(NodeError::StillMember(cluster.id(), error)),
            ),
        };
        self.phase.send_replace(phase);
        result
    }
}
