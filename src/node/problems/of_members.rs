//! The problems of the cluster as this node sees it: members that are down, and commits.

use turnpike_cluster::{Cluster, MemberState, NodeId, ReleaseNumber, RosterEntry};

use super::problem::{Problem, ProblemKind, Severity, command};

/// The members that are down, and why changes are rejected if they are.
pub(super) fn find(cluster: &Cluster, now: i64) -> Vec<Problem> {
    let (roster, health, node) = (cluster.roster(), cluster.health(), cluster.id());
    let others = roster.members().iter().filter(|member| !health.too_old.contains(&member.id));
    let mut problems: Vec<_> = others.filter_map(|member| down(cluster, member, now)).collect();
    problems.extend(health.too_old.iter().map(|id| too_old(cluster, *id)));
    let of_cluster = |kind, summary, next| Problem {
        severity: Severity::Critical,
        command: command(&["cluster", "status"]),
        ..Problem::new(kind, "cluster".to_owned(), summary, next)
    };
    // An election takes a moment, in which the cluster has no leader although the voters respond.
    if !roster.has_majority() && !health.has_majority {
        let summary = format!(
            "Node {node} reaches no majority of the voters. It serves the deployed APIs, and \
             rejects changes."
        );
        let next = "Start the voters that are down, or restore the network between the nodes.";
        problems.push(of_cluster(ProblemKind::NoMajority, summary, next));
    } else if let Some(stalled) = health.stalled {
        let summary = "The cluster commits nothing although changes are waiting.".to_owned();
        let next = "Check the voters' disks, and the network between the nodes.";
        problems.push(Problem {
            since: Some(now.saturating_sub_unsigned(stalled.as_secs())),
            detail: health.is_transferring.then(|| "A large transfer is in progress".to_owned()),
            ..of_cluster(ProblemKind::CommitsStalled, summary, next)
        });
    }
    problems
}

fn too_old(cluster: &Cluster, id: NodeId) -> Problem {
    let (address, oldest) =
        (cluster.address_of(id).unwrap_or_default(), ReleaseNumber::OLDEST_PEER);
    let summary = format!(
        "Node {id} at {address} runs a release before {oldest}, so node {} does not replicate with it.",
        cluster.id()
    );
    let next = "Stop all nodes of older releases, and start them with this release.";
    Problem {
        severity: Severity::Critical,
        command: command(&["cluster", "status"]),
        ..Problem::new(ProblemKind::MemberDown, format!("node {id}"), summary, next)
    }
}

fn down(cluster: &Cluster, member: &RosterEntry, now: i64) -> Option<Problem> {
    let (since, fault) = match member.state {
        MemberState::Serving => return None,
        // A learner that has stopped cleanly is the normal result of scaling down.
        MemberState::Stopped { .. } if !member.is_voter => return None,
        MemberState::Stopped { at } => (i64::try_from(at).ok()?, "it was stopped"),
        MemberState::Silent { silence, has_ended } => {
            let fault = if has_ended { "it refuses connections" } else { "it does not respond" };
            (now.saturating_sub_unsigned(silence.as_secs()), fault)
        }
    };
    let (id, kind) = (member.id, if member.is_voter { "voter" } else { "learner" });
    let address = cluster.address_of(id).unwrap_or_default();
    let summary = format!("Node {id}, a {kind} at {address}, is down: {fault}.");
    let next = "Start the node. If it is gone for good, remove it from the cluster.";
    Some(Problem {
        since: Some(since),
        command: command(&["cluster", "status"]),
        ..Problem::new(ProblemKind::MemberDown, format!("node {id}"), summary, next)
    })
}
