//! The logs of functions at the admin address, where any node tells what a function has printed on
//! any other.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use turnpike_cluster::{Cluster, Message};

use super::shared::Shared;
use turnpike_control::wire::{Answer, Error};
use turnpike_functions::{Functions, Line};
use turnpike_model::function::FunctionName;

/// Timeout for another node's lines; its lines are left out then.
const PATIENCE: Duration = Duration::from_secs(2);
/// Maximum number of lines that are shown: the latest.
const MAX_LINES: usize = 2000;

/// Tell what this function has printed on you, as JSON.
#[derive(Serialize, Deserialize)]
struct AskLog(String);

impl Message for AskLog {
    const NAME: &'static str = "function-log";
    type Reply = String;
}

/// Has this node tell others what functions have printed here.
pub(super) fn tell(cluster: &Cluster, functions: Option<&Functions>) {
    turnpike_functions::report_runtimes(cluster, functions);
    let functions = functions.cloned();
    cluster.receive(move |_, AskLog(name)| {
        let lines =
            functions.as_ref().map(|it| it.log(&FunctionName::new(name))).unwrap_or_default();
        async move { serde_json::to_string(&lines).unwrap_or_default() }
    });
}

/// The lines of a function, from all nodes, in the order of their times.
pub(super) async fn log(shared: &Shared, name: &str) -> Result<Answer, Error> {
    let replies = shared.cluster.ask_all(&AskLog(name.to_owned()), PATIENCE).await;
    let replies = replies.read(|json| serde_json::from_str::<Vec<Line>>(&json).ok());
    let silent = replies.silent();
    let mut lines: Vec<Line> = replies.into_values().flatten().collect();
    lines.sort_by_key(|line| line.timestamp);
    lines.drain(..lines.len().saturating_sub(MAX_LINES));
    Ok(Answer::json(200, json!({"lines": lines, "silent": silent})))
}
