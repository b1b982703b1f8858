//! Traces of requests across the cluster: any node finds the trace of a request, whichever node it
//! ran on.

use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use serde_json::json;
use turnpike_cluster::{Cluster, Message};

use turnpike_control::wire::{Answer, Error};
use turnpike_model::id::{ApiId, StageName};
use turnpike_observe::clock::Clock;
use turnpike_observe::request_traces::{RequestTrace, RequestTraces};
use turnpike_traffic::execute::explain::{Explain, HEADER};

/// Timeout for another node's answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum validity of a pass, in seconds: a day.
const MAX_VALID: i64 = 86_400;

/// Asks for the trace of a request, as JSON, if it ran on the receiver.
#[derive(Serialize, Deserialize)]
struct AskTrace(String);

impl Message for AskTrace {
    const NAME: &'static str = "story";
    type Reply = Option<String>;
}

/// The stage that a pass is for, and how long it is valid.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct PassRequest {
    rest_api_id: String,
    stage_name: String,
    valid_seconds: i64,
}

/// The traces of this node, which other nodes can ask for.
pub(super) fn serve(cluster: &Cluster, clock: &Clock) -> Explain {
    let explain =
        Explain::new(RequestTraces::default(), cluster.derive_key("explain/1"), clock.clone());
    let own = explain.clone();
    cluster.receive(move |_, AskTrace(id)| {
        let trace = own.find(&id).and_then(|trace| serde_json::to_string(&trace).ok());
        async move { trace }
    });
    explain
}

/// The trace of a request, from whichever node has it.
pub(super) async fn find(cluster: &Cluster, explain: &Explain, id: &str) -> Result<Answer, Error> {
    if let Some(trace) = explain.find(id) {
        return Ok(answer(cluster.id(), &trace));
    }
    let others = cluster
        .members()
        .await
        .into_iter()
        .map(|member| member.id)
        .filter(|node| *node != cluster.id());
    let asked: FuturesUnordered<_> = others
        .map(|node| async move {
            (node, cluster.send(node, AskTrace(id.to_owned()), ANSWER_TIMEOUT).await)
        })
        .collect();
    let mut silent = Vec::new();
    let mut answers = asked;
    while let Some((node, told)) = answers.next().await {
        match told {
            Ok(Some(text)) => {
                let trace: RequestTrace =
                    serde_json::from_str(&text).map_err(|_| Error::internal())?;
                return Ok(answer(node, &trace));
            }
            Ok(None) => {}
            Err(_) => silent.push(node.to_string()),
        }
    }
    let silent = match silent.is_empty() {
        true => String::new(),
        false => format!(" (nodes that did not respond: {})", silent.join(", ")),
    };
    Err(Error::not_found(format!(
        "No node has a trace of request {id}{silent}. A request is traced only if its method has \
         data tracing enabled or it carries the header from `turnpike explain --allow`. Each node \
         keeps its last 100 request traces per stage. A request with a wrong API ID or stage \
         name is not traced, so also check the request's URL."
    )))
}

fn answer(node: u64, trace: &RequestTrace) -> Answer {
    Answer::json(200, json!({"node": node, "story": trace}))
}

/// Issues a pass with which the requests of a stage's callers are traced.
pub(super) fn allow(explain: &Explain, body: &[u8]) -> Result<Answer, Error> {
    let asked: PassRequest =
        serde_json::from_slice(body).map_err(|error| Error::bad_request(error.to_string()))?;
    if !(1..=MAX_VALID).contains(&asked.valid_seconds) {
        return Err(Error::bad_request(format!("validSeconds must be from 1 to {MAX_VALID}")));
    }
    let (api, stage) = (ApiId::new(asked.rest_api_id), StageName::new(asked.stage_name));
    let pass = explain.pass(&api, &stage, asked.valid_seconds);
    Ok(Answer::json(200, json!({"header": HEADER, "value": pass})))
}
