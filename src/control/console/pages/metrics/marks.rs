//! The deployments and rollouts that charts mark. A user who may not read them sees no marks.

use crate::pages::prelude::*;
use crate::view::chart::Event;

const HISTORY: &str = "turnpike GetDeployments GET /_turnpike/deployments/{api}/{stageName}";
const ROLLOUTS: &str = "turnpike GetRollouts GET /_turnpike/rollouts/{api}/{stageName}";

/// The deployments of a stage. Each text starts with `label`.
pub(in crate::pages) async fn deployments(
    visit: &Visit,
    (api, stage): (&str, &str),
    label: &str,
) -> Vec<Event> {
    let history = visit.call(HISTORY, json!({"api": api, "stageName": stage})).await;
    let history = history.unwrap_or_default();
    let event = |it: &Value| {
        let text = format!("{label}: deployment {}", it.str("deploymentId"));
        Some((view::seconds(&it["since"])?, text))
    };
    history.list("deployments").iter().filter_map(event).collect()
}

/// The starts and rollbacks of the rollouts of the page's stage. A promotion is a deployment.
pub(in crate::pages) async fn rollouts(visit: &Visit) -> Vec<Event> {
    let standing = visit.get(ROLLOUTS).await.unwrap_or_default();
    let mut events = Vec::new();
    for rollout in standing.list("earlier").iter().chain([&standing["rollout"]]) {
        for decision in rollout.list("decisions") {
            if let action @ ("started" | "rolled-back") = decision.str("action") {
                let text = format!("Rollout {} {}", rollout["number"], action.replace('-', " "));
                events.extend(view::seconds(&decision["at"]).map(|time| (time, text)));
            }
        }
    }
    events
}
