//! The charts of an API.

use super::{ERRORS, Graph, NAMESPACE, REQUESTS, charts_with, marks};
use crate::pages::api::{Api, Protocol};
use crate::pages::prelude::*;
use crate::view::chart::Event;

/// Maximum number of stages whose deployments are marked.
const MAX_MARKED: usize = 10;

/// Of all its stages together.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let api = Api::of(visit).await?;
    let mut page = api.page("Dashboard").live();
    page.part("All stages", Vec::new(), charts(&api).await);
    Ok(page)
}

/// The charts of an API, or of the stage that the path names.
pub(in crate::pages) async fn charts(api: &Api<'_>) -> Result<Markup> {
    const CACHE: Graph =
        ("Cache", &[("Hits", "CacheHitCount", "Sum"), ("Misses", "CacheMissCount", "Sum")]);
    const LATENCY: Graph =
        ("Latency (ms)", &[("Median", "Latency", "p50"), ("p99", "Latency", "p99")]);
    const BACKEND: Graph = (
        "Integration latency (ms)",
        &[("Median", "IntegrationLatency", "p50"), ("p99", "IntegrationLatency", "p99")],
    );
    let graphs: &[Graph] = match api.protocol {
        Protocol::Rest => &[REQUESTS, ERRORS, LATENCY, BACKEND, CACHE],
        Protocol::Http => &[REQUESTS, ERRORS, LATENCY, BACKEND],
        Protocol::WebSocket => &[
            (
                "Traffic",
                &[("Messages", "MessageCount", "Sum"), ("Connections", "ConnectCount", "Sum")],
            ),
            (
                "Errors",
                &[
                    ("Client", "ClientError", "Sum"),
                    ("Execution", "ExecutionError", "Sum"),
                    ("Integration", "IntegrationError", "Sum"),
                ],
            ),
            BACKEND,
        ],
    };
    let mut dimensions = match api.is_rest() {
        true => json!({"ApiName": api.shown["name"]}),
        false => json!({"ApiId": api.shown["apiId"]}),
    };
    if !api.visit.name("stageName").is_empty() {
        dimensions["Stage"] = api.visit.name("stageName").into();
    }
    charts_with(api.visit, NAMESPACE, &[dimensions], graphs, &events(api).await).await
}

async fn events(api: &Api<'_>) -> Vec<Event> {
    let (visit, id, own) = (api.visit, api.visit.name("api"), api.visit.name("stageName"));
    if !own.is_empty() {
        let deployments = marks::deployments(visit, (id, own), own).await;
        return [deployments, marks::rollouts(visit).await].concat();
    }
    let stages = api.options("GetStages GET ~/stages", "stageName", "stageName").await;
    let mut events = Vec::new();
    for (stage, _) in stages.iter().take(MAX_MARKED) {
        events.extend(marks::deployments(visit, (id, stage), stage).await);
    }
    events
}
