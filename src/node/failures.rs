//! Recent failures across the cluster: any node lists a stage's failures on all nodes.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use turnpike_cluster::{Cluster, Message};

use turnpike_control::wire::{Answer, Error};
use turnpike_observe::failures::{Failure, MAX_PER_STAGE, RecentFailures};
use turnpike_observe::tasks;
use turnpike_traffic::execute::explain::Explain;
use turnpike_traffic::stage::Directory;

/// Timeout for another node's response.
pub(super) const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval between the log lines about a failing integration.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Number of failures in a list, unless the call specifies it.
const DEFAULT_LIMIT: usize = 50;
/// Maximum number of failures in a list.
const MAX_LIMIT: usize = 1000;

/// Requests failures from a node. The reply is a JSON array, so that records can gain fields.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum Query {
    /// The failure with this request ID or extended request ID.
    Request(String),
    /// The newest failures of a stage, optionally only those with a status in a range.
    Stage { api: String, stage: String, statuses: (u16, u16), limit: usize },
}

impl Message for Query {
    const NAME: &'static str = "failures";
    type Reply = String;
}

impl Query {
    /// Returns the matching failures of this node.
    pub(super) fn run(&self, recent: &RecentFailures) -> Vec<Failure> {
        match self {
            Self::Request(id) => recent.find(id).iter().map(|it| Failure::clone(it)).collect(),
            Self::Stage { api, stage, statuses: (from, to), limit } => {
                let all = recent.of_stage(api, stage);
                let matching = all.iter().filter(|it| (from..=to).contains(&&it.status));
                matching.take(MAX_PER_STAGE.min(*limit)).map(|it| Failure::clone(it)).collect()
            }
        }
    }

    /// Returns the matching failures of another node.
    pub(super) async fn send(
        self,
        cluster: &Cluster,
        node: u64,
    ) -> Result<Vec<Failure>, NoResponse> {
        let json = cluster.send(node, self, RESPONSE_TIMEOUT).await.map_err(|_| NoResponse)?;
        serde_json::from_str(&json).map_err(|_| NoResponse)
    }
}

/// A node gave no valid response.
pub(super) struct NoResponse;

/// Serves this node's failures to other nodes, and starts their periodic maintenance.
pub(super) fn serve(cluster: &Cluster, explain: &Explain, directory: Directory) {
    let recent = explain.failures().clone();
    cluster.receive(move |_, query: Query| {
        let json = serde_json::to_string(&query.run(&recent)).unwrap_or_default();
        async move { json }
    });
    let explain = explain.clone();
    tasks::spawn_local(async move {
        loop {
            tokio::time::sleep(LOG_INTERVAL).await;
            explain.failure_log().flush();
            explain.failures().retain(|api, stage| directory.find(api, stage).is_some());
        }
    });
}

/// A failure with the node that recorded it.
#[derive(Serialize)]
struct Listed {
    node: u64,
    #[serde(flatten)]
    failure: Failure,
}

/// Lists the newest failures of a stage. `parameters` are `limit` and `status`.
pub(super) async fn list(
    cluster: &Cluster,
    directory: &Directory,
    (api, stage): (&str, &str),
    parameters: [Option<&str>; 2],
) -> Result<Answer, Error> {
    let (limit, statuses) = (parse_limit(parameters[0])?, parse_status(parameters[1])?);
    if directory.find(api, stage).is_none() {
        return Err(Error::not_found(format!("API {api} has no deployed stage {stage}.")));
    }
    let query = &Query::Stage { api: api.to_owned(), stage: stage.to_owned(), statuses, limit };
    let replies = cluster.ask_all(query, RESPONSE_TIMEOUT).await;
    let replies = replies.read(|json| serde_json::from_str::<Vec<Failure>>(&json).ok());
    let unreachable = replies.silent();
    let mut failures = Vec::new();
    for (node, found) in replies.found {
        failures.extend(found.into_iter().map(|failure| Listed { node, failure }));
    }
    failures.sort_by_key(|it| u64::MAX - it.failure.arrived);
    failures.truncate(limit);
    let body = json!({"failures": failures, "unreachableNodes": unreachable});
    Ok(Answer::json(200, body))
}

fn parse_limit(text: Option<&str>) -> Result<usize, Error> {
    let limit = text.map_or(Some(DEFAULT_LIMIT), |text| text.parse().ok());
    limit
        .filter(|limit| (1..=MAX_LIMIT).contains(limit))
        .ok_or_else(|| Error::bad_request(format!("limit must be a number from 1 to {MAX_LIMIT}")))
}

/// The lowest and the highest status that a filter matches.
fn parse_status(text: Option<&str>) -> Result<(u16, u16), Error> {
    match text.map(|text| (text, text.parse())) {
        None | Some(("", _)) => Ok((0, u16::MAX)),
        Some(("4xx", _)) => Ok((400, 499)),
        Some(("5xx", _)) => Ok((500, 599)),
        Some((_, Ok(status @ 100..=599))) => Ok((status, status)),
        Some(_) => Err(Error::bad_request("status must be 4xx, 5xx or a status code such as 429")),
    }
}
