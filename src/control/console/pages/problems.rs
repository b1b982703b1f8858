//! The list of current problems, with which the overview and an API's page start.

use super::prelude::*;

/// The operation that summarizes the API of a page, with its problems.
pub(super) const API_SUMMARY: &str = "turnpike GetApiSummary GET /_turnpike/apis/{api}";
/// Number of problems that are shown until the user asks for all.
const MAX_SHOWN: usize = 6;

/// The problems of a response, the most urgent first.
pub(super) fn list(visit: &Visit, response: &Value) -> Markup {
    let all = response.list("problems");
    let limit = if visit.query("problems") == "all" { all.len() } else { MAX_SHOWN };
    html! {
        section.problems aria-label="Current problems" {
            @if all.is_empty() && response.list("gaps").is_empty() {
                p.note.good { strong { "No current problems." } }
            } @else if all.is_empty() {
                p.note.plain { "No problems were found, but the list may be incomplete." }
            }
            @for problem in all.iter().take(limit) { (entry(visit, problem)) }
            @if all.len() > limit {
                p { a href=(visit.with(&[("problems", "all")])) { "Show all " (all.len()) " problems" } }
            }
            @for gap in response.list("gaps") { p.muted { (text::capitalized(gap.str(""))) "." } }
        }
    }
}

/// The problems of the stage that the path names. Nothing if it has none, or if the user may not
/// read its API.
pub(super) async fn of_stage(visit: &Visit) -> Option<Markup> {
    let mut summary = visit.get(API_SUMMARY).await.ok()?;
    let is_own = |it: &Value| it["stage"].is_null() || it["stage"] == visit.name("stageName");
    let all = summary["problems"].as_array_mut()?;
    all.retain(is_own);
    (!all.is_empty()).then(|| list(visit, &summary))
}

fn entry(visit: &Visit, problem: &Value) -> Markup {
    let nodes = problem.text("nodes");
    let on = if problem.list("nodes").len() == 1 { ", on node " } else { ", on nodes " };
    html! {
        article.problem.(problem.str("severity")) {
            p { (view::badge(problem.str("severity"))) " " strong { (view::sentence(&problem["summary"])) } }
            dl {
                @if problem["detail"].is_string() {
                    dt { "Cause" } dd { (view::sentence(&problem["detail"])) }
                }
                dt { "Since" }
                dd { (view::time(&problem["since"])) @if !nodes.is_empty() { (on) (nodes) } }
                @if problem["change"].is_object() { dt { "After" } dd { (change(&problem["change"])) } }
                dt { "Next" }
                dd {
                    (view::sentence(&problem["next"]))
                    @if let Some((label, page)) = link(problem) {
                        " " a href=(visit.href_of(page, problem)) { (label) }
                    }
                }
            }
        }
    }
}

/// A change with its author and its time.
pub(super) fn change(change: &Value) -> Markup {
    html! {
        (short(&text::capitalized(change.str("what"))))
        @if change["by"].is_string() { ", by " (short(change.str("by"))) }
        ", at " (view::time(&change["at"]))
    }
}

/// The label and the address of the page that shows more.
fn link(problem: &Value) -> Option<(&'static str, &'static str)> {
    Some(match problem.str("kind") {
        "closed-routes" | "failing-stage" => {
            ("See the failed requests", "/requests?api={api}&stage={stage}")
        }
        "held-rollout" => ("Open the rollout", "/stages/{api}/{stage}%2FCanary"),
        // Only a declared pool has a command, and a page.
        "unhealthy-target" if problem["command"].is_string() => {
            ("Open the pool", "/backends/{pool}")
        }
        "unhealthy-target" | "certificate-file" => return None,
        "domain-certificate" => ("See the certificates", "/certificates"),
        "client-certificate" => ("See the client certificates", "/client-certificates"),
        "invalid-web-acl" | "unenforced-rule" => ("See the web ACLs", "/web-acls"),
        "ignored-setting" => ("Review the warnings", "/warnings"),
        _ => ("See the nodes", "/nodes"),
    })
}
