//! The release, uptime, memory and disk of each member, for the cluster's status.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use turnpike_cluster::{Cluster, Message, NodeId};

use turnpike_observe::process;

/// Timeout for a member's report.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Asks a member for its [`Report`].
#[derive(Serialize, Deserialize)]
struct AskReport;

impl Message for AskReport {
    const NAME: &'static str = "report";
    type Reply = Report;
}

/// A member's own status. A value that it cannot measure is `None`.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Report {
    /// The version of its binary.
    release: Option<String>,
    /// The time since its start.
    uptime_seconds: Option<u64>,
    /// Its resident memory.
    memory_bytes: Option<u64>,
    /// The memory of its machine or its control group.
    memory_limit_bytes: Option<u64>,
    /// The free space in the file system of its data directory.
    disk_free_bytes: Option<u64>,
    /// The size of that file system.
    disk_bytes: Option<u64>,
}

/// Measures this node.
#[derive(Clone)]
pub(super) struct Reporter {
    started: Instant,
    data: PathBuf,
}

impl Reporter {
    /// Starts to respond to the other members.
    pub(super) fn start(cluster: &Cluster, data: PathBuf) -> Self {
        let reporter = Self { started: Instant::now(), data };
        let own = reporter.clone();
        cluster.receive(move |_, AskReport| std::future::ready(own.report()));
        reporter
    }

    fn report(&self) -> Report {
        let disk = rustix::fs::statvfs(&self.data).ok();
        Report {
            release: Some(env!("CARGO_PKG_VERSION").to_owned()),
            uptime_seconds: Some(self.started.elapsed().as_secs()),
            memory_bytes: process::resident(),
            memory_limit_bytes: process::memory(),
            disk_free_bytes: disk.as_ref().map(|it| it.f_bavail.saturating_mul(it.f_frsize)),
            disk_bytes: disk.as_ref().map(|it| it.f_blocks.saturating_mul(it.f_frsize)),
        }
    }

    /// A report for each member. Of a member that is down, only the release is known.
    pub(super) async fn all(&self, cluster: &Cluster) -> BTreeMap<NodeId, Report> {
        let others = cluster.other_ids();
        let (replies, ()) = tokio::join!(
            cluster.ask_each(&others, &AskReport, TIMEOUT),
            cluster.identify_members()
        );
        let mut all = BTreeMap::new();
        for member in cluster.roster().members().iter().filter(|it| !it.is_release_assumed) {
            let release = Some(member.release.to_string());
            all.insert(member.id, Report { release, ..Report::default() });
        }
        all.extend(replies.found);
        all.insert(cluster.id(), self.report());
        all
    }
}
