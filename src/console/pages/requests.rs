//! The story of a request: what each phase decided.

use super::api;
use super::prelude::*;

/// The operation that finds one on any node.
pub(super) const FIND: &str = "turnpike GetRequestTrace GET /_turnpike/requests/{id}";

/// The story of the request that the parameter `id` names.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let (mut page, id) = (Page::new(visit, "Request traces"), visit.query("id").trim());
    page.primary(pass().fields(api::stage_fields(visit).await));
    page.plain(view::filters(visit, &[("id", "Request ID", &[])]));
    if id.is_empty() {
        page.plain(view::empty(
            "Enter the x-amzn-RequestId of a response, or choose a request ID in the logs. A \
             request is traced if its stage has data tracing enabled, or if it includes the \
             header from “Trace requests”.",
        ));
        return Ok(page);
    }
    match visit.call(FIND, json!({"id": id})).await {
        Ok(found) => story(&mut page, &found["story"], &found.text("node")),
        Err(failure) => page.parts.push(view::problem(&failure)),
    }
    Ok(page)
}

fn story(page: &mut Page<'_>, story: &Value, node: &str) {
    let stage = page.visit.href_of("/stages/{api}/{stage}", story);
    page.plain(view::facts(&[
        ("Request", short(&format!("{} {}", story.str("verb"), story.str("path")))),
        ("Status", view::badge(&story.text("status"))),
        ("Stage", html! { a href=(stage) { (story.str("stage")) } " (" (story.str("side")) ")" }),
        ("Received", view::time(&story["arrived"])),
        ("Duration (ms)", short(&text::figure(story.number("tookMicros") / 1e3))),
        ("Node", short(node)),
    ]));
    let columns = [
        Text("Phase", "phase"),
        Shown("Decision", "decision", view::sentence),
        Figure("Duration (µs)", "tookMicros"),
    ];
    let why = html! {
        @if let Some(kind) = story.at("refusal/responseType").as_str() {
            p.note.bad { strong { (kind) ": " } (view::sentence(story.at("refusal/reason"))) }
        }
        (view::table(page.visit, &columns, story.list("phases"), ""))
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
