//! An API's first page: its problems, and what each stage serves.

use super::undeployed::Undeployed;
use super::{Api, Protocol};
use crate::pages::prelude::*;
use crate::pages::problems;

/// Shows the summary, live. It needs no majority.
pub(crate) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let summary = visit.get(problems::API_SUMMARY).await?;
    let protocol = Protocol::named(summary.str("type"));
    let api = Api { visit, protocol, undeployed: Undeployed::of(visit).await, shown: summary };
    let mut page = api.page(api.shown.str("name")).live();
    page.crumbs.pop();
    page.parts.insert(0, problems::list(visit, &api.shown));
    let stages = api.shown.list("stages");
    for stage in stages {
        let href = visit.href_of("../stages/{name}", stage);
        page.parts.push(html! {
            section.card {
                div.head { h2 { "Stage " a href=(href) { (short(stage.str("name"))) } } }
                (facts(visit, stage))
            }
        });
    }
    if stages.is_empty() {
        page.plain(html! {
            (view::empty("The API has no stage, so nobody can call it. Add routes, and deploy it."))
            p { a.button href=(visit.href(&format!("../{}", super::routes_page(visit)))) { "Edit the routes" } }
        });
    } else if api.shown.number("stageCount") > stages.len() as f64 {
        page.parts.push(html! { p { a href=(visit.href("../stages")) { "See all stages" } } });
    }
    Ok(page)
}

fn facts(visit: &Visit, stage: &Value) -> Markup {
    let item = |item: &Value, page: Option<&str>| {
        let href = page.map(|page| visit.href_of(page, item));
        html! { li { (view::named(&json!({"name": item["text"], "href": href}))) } }
    };
    let list = |name: &str, page: fn(&Value) -> Option<&'static str>| match stage[name].as_array() {
        None => short(""),
        Some(all) if all.is_empty() => short("None"),
        Some(all) => html! { ul.entries { @for it in all { (item(it, page(it))) } } },
    };
    let urls = html! { @for url in stage.list("urls") { (view::copyable(url.str(""))) } };
    let deployment = html! {
        a href=(visit.href_of("../stages/{name}/history", stage)) { (short(stage.str("deploymentId"))) }
        @if stage["canaryDeploymentId"].is_string() {
            ", with the canary "
            a href=(visit.href_of("../stages/{name}/canary", stage)) { (stage.str("canaryDeploymentId")) }
        }
    };
    let change = &stage["lastChange"];
    view::facts(&[
        ("URL", if stage.list("urls").is_empty() { short("None") } else { urls }),
        ("Health", view::badge(stage.str("health"))),
        ("Backends", list("backends", |it| (it["type"] == "pool").then_some("/backends/{name}"))),
        ("Protection", list("protection", |_| None)),
        ("Plans", list("plans", |_| Some("/plans/{id}"))),
        ("Deployment", if stage["deploymentId"].is_null() { short("None") } else { deployment }),
        ("Last change", if change.is_null() { short("") } else { problems::change(change) }),
    ])
}
