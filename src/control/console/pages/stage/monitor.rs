//! The charts of a stage, and the ways to its logs and request stories.

use crate::pages::api::Protocol;
use crate::pages::metrics::dashboard;
use crate::pages::prelude::*;
use crate::pages::requests;
use turnpike_model::logs::{rest_execution_group, socket_execution_group};

/// Live.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (api, stage, mut page) = super::open(visit).await?;
    page.part("Metrics", Vec::new(), dashboard::charts(&api).await);
    let (id, name) = (visit.name("api"), visit.name("stageName"));
    let execution = match api.protocol {
        Protocol::Rest => Some(rest_execution_group(id, name)),
        Protocol::WebSocket => Some(socket_execution_group(id, name)),
        Protocol::Http => None,
    };
    let access = stage.str("accessLogSettings/destinationArn").split(':').nth(6);
    let logs = [("Execution log", execution.as_deref()), ("Access log", access)];
    let rows: Vec<_> = logs
        .iter()
        .filter_map(|(log, group)| Some(json!({"log": log, "group": (*group)?})))
        .collect();
    let columns = [Link("Log", "log", "/logs/{group}"), Id("Group", "group")];
    let trace = requests::pass().with(json!({"apiId": id, "stage": name}));
    page.table("Logs", vec![trace], &columns, &rows, "Enable the access log under “Settings”.");
    page.card("Recent failures", Vec::new(), requests::failures_link(visit, id, name));
    Ok(page.live())
}
