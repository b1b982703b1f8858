//! The release, uptime, memory and disk of each member, for the cluster's status.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::time::Instant;

use turnpike_cluster::{Cluster, MemberStatus, NodeId};

use turnpike_observe::process;
use turnpike_services::wafv2::outdated_nodes;
use turnpike_upgrade::members::{self, AskReport, Report};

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

    /// The reports of all members that respond.
    pub(super) async fn all(
        &self,
        cluster: &Cluster,
        members: &[MemberStatus],
    ) -> BTreeMap<NodeId, Report> {
        let mut all = of_others(cluster, members).await;
        all.insert(cluster.id(), self.report());
        all
    }
}

/// The reports of the other members that respond. For a release before 0.4.0, the messages that the
/// member knows reveal only the release. The levels in `members` distinguish 0.1.0 from 0.2.0.
pub(super) async fn of_others(
    cluster: &Cluster,
    members: &[MemberStatus],
) -> BTreeMap<NodeId, Report> {
    let replies = members::reports(cluster).await;
    let has_earlier = replies.values().any(Option::is_none);
    let before_0_3 = if has_earlier { outdated_nodes(cluster).await } else { Vec::new() };
    let earlier = |node: NodeId| {
        let is_first = members.iter().any(|it| it.id == node && it.level == Some(1));
        let release = match (is_first, before_0_3.contains(&node)) {
            (true, _) => "0.1.0",
            (false, true) => "0.2.0",
            (false, false) => "0.3.0",
        };
        Report { release: Some(release.to_owned()), ..Report::default() }
    };
    replies.into_iter().map(|(node, it)| (node, it.unwrap_or_else(|| earlier(node)))).collect()
}
