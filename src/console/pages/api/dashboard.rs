//! The charts of an API.

use super::{Api, Protocol};
use crate::pages::metrics::{self, Graph};
use crate::pages::prelude::*;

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
        Protocol::Rest => &[metrics::REQUESTS, metrics::ERRORS, LATENCY, BACKEND, CACHE],
        Protocol::Http => &[metrics::REQUESTS, metrics::ERRORS, LATENCY, BACKEND],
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
    metrics::charts(api.visit, "AWS/ApiGateway", &[dimensions], graphs).await
}
