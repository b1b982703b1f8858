//! Beyond AWS: groups of connections, and calls that reach many connections at once.
//!
//! ```text
//! POST   /{stage}/@all                              send to all connections of the stage
//! POST   /{stage}/@groups/{group}                   send to those in a group
//! POST   /{stage}/@principals/{principal}           send to those of a principal of an authorizer
//! GET    the same three paths                       count these connections
//! PUT    /{stage}/@groups/{group}/connections/{id}  add a connection to a group
//! DELETE /{stage}/@groups/{group}/connections/{id}  remove it
//! ```
//!
//! Responses contain the result of each node, or why a node has none.

use bytes::Bytes;
use http::StatusCode;
use serde_json::{Map, Value, json};

use super::super::messages::{BroadcastCounts, Command, CommandError, StageKey};
use super::super::router::{ByNode, ConnectionRouter};
use super::super::stage_connections::{Audience, is_group_name};
use super::connection::{check_text, parse};
use super::responses::{Refusal, empty, json as json_reply};
use crate::execute::socket::Message;
use crate::websocket::resume::protocol::Origin;
use turnpike_http::Reply;

/// Sends a message to an audience.
pub(super) async fn send(
    router: &ConnectionRouter,
    stage: StageKey,
    audience: Audience,
    body: Bytes,
) -> Result<Reply, Refusal> {
    check(&audience)?;
    check_text(&body)?;
    let message = Message::Text(body);
    let sent = router.broadcast(&stage, &audience, &message, Origin::default(), None);
    let results = Box::pin(sent).await.map_err(Refusal::failed)?;
    let to_json = |counts: &BroadcastCounts| {
        let BroadcastCounts { delivered, full, gone } = counts;
        json!({"delivered": delivered, "full": full, "gone": gone})
    };
    Ok(json_reply(&by_node(&results, to_json)))
}

/// Counts an audience.
pub(super) async fn count(
    router: &ConnectionRouter,
    stage: StageKey,
    audience: Audience,
) -> Result<Reply, Refusal> {
    check(&audience)?;
    let results = router.count(&stage, &audience).await.map_err(Refusal::failed)?;
    let mut response = by_node(&results, |count| json!({"connections": count}));
    response["connections"] = json!(results.values().flatten().sum::<u64>());
    Ok(json_reply(&response))
}

/// Adds a connection to a group, or removes it.
pub(super) async fn change_membership(
    router: &ConnectionRouter,
    stage: StageKey,
    id: &str,
    command: Command,
) -> Result<Reply, Refusal> {
    if let Command::JoinGroup(group) | Command::LeaveGroup(group) = &command
        && !is_group_name(group)
    {
        return Err(Refusal::failed(CommandError::InvalidGroup));
    }
    router.run(stage, parse(id)?, command).await.map_err(Refusal::failed)?;
    Ok(empty(StatusCode::NO_CONTENT))
}

fn check(audience: &Audience) -> Result<(), Refusal> {
    match audience {
        Audience::Group(group) if !is_group_name(group) => {
            Err(Refusal::bad_request("The group's name is not valid."))
        }
        Audience::All | Audience::Group(_) | Audience::Principal(_) => Ok(()),
    }
}

/// Builds `{"nodes": {"1": …, "3": {"error": "unreachable"}}}`.
fn by_node<T>(results: &ByNode<T>, to_json: impl Fn(&T) -> Value) -> Value {
    let result_to_json = |result: &Result<T, CommandError>| match result {
        Ok(result) => to_json(result),
        Err(CommandError::Busy) => json!({"error": "busy"}),
        Err(CommandError::Unknown) => json!({"error": "unknown"}),
        Err(CommandError::Gone | CommandError::QueueFull | CommandError::InvalidGroup) => {
            json!({"error": "unreachable"})
        }
    };
    let nodes = results.iter().map(|(node, result)| (node.to_string(), result_to_json(result)));
    let nodes: Map<String, Value> = nodes.collect();
    json!({ "nodes": nodes })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_contain_the_result_of_each_node() {
        let results: ByNode<u64> = [
            (1, Ok(5)),
            (2, Err(CommandError::Gone)),
            (3, Err(CommandError::Unknown)),
            (4, Err(CommandError::Busy)),
        ]
        .into();
        let expected = r#"{"nodes":{"1":5,"2":{"error":"unreachable"},"3":{"error":"unknown"},"4":{"error":"busy"}}}"#;
        assert_eq!(by_node(&results, |count| json!(count)).to_string(), expected);
    }
}
