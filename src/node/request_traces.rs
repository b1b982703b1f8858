//! Traces of requests across the cluster: any node finds the trace of a request, whichever node it
//! ran on.

use std::collections::BTreeSet;

use actix_web::http::StatusCode;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt};
use serde::{Deserialize, Serialize};
use serde_json::json;
use turnpike_cluster::{Cluster, Message};

use super::failures::{self, NoResponse, Query, RESPONSE_TIMEOUT};
use turnpike_control::wire::{Answer, Error};
use turnpike_model::id::{ApiId, StageName};
use turnpike_observe::clock::Clock;
use turnpike_observe::failures::Failure;
use turnpike_observe::request_traces::{RefusalTrace, RequestTrace, RequestTraces};
use turnpike_traffic::execute::explain::{Explain, HEADER};
use turnpike_traffic::stage::Directory;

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

/// The traces and the recent failures of this node, which other nodes can ask for.
pub(super) fn serve(cluster: &Cluster, clock: &Clock, directory: &Directory) -> Explain {
    let keys = std::sync::Arc::new(cluster.key_source("explain/1"));
    let explain = Explain::new(RequestTraces::default(), keys, clock.clone());
    let own = explain.clone();
    cluster.receive(move |_, AskTrace(id)| {
        let trace = own.find(&id).and_then(|trace| serde_json::to_string(&trace).ok());
        async move { trace }
    });
    failures::serve(cluster, &explain, directory.clone());
    explain
}

/// The trace of a request from whichever node has it, or else the record of its failure if the
/// caller `may_see` that.
pub(super) async fn find(
    cluster: &Cluster,
    explain: &Explain,
    id: &str,
    may_see: impl Fn(&Failure) -> bool,
) -> Result<Answer, Error> {
    let ask = async |node| {
        let (query, is_own) = (Query::Request(id.to_owned()), node == cluster.id());
        let trace = if is_own { explain.find(id) } else { trace_of(cluster, node, id).await? };
        if let Some(trace) = trace {
            return Ok(Some(json!({"node": node, "story": trace})));
        }
        let found =
            if is_own { query.run(explain.failures()) } else { query.send(cluster, node).await? };
        let visible = found.into_iter().find(&may_see);
        Ok(visible.map(|it| json!({"node": node, "story": as_trace(&it), "failure": it})))
    };
    if let Ok(Some(found)) = ask(cluster.id()).await {
        return Ok(Answer::json(200, found));
    }
    let mut replies: FuturesUnordered<_> = cluster
        .roster()
        .expected_ids()
        .into_iter()
        .filter(|node| *node != cluster.id())
        .map(|node| ask(node).map(move |reply| (node, reply)))
        .collect();
    let mut silent = BTreeSet::new();
    while let Some((node, reply)) = replies.next().await {
        match reply {
            Ok(Some(found)) => return Ok(Answer::json(200, found)),
            Ok(None) => {}
            Err(NoResponse) => {
                silent.insert(node);
            }
        }
    }
    Err(not_found(id, &silent))
}

async fn trace_of(
    cluster: &Cluster,
    node: u64,
    id: &str,
) -> Result<Option<RequestTrace>, NoResponse> {
    let reply = cluster.send(node, AskTrace(id.to_owned()), RESPONSE_TIMEOUT).await;
    let json = reply.map_err(|_| NoResponse)?;
    json.map(|json| serde_json::from_str(&json).map_err(|_| NoResponse)).transpose()
}

fn not_found(id: &str, silent: &BTreeSet<u64>) -> Error {
    let nodes: Vec<_> = silent.iter().map(u64::to_string).collect();
    let silent = if nodes.is_empty() {
        String::new()
    } else {
        format!(" (nodes that did not respond: {})", nodes.join(", "))
    };
    Error::not_found(format!(
        "No node has a trace of request {id}{silent}. Each node keeps the recent failures \
         of each stage until it restarts; reading them requires turnpike:GetRequestTrace on \
         /failures/API/STAGE. A successful request is traced only if its method has data tracing \
         enabled or it carries the header from `turnpike explain --allow`."
    ))
}

/// A failure as a trace without phases, so that clients can read both in the same way.
fn as_trace(failure: &Failure) -> RequestTrace {
    let failure = failure.clone();
    let status = StatusCode::from_u16(failure.status).ok();
    let refusal = failure.response_type.map(|kind| RefusalTrace {
        response_type: kind.into(),
        // The real message may quote the request.
        message: status.and_then(|it| it.canonical_reason()).unwrap_or_default().to_owned(),
        reason: failure.reason.into(),
    });
    RequestTrace {
        request_id: failure.request_id,
        extended_request_id: failure.extended_request_id,
        api: failure.api,
        stage: failure.stage,
        side: failure.side.into(),
        deployment: failure.deployment,
        verb: failure.verb,
        path: failure.path,
        resource: failure.resource,
        arrived: failure.arrived,
        took_micros: failure.took_micros,
        status: failure.status,
        refusal,
        phases: Vec::new(),
        log: Vec::new(),
    }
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
