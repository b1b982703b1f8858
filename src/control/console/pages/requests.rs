//! Request traces, and the recent failures of a stage.

use super::api;
use super::prelude::*;

/// The operation that finds a trace or a failure on any node.
pub(super) const FIND: &str = "turnpike GetRequestTrace GET /_turnpike/requests/{id}";
const FAILURES: &str =
    "turnpike GetRequestTrace GET /_turnpike/failures/{api}/{stage}?status={status}";

/// The request that the parameter `id` names, or else the failures of `api` and `stage`.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (mut page, id) = (Page::new(visit, "Request traces"), visit.query("id").trim());
    page.primary(pass().fields(api::stage_fields(visit).await));
    page.plain(view::filters(visit, &[("id", "Request ID", &[])]));
    if id.is_empty() {
        let body = failures_of_choice(visit).await;
        page.card("Recent failures", Vec::new(), body);
        return Ok(page);
    }
    match visit.call(FIND, json!({"id": id})).await {
        Ok(found) => story(&mut page, &found),
        Err(failure) => page.parts.push(view::problem(&failure)),
    }
    Ok(page)
}

/// The filters for an API and a stage, and the failures of the chosen stage. Without a choice, the
/// first API and its first stage are shown.
async fn failures_of_choice(visit: &Visit) -> Markup {
    // A user who may not list APIs or stages types their names instead.
    let mut apis = api::all(visit).await.unwrap_or_default();
    apis.sort_by_cached_key(|api| api.str("name").to_lowercase());
    let label = |api: &Value| format!("{:.60} ({})", api.str("name"), api.str("id"));
    let labels: Vec<_> = apis.iter().map(label).collect();
    let api_options: Vec<_> =
        apis.iter().zip(&labels).map(|(a, it)| (a.str("id"), &**it)).collect();
    let api = chosen(visit.query("api"), &api_options);
    let stages = api::stage_names::by_id(visit, api).await;
    let stage_options: Vec<_> = stages.iter().map(|name| (&**name, &**name)).collect();
    // After a change of the API, the parameter still names a stage of the previous API.
    let given = Some(visit.query("stage"))
        .filter(|it| stages.is_empty() || stages.iter().any(|name| name == it));
    let stage = chosen(given.unwrap_or_default(), &stage_options);
    let statuses = [("", "All"), ("5xx", "5xx"), ("4xx", "4xx")];
    let filters: [(_, _, &[_]); 3] = [
        ("api", "API", &api_options),
        ("stage", "Stage", &stage_options),
        ("status", "Status", &statuses),
    ];
    html! {
        (view::filters(visit, &filters))
        @if api.is_empty() || stage.is_empty() {
            (view::empty("Choose a deployed stage to see why its recent requests failed."))
        } @else {
            (failures(visit, api, stage).await)
        }
    }
}

fn chosen<'a>(given: &'a str, options: &[(&'a str, &'a str)]) -> &'a str {
    options.first().filter(|_| given.is_empty()).map_or(given, |first| first.0)
}

/// A table of a stage's newest failures, filtered by the parameter `status`.
async fn failures(visit: &Visit, api: &str, stage: &str) -> Markup {
    let input = json!({"api": api, "stage": stage, "status": visit.query("status")});
    let found = match visit.call(FAILURES, input).await {
        Ok(found) => found,
        Err(failure) => return view::problem(&failure),
    };
    let mut rows = found.list("failures").to_vec();
    for row in &mut rows {
        let side = if row["side"] == "canary" { " (canary)" } else { "" };
        row["request"] = format!("{} {}{side}", row.str("verb"), row.str("path")).into();
        row["type"] = row[if row["cause"].is_null() { "responseType" } else { "cause" }].clone();
    }
    let columns = [
        Time("Time", "arrived"),
        Badge("Status", "status"),
        Link("Request", "request", "/requests?id={extendedRequestId}"),
        Id("Type", "type"),
        Shown("Reason", "reason", view::sentence),
    ];
    html! {
        @for node in found.list("unreachableNodes") {
            p.note.warn { "Node " (node.text("")) " did not respond, so its failures are missing." }
        }
        (view::table(visit, &columns, &rows, "No recent failures."))
    }
}

/// A link to the recent failures of a stage.
pub(super) fn failures_link(visit: &Visit, api: &str, stage: &str) -> Markup {
    let href =
        visit.href_of("/requests?api={api}&stage={stage}", &json!({"api": api, "stage": stage}));
    html! { p { a href=(href) { "See why recent requests failed" } } }
}

fn story(page: &mut Page<'_>, found: &Value) {
    let (story, failure) = (&found["story"], &found["failure"]);
    let href = page.visit.href_of("/stages/{api}/{stage}", story);
    let stage = html! {
        @if story.str("api").is_empty() { "None" }
        @else { a href=(href) { (story.str("stage")) } " (" (story.str("side")) ")" }
    };
    page.plain(view::facts(&[
        ("Request", short(&format!("{} {}", story.str("verb"), story.str("path")))),
        ("Request ID", short(story.str("requestId"))),
        ("Status", view::badge(&story.text("status"))),
        ("Stage", stage),
        ("Received", view::time(&story["arrived"])),
        ("Duration (ms)", short(&text::figure(story.number("tookMicros") / 1e3))),
        ("Node", short(&found.text("node"))),
    ]));
    if failure.is_object() {
        let kinds = ["responseType", "cause"].map(|name| failure[name].as_str());
        let why = html! {
            p.note.bad {
                @for kind in kinds.into_iter().flatten() { strong { (kind) ": " } }
                (view::sentence(&failure["reason"]))
            }
            p.muted { "To see every phase, repeat the request with the header from “Trace requests”." }
        };
        page.card("Why this response", Vec::new(), why);
        return;
    }
    // The last step of a rejected request only repeats the reason.
    let mut phases = story.list("phases").to_vec();
    phases.retain(|step| step["phase"] != "refusal");
    let columns = [
        Text("Phase", "phase"),
        Shown("Decision", "decision", view::sentence),
        Figure("Duration (µs)", "tookMicros"),
    ];
    let why = html! {
        @if let Some(kind) = story.at("refusal/responseType").as_str() {
            p.note.bad { strong { (kind) ": " } (view::sentence(story.at("refusal/reason"))) }
        }
        (view::table(page.visit, &columns, &phases, ""))
    };
    page.card("Why this response", Vec::new(), why);
    let log: Vec<_> = story.list("log").iter().map(|line| line.str("")).collect();
    page.card("Log", Vec::new(), view::block(&log.join("\n")));
}

/// The form that gives the header with which requests are traced. It needs `apiId` and `stage`.
pub(super) fn pass() -> Form {
    let operation = "turnpike TraceRequests POST /_turnpike/explain | turnpike explain --allow \
                     {restApiId}/{stageName};";
    Form::new("trace", "Trace requests", operation)
        .about(
            "Creates a header that is valid for ten minutes. Requests to the stage are traced if \
             they include it.",
        )
        .plan(|mut call| {
            let (api, stage) = (&call.input["apiId"], &call.input["stage"]);
            call.input = json!({"restApiId": api, "stageName": stage, "validSeconds": 600});
            Ok(vec![call])
        })
        .show(|_, pass| view::copyable(&format!("{}: {}", pass.str("header"), pass.str("value"))))
}
