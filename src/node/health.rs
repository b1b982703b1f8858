//! The health endpoints, and the cluster's health as part of its status.

use std::collections::BTreeMap;
use std::time::Duration;

use actix_web::HttpResponse;
use serde_json::{Value, json};
use turnpike_cluster::{Cluster, Health, MemberStatus, NodeId, ReleaseNumber, Roster};

use super::reports::Report;

/// The response of `/health/live`.
pub(super) fn live() -> HttpResponse {
    HttpResponse::Ok().json(json!({"status": "ok"}))
}

/// The response of `/health/ready`. A node that cannot commit still serves APIs, so it stays ready
/// and reports the problem in the body.
pub(super) fn ready(is_in_service: bool, cluster: &Cluster) -> HttpResponse {
    let health = cluster.health();
    let (mut response, status) = if !is_in_service {
        (HttpResponse::ServiceUnavailable(), "starting, drained or stopping")
    } else if health.is_behind || health.expected_by.is_some() {
        (HttpResponse::ServiceUnavailable(), "without the cluster's current data")
    } else {
        (HttpResponse::Ok(), "ok")
    };
    let mut body = json!({"status": status});
    let problems = problems(&health);
    if !problems.is_empty() {
        body["majority"] = health.has_majority.into();
        body["problems"] = problems.into();
    }
    response.json(body)
}

/// The field `health` of the cluster's status.
pub(super) fn summary(health: &Health) -> Value {
    json!({
        "majority": health.has_majority,
        "stalledSeconds": health.stalled.map(|stalled| stalled.as_secs()),
        "syncMilliseconds": health.sync.map(milliseconds),
        "problems": problems(health),
    })
}

/// The field `members` of the cluster's status, with each member's state, round-trip time and report.
pub(super) fn members(
    members: &[MemberStatus],
    roster: &Roster,
    health: &Health,
    reports: &BTreeMap<NodeId, Report>,
) -> Vec<Value> {
    let with_round_trip = |member: &MemberStatus| {
        let measured = health.round_trips.iter().find(|(node, _)| *node == member.id);
        let mut value = json!(member);
        value["state"] = json!(roster.get(member.id).map(|entry| entry.state.as_str()));
        value["roundTripMilliseconds"] = json!(measured.map(|(_, time)| milliseconds(*time)));
        if let Value::Object(report) = json!(reports.get(&member.id).cloned().unwrap_or_default()) {
            report.into_iter().for_each(|(name, figure)| value[name] = figure);
        }
        value
    };
    members.iter().map(with_round_trip).collect()
}

fn problems(health: &Health) -> Vec<String> {
    let no_majority = (!health.has_majority).then(|| {
        "this node has no majority: it serves the deployed APIs and rejects changes".to_owned()
    });
    let stalled = health.stalled.map(|stalled| {
        let cause = if health.is_transferring { ": a large transfer is in progress" } else { "" };
        format!("no commit for {} seconds although changes are waiting{cause}", stalled.as_secs())
    });
    let behind = health.is_behind.then(|| "this node has not caught up since its start".to_owned());
    let expected = health.expected_by.map(|caller| {
        format!("another cluster's node at {caller} expects a member at this node's address")
    });
    let too_old = health.too_old.iter().map(|node| {
        let oldest = ReleaseNumber::OLDEST_PEER;
        format!("node {node} runs a release before {oldest}, and is refused until it is upgraded")
    });
    [no_majority, stalled, behind, expected].into_iter().flatten().chain(too_old).collect()
}

/// Milliseconds, with one decimal.
fn milliseconds(duration: Duration) -> f64 {
    (duration.as_secs_f64() * 10_000.0).round() / 10.0
}
