//! The audit trail: who has changed what.

use std::collections::{BTreeMap, BTreeSet};

use futures_util::future::join_all;

use super::prelude::*;
use super::{api, keys, links};

const ATTRIBUTES: &[(&str, &str)] = &[
    ("EventName", "Event name"),
    ("Username", "User name"),
    ("ResourceName", "Resource"),
    ("EventSource", "Service"),
    ("AccessKeyId", "Access key"),
];

const PLAN: &str = "AWS::ApiGateway::UsagePlan";
const KEY: &str = "AWS::ApiGateway::ApiKey";
/// Maximum number of resources that are shown for one event.
const MAX_RESOURCES: usize = 3;

/// The names of APIs, usage plans and API keys by their IDs, each with the address of its page.
type Names = BTreeMap<String, Value>;

/// The latest events whose attribute `by` is `q`.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (mut page, wanted) = (Page::new(visit, "Audit trail"), visit.query("q").trim());
    let mut asked = visit.given(&[("NextToken", "from")]);
    // A search reads the whole trail, so it is not repeated.
    page.is_live = wanted.is_empty();
    if !wanted.is_empty() {
        let key = visit.parameters["by"].as_str().unwrap_or(ATTRIBUTES[0].0);
        asked["LookupAttributes"] = json!([{"AttributeKey": key, "AttributeValue": wanted}]);
    }
    let found = visit.call("cloudtrail LookupEvents", asked).await?;
    let mut rows = found.list("Events").to_vec();
    rows.iter_mut().for_each(expand);
    let names = names(visit, &rows).await;
    for row in &mut rows {
        row["shown"] = resources(visit, row, &names);
        let is_user = row.at("record/userIdentity/type") == "IAMUser";
        let href = is_user.then(|| visit.href_of("/access/users/{Username}", row));
        row["user"] = json!({"name": row["Username"], "href": href});
    }
    let columns = [
        Time("Time", "EventTime"),
        Shown("Event", "record", record),
        Shown("User", "user", view::named),
        Shown("Resources", "shown", resource_links),
        Text("Source IP", "record/sourceIPAddress"),
    ];
    let filters: [view::Filter<'_>; 2] =
        [("by", "Look up by", ATTRIBUTES), ("q", "Exact value", &[])];
    let advice = "No events found. Every change is recorded here.";
    page.paged(&filters, &columns, &rows, advice, found.str("NextToken"));
    Ok(page)
}

/// Parses an event's record. An action on a rollout gets its API and stage as resources.
fn expand(event: &mut Value) {
    event["record"] = event.str("CloudTrailEvent").parse().unwrap_or_default();
    if let Some((api, stage, _)) = deployment_action(&event["record"]) {
        event["stage"] = json!({"api": api, "name": stage});
        event["Resources"] = json!([{"ResourceType": links::APIS[0], "ResourceName": api}]);
    }
}

/// The API, the stage and a description of a `ManageDeployments` event, whose name is only the
/// permission that these actions share.
fn deployment_action(record: &Value) -> Option<(String, String, &'static str)> {
    let path = record.str("requestParameters/path").strip_prefix('/');
    let parts: Vec<_> =
        path.filter(|_| record["eventName"] == "ManageDeployments")?.split('/').collect();
    let [kind, api, stage, action @ ..] = &parts[..] else { return None };
    let description = match (*kind, action) {
        ("deployments", ["rollback"]) => "Roll back stage",
        ("rollouts", []) => "Start rollout",
        ("rollouts", ["pause"]) => "Pause rollout",
        ("rollouts", ["resume"]) => "Resume rollout",
        ("rollouts", ["promote"]) => "Promote canary",
        ("rollouts", ["rollback"]) => "Roll back canary",
        ("rollouts", ["set"]) => "Set canary traffic",
        _ => return None,
    };
    Some((text::decoded(api), text::decoded(stage), description))
}

fn listed(event: &Value) -> Vec<[&str; 2]> {
    event
        .list("Resources")
        .iter()
        .map(|it| [it.str("ResourceType"), it.str("ResourceName")])
        .collect()
}

/// Looks up the names that these events need, as far as the user may.
async fn names(visit: &Visit, events: &[Value]) -> Names {
    let all: BTreeSet<_> =
        events.iter().flat_map(|it| listed(it).into_iter().take(MAX_RESOURCES)).collect();
    let ids = |wanted: &'static str| all.iter().filter(move |it| it[0] == wanted).map(|it| it[1]);
    let (mut names, has) = (Names::new(), |kind| ids(kind).next().is_some());
    let mut add = |items: Vec<Value>, template: &str| {
        let named = |it: &Value| json!({"name": it["name"], "href": visit.href_of(template, it)});
        names.extend(items.iter().map(|it| (it.text("id"), named(it))));
    };
    if links::APIS.into_iter().any(has) {
        add(api::all(visit).await.unwrap_or_default(), "/{apis}/{id}");
    }
    if has(PLAN) {
        add(visit.all(keys::PLANS).await.unwrap_or_default(), "/plans/{id}");
    }
    let found = join_all(ids(KEY).map(|id| visit.call(keys::GET, json!({"apiKey": id})))).await;
    add(found.into_iter().flatten().collect(), "/keys/{id}");
    names
}

/// The resources of an event, each with `kind`, `name` and, unless it was deleted, `href`.
fn resources(visit: &Visit, event: &Value, names: &Names) -> Value {
    let (all, is_deletion) = (listed(event), event.str("EventName").starts_with("Delete"));
    let shown = |[kind, id]: &[&str; 2]| {
        let has_name = links::APIS.contains(kind) || [PLAN, KEY].contains(kind);
        let href = links::href(visit, kind, id, &all).filter(|_| !has_name && !is_deletion);
        let mut shown = json!({"name": id, "href": href});
        if let Some(named) = names.get(*id).filter(|_| has_name) {
            shown["href"] = named["href"].clone();
            shown["name"] = named["name"].as_str().unwrap_or(id).into();
        }
        let is_api = links::APIS.contains(kind);
        shown["kind"] = if is_api { Some("API") } else { kind.rsplit("::").next() }.into();
        shown
    };
    let stage = event.get("stage").map(|it| {
        let href = visit.href_of("/stages/{api}/{name}", it);
        json!({"kind": "Stage", "name": it["name"], "href": href})
    });
    all.iter().take(MAX_RESOURCES).map(shown).chain(stage).collect()
}

fn resource_links(all: &Value) -> Markup {
    html! {
        @if all.list("").is_empty() { (short("")) }
        @for it in all.list("") { div { small { (it.str("kind")) } " " (view::named(it)) } }
    }
}

fn record(record: &Value) -> Markup {
    let name = deployment_action(record).map_or(record.str("eventName"), |(.., name)| name);
    html! {
        details {
            summary {
                (short(name)) " "
                @let given = &record["requestParameters"];
                @if given["turnpike-dry-run"] == "true" || given.text("dryRun") == "true" {
                    (view::badge("dry run"))
                }
                @if let Some(error) = record["errorCode"].as_str() { span.badge.bad { (error) } }
            }
            (view::block(&format!("{record:#}")))
        }
    }
}
