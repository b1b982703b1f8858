//! Beyond AWS: `GET /{stage}/@connections` lists connections, sorted by node and then by id.
//! Resumable connections follow the others.
//!
//! `group`, `principal` and `sourceIp` filter them. `limit` is the size of a page, and `nextToken`
//! requests the next one. `connectionId` requests a single connection.

use serde_json::{Value, json};
use turnpike_cluster::NodeId;

use super::super::messages::{Command, ConnectionInfo, ListQuery, Listed, Resumption, StageKey};
use super::super::router::ConnectionRouter;
use super::super::stage_connections::Audience;
use super::connection::{parse, timestamp};
use super::responses::{Refusal, json as json_reply};
use turnpike_http::Reply;
use turnpike_mapping::query::Query;
use turnpike_model::connection::ConnectionId;

/// Default number of connections in a page.
const DEFAULT_LIMIT: usize = 100;
/// Maximum number of connections in a page.
const MAX_LIMIT: usize = 1000;

/// The parameters of a request.
#[derive(Debug, PartialEq)]
struct Parameters {
    audience: Audience,
    source: Option<Box<str>>,
    limit: usize,
    after: Option<ConnectionId>,
}

/// Lists connections.
pub(super) async fn list(
    router: &ConnectionRouter,
    stage: StageKey,
    query: Option<&str>,
) -> Result<Reply, Refusal> {
    let query = Query::parse(query.unwrap_or_default());
    if let Some(id) = query.last("connectionId") {
        let described = router.run(stage, parse(id)?, Command::Describe).await;
        let connection = described.map_err(Refusal::failed)?;
        let connections: Vec<_> = connection.iter().map(to_json).collect();
        return Ok(json_reply(&json!({ "connections": connections })));
    }
    let Parameters { audience, source, limit, after } = parse_parameters(&query)?;
    let first = after.map_or(0, |id| NodeId::from(id.node()));
    let (mut connections, mut unreachable, mut last) = (Vec::new(), Vec::new(), None);
    for (node, responder) in router.holders(&stage).split_off(&first) {
        let after = after.filter(|_| node == first);
        let (audience, source) = (audience.clone(), source.clone());
        let left = limit - connections.len();
        let query = ListQuery { audience, source, after, limit: left };
        match router.list(node, stage.clone(), query).await {
            Ok(page) => {
                last = page.last().map(|(info, _)| info.id).or(last);
                connections.extend(page.iter().map(to_json));
            }
            Err(_) if unreachable.contains(&responder) => {}
            Err(_) => unreachable.push(responder),
        }
        if connections.len() >= limit {
            break;
        }
    }
    let mut response = json!({ "connections": connections });
    if let (Some(last), true) =
        (last, response["connections"].as_array().is_some_and(|all| all.len() >= limit))
    {
        response["nextToken"] = json!(last.to_string());
    }
    if !unreachable.is_empty() {
        response["unreachable"] = json!(unreachable);
    }
    Ok(json_reply(&response))
}

fn parse_parameters(query: &Query<'_>) -> Result<Parameters, Refusal> {
    let text = |name: &str| query.last(name).filter(|value| !value.is_empty());
    let audience = match (text("group"), text("principal")) {
        (Some(_), Some(_)) => {
            return Err(Refusal::bad_request("Specify either group or principal, not both."));
        }
        (Some(group), None) => Audience::Group(Box::from(group)),
        (None, Some(principal)) => Audience::Principal(Box::from(principal)),
        (None, None) => Audience::All,
    };
    let limit = text("limit").map_or(Some(DEFAULT_LIMIT), |text| text.parse().ok());
    let limit = limit.filter(|limit| (1..=MAX_LIMIT).contains(limit));
    let limit = limit.ok_or_else(|| {
        Refusal::bad_request(&format!("limit must be a number from 1 to {MAX_LIMIT}."))
    })?;
    let after = text("nextToken").map(parse).transpose()?;
    Ok(Parameters { audience, source: text("sourceIp").map(Box::from), limit, after })
}

fn to_json((info, resumption): &Listed) -> Value {
    let ConnectionInfo { id, description, groups } = info;
    let mut shown = json!({
        "connectionId": id.to_string(),
        "node": id.node(),
        "connectedAt": timestamp(description.connected_at),
        "lastActiveAt": timestamp(description.last_active_at),
        "sourceIp": description.source,
        "userAgent": description.user_agent,
        "principalId": description.principal,
        "groups": groups,
        "messages": {"in": description.messages_in, "out": description.messages_out},
        "bytes": {"in": description.bytes_in, "out": description.bytes_out},
    });
    if let Some(Resumption { node, resumes, queued }) = *resumption {
        let state = match (node, resumes) {
            (None, _) => "waiting",
            (Some(_), 0) => "connected",
            (Some(_), _) => "resumed",
        };
        shown["node"] = json!(node);
        shown["resume"] = json!({"state": state, "count": resumes, "queued": queued});
    }
    shown
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parameters_are_parsed() {
        let id = ConnectionId::random(2);
        let token = format!("limit=5&nextToken={id}&group=a%20b&sourceIp=192.0.2.1");
        for (query, expected) in [
            (
                "",
                Some(Parameters {
                    audience: Audience::All,
                    source: None,
                    limit: DEFAULT_LIMIT,
                    after: None,
                }),
            ),
            (
                &*token,
                Some(Parameters {
                    audience: Audience::Group("a b".into()),
                    source: Some("192.0.2.1".into()),
                    limit: 5,
                    after: Some(id),
                }),
            ),
            (
                "principal=ann",
                Some(Parameters {
                    audience: Audience::Principal("ann".into()),
                    source: None,
                    limit: DEFAULT_LIMIT,
                    after: None,
                }),
            ),
            ("principal=ann&group=x", None),
            ("limit=0", None),
            ("limit=1001", None),
            ("limit=x", None),
            ("nextToken=x", None),
        ] {
            assert_eq!(parse_parameters(&Query::parse(query)).ok(), expected, "{query}");
        }
    }
}
