//! The health of the targets of declared pools, gathered from all nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use turnpike_cluster::{Cluster, Message, NodeId};

use turnpike_model::balancer::{TargetReason, TargetState, TargetStatus};
use turnpike_traffic::balancers::Balancers;

/// Timeout for another node's response.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// Requests a node's statuses, of all target groups or of the one with this name. The reply is
/// JSON, so that later releases can add fields.
#[derive(Serialize, Deserialize)]
struct GetStatuses(Option<String>);

impl Message for GetStatuses {
    const NAME: &'static str = "backends/1";
    type Reply = String;
}

/// A node's statuses; `None` if it did not respond.
type Report = (NodeId, Option<Vec<TargetStatus>>);

/// Reports this node's statuses to the other nodes.
pub(super) fn serve(cluster: &Cluster, balancers: &Balancers) {
    let balancers = balancers.clone();
    cluster.receive(move |_, GetStatuses(group)| {
        let reply = json!(statuses(&balancers, group.as_deref())).to_string();
        async move { reply }
    });
}

/// The health of each target on each node, for all target groups or for the one named `group`.
pub(super) async fn health(cluster: &Cluster, group: Option<String>) -> Value {
    let replies = cluster.ask_all(&GetStatuses(group), RESPONSE_TIMEOUT).await;
    let mut reports: Vec<Report> = replies.gaps.iter().map(|(node, _)| (*node, None)).collect();
    reports.extend(replies.found.iter().map(|(node, it)| (*node, serde_json::from_str(it).ok())));
    reports.sort_unstable_by_key(|(node, _)| *node);
    summary(&reports)
}

fn statuses(balancers: &Balancers, group: Option<&str>) -> Vec<TargetStatus> {
    let mut all = balancers.statuses();
    all.retain(|it| group.is_none_or(|name| name.eq_ignore_ascii_case(group_name(&it.group_arn))));
    all
}

fn group_name(arn: &str) -> &str {
    arn.split('/').nth(1).unwrap_or(arn)
}

/// The health of a target on one or more nodes.
#[derive(PartialEq, Serialize)]
struct Health<'a> {
    state: &'static str,
    reason: Option<TargetReason>,
    description: Option<&'a str>,
}

impl<'a> Health<'a> {
    /// Combines one node's statuses of a target's addresses. The best address decides the state,
    /// and the description of any other shows that not all of them are healthy.
    fn of(addresses: &[&'a TargetStatus]) -> Self {
        let rank = |it: &&&TargetStatus| {
            (it.state != TargetState::Healthy, it.state != TargetState::Initial, it.ejected)
        };
        let Some(best) = addresses.iter().min_by_key(rank) else {
            let reason = Some(TargetReason::NotRegistered);
            return Self { state: TargetState::Unused.as_str(), reason, description: None };
        };
        let is_ejected =
            best.ejected && matches!(best.state, TargetState::Healthy | TargetState::Initial);
        Self {
            state: if is_ejected { "ejected" } else { best.state.as_str() },
            reason: best.reason,
            description: [best]
                .into_iter()
                .chain(addresses)
                .find_map(|it| it.description.as_deref()),
        }
    }
}

fn summary(reports: &[Report]) -> Value {
    let silent: BTreeSet<_> =
        reports.iter().filter(|(_, found)| found.is_none()).map(|(node, _)| *node).collect();
    let nodes: BTreeSet<_> = reports.iter().map(|(node, _)| *node).collect();
    let mut targets = BTreeMap::<_, BTreeMap<_, Vec<_>>>::new();
    for (node, found) in reports {
        for status in found.iter().flatten() {
            let target = targets.entry((&status.group_arn, &status.id, status.port)).or_default();
            target.entry(*node).or_default().push(status);
        }
    }
    let targets = targets.into_iter().map(|((arn, id, port), by_node)| {
        let address =
            if id.contains(':') { format!("[{id}]:{port}") } else { format!("{id}:{port}") };
        json!({
            "targetGroup": group_name(arn),
            "targetGroupArn": arn,
            "target": address,
            "id": id,
            "port": port,
            "health": grouped(&nodes, &silent, &by_node),
        })
    });
    json!({"targets": targets.collect::<Value>(), "nodes": nodes, "silent": silent})
}

/// One entry for each set of nodes that agree about a target.
fn grouped(
    nodes: &BTreeSet<NodeId>,
    silent: &BTreeSet<NodeId>,
    by_node: &BTreeMap<NodeId, Vec<&TargetStatus>>,
) -> Vec<Value> {
    let mut groups: Vec<(Health<'_>, Vec<NodeId>, u64)> = Vec::new();
    for &node in nodes.difference(silent) {
        let addresses = by_node.get(&node).map(Vec::as_slice).unwrap_or_default();
        let (health, in_flight) =
            (Health::of(addresses), addresses.iter().map(|it| it.in_flight).sum::<u64>());
        match groups.iter_mut().find(|(other, ..)| *other == health) {
            Some((_, nodes, sum)) => {
                nodes.push(node);
                *sum += in_flight;
            }
            None => groups.push((health, vec![node], in_flight)),
        }
    }
    let known = groups.into_iter().map(|(health, nodes, in_flight)| {
        let mut entry = json!(health);
        (entry["nodes"], entry["inFlight"]) = (nodes.into(), in_flight.into());
        entry
    });
    let unknown = json!({
        "state": "unknown",
        "reason": null,
        "description": "No response: the node is unreachable",
        "nodes": silent,
        "inFlight": null,
    });
    known.chain((!silent.is_empty()).then_some(unknown)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_combined_and_nodes_that_agree_are_grouped() {
        let status = |state, ejected, in_flight| TargetStatus {
            group_arn: "arn:aws:elasticloadbalancing:r:0:targetgroup/orders/1".into(),
            id: "::1".into(),
            port: 80,
            state,
            reason: None,
            description: None,
            ejected,
            failing: false,
            in_flight,
        };
        let (healthy, unhealthy) = (TargetState::Healthy, TargetState::Unhealthy);
        let summary = summary(&[
            (1, Some(vec![status(unhealthy, false, 1), status(healthy, false, 2)])),
            (2, None),
            (3, Some(vec![status(healthy, true, 0)])),
            (4, Some(vec![status(healthy, true, 0), status(healthy, false, 4)])),
            (5, Some(Vec::new())),
        ]);
        let target = &summary["targets"][0];
        assert_eq!([&target["targetGroup"], &target["target"]], ["orders", "[::1]:80"]);
        let health = target["health"].as_array().into_iter().flatten();
        assert_eq!(
            health.map(|it| json!([it["state"], it["nodes"], it["inFlight"]])).collect::<Value>(),
            json!([
                ["healthy", [1, 4], 7],
                ["ejected", [3], 0],
                ["unused", [5], 0],
                ["unknown", [2], null]
            ])
        );
    }
}
