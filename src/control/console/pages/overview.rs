//! The first page: the current problems, and then traffic, rollouts and nodes, live.

use super::metrics::{self, Graph};
use super::prelude::*;
use super::{alarms, apis, nodes, problems};
use crate::view::chart::Event;

/// Maximum number of APIs of each version in the charts, and of stages in the table.
const MAX_SHOWN: usize = 20;
const LATENCY: Graph =
    ("Latency of the slowest API (ms)", &[("Median", "Latency", "p50"), ("p99", "Latency", "p99")]);
const CANARY: &str = "/{apis}/{apiId}/stages/{stage}/canary";
const ROLLOUTS: [view::Column<'_>; 6] = [
    Link("Stage", "label", CANARY),
    Badge("State", "state"),
    Id("Deployment", "deploymentId"),
    Figure("Canary traffic (%)", "percentTraffic"),
    Time("Last decision", "decidedAt"),
    Shown("Reason", "", view::rollout_reason),
];
/// Maximum number of rollbacks that get a banner.
const MAX_BANNERS: usize = 3;

/// Shows as much as the person may see.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Overview").live();
    page.buttons.push(apis::button(visit));
    let activity = visit.get("turnpike GetActivity GET /_turnpike/activity");
    let problems = visit.get("turnpike GetProblems GET /_turnpike/problems");
    let (activity, status, problems) = tokio::join!(activity, nodes::status(visit), problems);
    page.parts.push(activity.as_ref().map_or_else(view::problem, tiles));
    let activity = activity.unwrap_or_default();
    let busiest = activity.list("stages").chunks(MAX_SHOWN).next().unwrap_or_default();
    // Without a majority lists would wait in vain, and the page has something else to say.
    let can_list = status.as_ref().map_or(true, nodes::has_majority);
    let few = if can_list { few_apis(visit).await } else { None };
    let rollouts = if can_list { rollouts(visit).await } else { Vec::new() };
    if few.as_ref().is_some_and(Vec::is_empty) {
        page.card("Your first API in three steps", Vec::new(), first_steps(visit));
    } else {
        let title = if few.is_some() { "Traffic" } else { "Traffic of the busiest APIs" };
        let both = |it: &Value| [json!({"ApiName": it["name"]}), json!({"ApiId": it["api"]})];
        let sources = few.unwrap_or_else(|| busiest.iter().flat_map(both).collect());
        let graphs = [metrics::REQUESTS, metrics::ERRORS, LATENCY];
        let events: Vec<_> = rollouts.iter().flat_map(events).collect();
        let charts = metrics::charts_with(visit, metrics::NAMESPACE, &sources, &graphs, &events);
        page.part(title, Vec::new(), charts.await);
        let columns = [
            Link("API", "name", "/stages/{api}/{stage}"),
            Text("Stage", "stage"),
            Figure("Requests/s", "requestsPerSecond"),
            Figure("4xx/s", "clientErrorsPerSecond"),
            Figure("5xx/s", "serverErrorsPerSecond"),
            Figure("Median (ms)", "p50Millis"),
            Figure("p99 (ms)", "p99Millis"),
        ];
        let advice =
            "No requests in the last five seconds. Stages appear here when they receive traffic.";
        page.table("Busiest stages", Vec::new(), &columns, busiest, advice);
    }
    if !rollouts.is_empty() {
        page.table("Rollouts in progress or in the last day", Vec::new(), &ROLLOUTS, &rollouts, "");
    }
    let ringing = if can_list { alarms::ringing(visit).await } else { Markup::default() };
    let problems = problems.map_or_else(|it| view::problem(&it), |it| problems::list(visit, &it));
    page.parts
        .insert(0, html! { div.parts { (problems) (ringing) (rollbacks(visit, &rollouts)) } });
    let members = status.map(|it| {
        html! { (nodes::health(&it)) (view::table(visit, &nodes::COLUMNS, it.list("members"), "")) }
    });
    page.part("Nodes", Vec::new(), members);
    Ok(page)
}

/// The rollouts that are in progress or ended in the last day, each with its API's name.
async fn rollouts(visit: &Visit) -> Vec<Value> {
    let found = visit.get("turnpike ListRollouts GET /_turnpike/rollouts").await;
    let mut all = found.unwrap_or_default().list("rollouts").to_vec();
    all.retain(|it| {
        let age = visit.host.now() - view::seconds(&it["decidedAt"]).unwrap_or_default();
        age < view::DAY || matches!(it.str("state"), "running" | "paused")
    });
    for rollout in &mut all {
        let (id, is_rest) = (rollout.text("apiId"), rollout["isRest"] == true);
        let operation = match is_rest {
            true => "apigateway GetRestApi GET /restapis/{id}",
            false => "apigatewayv2 GetApi GET /v2/apis/{id}",
        };
        let api = visit.call(operation, json!({"id": id})).await.unwrap_or_default();
        let name = text::clipped(api["name"].as_str().unwrap_or(&id), 40);
        rollout["label"] = format!("{name} / {}", rollout.str("stage")).into();
        rollout["apis"] = if is_rest { "restapis" } else { "apis" }.into();
    }
    all
}

/// The start of a rollout, and its end if it has ended.
fn events(rollout: &Value) -> Vec<Event> {
    let event = |time: &str, action: &str| {
        let text = format!("{}: rollout {}", rollout.str("label"), action.replace('-', " "));
        Some((view::seconds(&rollout[time])?, text))
    };
    let end = event("decidedAt", rollout.str("state")).filter(|_| rollout["state"] != "running");
    event("startedAt", "started").into_iter().chain(end).collect()
}

fn rollbacks(visit: &Visit, rollouts: &[Value]) -> Markup {
    let all = rollouts.iter().filter(|rollout| rollout["state"] == "rolled-back");
    html! {
        @for rollout in all.take(MAX_BANNERS) {
            p.note.warn {
                a href=(visit.href_of(CANARY, rollout)) { strong { (short(rollout.str("label"))) } }
                " was rolled back at " (view::time(&rollout["decidedAt"])) ": "
                (view::sentence(rollout.get("summary").filter(|it| it.is_string()).unwrap_or(&rollout["reason"])))
            }
        }
    }
}

fn tiles(activity: &Value) -> Markup {
    let of = |name| activity.list("nodes").iter().filter_map(move |node| node.at(name).as_f64());
    let sum = |name| text::figure(of(name).sum());
    let worst =
        |name| of(name).reduce(f64::max).map_or("–".to_owned(), |it| text::figure(it) + " ms");
    view::tiles(&[
        ("Requests per second", sum("requestsPerSecond")),
        ("4xx per second", sum("clientErrorsPerSecond")),
        ("5xx per second", sum("serverErrorsPerSecond")),
        ("p99 latency (slowest node)", worst("p99Millis")),
    ])
}

/// The dimensions of all APIs, if they are few and may be listed.
async fn few_apis(visit: &Visit) -> Option<Vec<Value>> {
    let rest = visit.call("apigateway GetRestApis GET /restapis", json!({"limit": MAX_SHOWN}));
    let rest = rest.await.ok().filter(|page| page["position"].is_null())?;
    let others = visit.call("apigatewayv2 GetApis GET /v2/apis", json!({"maxResults": MAX_SHOWN}));
    let others = others.await.ok().filter(|page| page["nextToken"].is_null())?;
    let rest = rest.list("item").iter().map(|api| json!({"ApiName": api["name"]}));
    let others = others.list("items").iter().map(|api| json!({"ApiId": api["apiId"]}));
    Some(rest.chain(others).collect())
}

fn first_steps(visit: &Visit) -> Markup {
    html! {
        ol.steps {
            li {
                a href=(visit.href("/apis/new?do=rest")) { "Build a REST API" }
                " and give it a name."
            }
            li { "Create and test a method that calls your backend or returns a mock response." }
            li { "Deploy the API. The stage page shows the invoke URL." }
        }
    }
}
