//! The WebSocket connections of a stage on all nodes, live.

use crate::pages::prelude::*;

fn operation(verb: &str, rest: &str) -> String {
    format!("apigatewaymanagementapi Manage {verb} /_aws/execute-api/{{api}}/{{stageName}}/{rest}")
}

/// Lists them, sends to them and closes them.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (api, _, mut page) = super::open(visit).await?;
    let filters: [view::Filter<'_>; 3] =
        [("group", "Group", &[]), ("principal", "Principal", &[]), ("sourceIp", "Source IP", &[])];
    let mut asked = json!({"limit": view::ROWS, "nextToken": visit.query("from")});
    filters.iter().for_each(|(name, ..)| asked[name] = visit.query(name).into());
    let columns = [
        Id("Connection", "connectionId"),
        Text("Node", "node"),
        Text("Resume", "resume/state"),
        Text("Queued", "resume/queued"),
        Time("Connected", "connectedAt"),
        Text("Source IP", "sourceIp"),
        Text("Principal", "principalId"),
        Text("Groups", "groups"),
        Figure("Messages in", "messages/in"),
        Figure("Messages out", "messages/out"),
        Act("Send", "connectionId", "send"),
        Act("Close", "connectionId", "close"),
    ];
    let advice = format!(
        "No connections. Clients that connect to {} appear here.",
        api.url(visit.name("stageName"))
    );
    let found = visit.call(&operation("GET", "@connections"), asked).await.map(|found| {
        html! {
            (view::table(visit, &columns, found.list("connections"), &advice))
            (view::silent(&found["unreachable"]))
            (view::more(visit, found.str("nextToken")))
        }
    });
    let found = found.unwrap_or_else(|it| view::problem(&it));
    page.plain(html! { (view::filters(visit, &filters)) (found) });
    let form = |id, title, verb, rest: &str| {
        let rest = rest.replace('|', "| turnpike connections {api} {stageName}");
        Form::new(id, title, &operation(verb, &rest))
    };
    let message = || vec![Code.of("data", "Message").required()];
    let one = json!({"id": visit.on()});
    let send =
        form("send", "Send message", "POST", "@connections/{id} @data | send {data} --to {id}");
    page.offer(send.with(one.clone()).fields(message()));
    page.offer(
        form("close", "Close connection", "DELETE", "@connections/{id} | close {id}").with(one),
    );
    let all = form("all", "Send to all", "POST", "@all @data | send {data} --all");
    page.action(all.fields(message()).confirm(visit.name("stageName")).show(delivered));
    Ok(page.live())
}

fn delivered(_: &Call, answer: &Value) -> Markup {
    html! {
        @for (node, told) in answer.entries("nodes") {
            @if let Some(error) = told["error"].as_str() {
                p.note.bad { "Node " (node) ": " (error) }
            }
            @else {
                p.note.good {
                    "Node " (node) ": delivered to " (told.text("delivered")) " connection(s)."
                }
            }
        }
    }
}
