//! The release and the resources of each member, which show the progress of an upgrade.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use serde::{Deserialize, Serialize};
use turnpike_cluster::{Cluster, Message, NodeId};

/// Timeout for a member's report.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Asks a member for its [`Report`].
#[derive(Serialize, Deserialize)]
pub struct AskReport;

impl Message for AskReport {
    const NAME: &'static str = "report";
    type Reply = Report;
}

/// A member's own status. A value that it cannot measure is `None`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Report {
    /// The version of its binary.
    pub release: Option<String>,
    /// The time since its start.
    pub uptime_seconds: Option<u64>,
    /// Its resident memory.
    pub memory_bytes: Option<u64>,
    /// The memory of its machine or its control group.
    pub memory_limit_bytes: Option<u64>,
    /// The free space in the file system of its data directory.
    pub disk_free_bytes: Option<u64>,
    /// The size of that file system.
    pub disk_bytes: Option<u64>,
}

/// The reports of the other members that respond. A release before 0.4.0 has none.
pub fn reports(cluster: &Cluster) -> BoxFuture<'_, BTreeMap<NodeId, Option<Report>>> {
    Box::pin(async {
        let replies = cluster.ask_each(&cluster.other_ids(), &AskReport, TIMEOUT).await;
        let outdated = replies.outdated().into_iter().map(|node| (node, None));
        replies.found.into_iter().map(|(node, it)| (node, Some(it))).chain(outdated).collect()
    })
}

/// Fails if a member that responds would ignore a `setting` that release 0.4.0 added.
pub async fn require_upgraded(cluster: &Cluster, setting: &str) -> Result<(), String> {
    let earlier = reports(cluster).await.into_iter().find(|(_, report)| report.is_none());
    earlier.map_or(Ok(()), |(node, _)| {
        Err(format!(
            "Node {node} runs a release before 0.4.0, which ignores {setting}. Upgrade all nodes, \
             and then try again."
        ))
    })
}
