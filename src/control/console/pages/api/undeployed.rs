//! The marks for changes that stages do not serve yet, and the differences themselves.

use std::collections::HashMap;

use crate::pages::prelude::*;

/// Compares two deployments (`from`, `to`), a stage with the API (`stageName`), or all stages.
pub(in crate::pages) const COMPARE: &str =
    "turnpike GetDeployments GET /_turnpike/deployments/{api}";
/// Maximum number of stages that the banner names.
const MAX_NAMED: usize = 5;
/// Maximum number of changed items that are shown.
const MAX_ITEMS: usize = 200;
/// Maximum length that is shown of a value, in characters.
const MAX_VALUE: usize = 4000;

/// The undeployed changes of an API. It has none if the user may not read them.
pub(in crate::pages) struct Undeployed {
    /// The stages that lack changes, with the number of changed items.
    stages: Vec<(String, u64)>,
    /// For each changed item, such as `GET /pets` or `route $default`, indexes into `stages`.
    items: HashMap<String, Vec<usize>>,
}

impl Undeployed {
    /// Reads them for the API that the page's path names.
    pub(super) async fn of(visit: &Visit) -> Self {
        let found = visit.get(COMPARE).await.unwrap_or_default();
        let (mut stages, mut items) = (Vec::new(), HashMap::<_, Vec<_>>::new());
        for stage in found.list("stages").iter().filter(|stage| stage["count"] != 0) {
            for item in stage.list("changed") {
                items.entry(item.text("")).or_default().push(stages.len());
            }
            stages.push((stage.text("stageName"), stage["count"].as_u64().unwrap_or_default()));
        }
        Self { stages, items }
    }

    /// The number of changed items that a stage does not serve.
    pub(in crate::pages) fn count(&self, stage: &str) -> u64 {
        self.stages.iter().find(|(name, _)| name == stage).map_or(0, |(_, count)| *count)
    }

    /// The banner for the pages of the API. On the pages of a stage, it covers only that stage.
    pub(super) fn banner(&self, visit: &Visit) -> Option<Markup> {
        let own = visit.name("stageName");
        let stages: Vec<_> =
            self.stages.iter().filter(|(name, _)| own.is_empty() || name == own).collect();
        let history = |name: &str| {
            visit.href_of("/{apis}/{api}/stages/{stageName}/history", &json!({"stageName": name}))
        };
        (!stages.is_empty()).then(|| {
            html! {
                p.note.warn.undeployed {
                    strong { "Undeployed changes." } " Review them for "
                    @for (at, (name, count)) in stages.iter().take(MAX_NAMED).enumerate() {
                        @if at > 0 { ", " }
                        a href=(history(name)) { (short(name)) " (" (items(*count)) ")" }
                    }
                    @if stages.len() > MAX_NAMED { " and " (stages.len() - MAX_NAMED) " more" }
                    "."
                }
            }
        })
    }

    /// A sentence that names the stages that do not serve an item, or an empty string.
    pub(in crate::pages) fn status(&self, item: &str) -> String {
        let Some(stages) = self.items.get(item) else { return String::new() };
        let names: Vec<_> = stages.iter().map(|at| self.stages[*at].0.as_str()).collect();
        format!("Not deployed to {}", names.join(", "))
    }

    /// A small mark for an item in a tree, if it has undeployed changes.
    pub(in crate::pages) fn mark(&self, item: &str) -> Markup {
        let status = self.status(item);
        html! {
            @if !status.is_empty() { span.changed title=(status) { span.unseen { " " (status) } } }
        }
    }

    /// A badge with the [status](Self::status) of an item, if it has undeployed changes.
    pub(in crate::pages) fn badge(&self, item: &str) -> Markup {
        pending(&self.status(item).into())
    }
}

/// A string as a badge for undeployed changes, unless it is empty.
pub(in crate::pages) fn pending(status: &Value) -> Markup {
    let status = text::clipped(status.str(""), 60);
    html! { @if !status.is_empty() { span.badge.warn.pending { (status) } } }
}

/// A number of changed items.
pub(in crate::pages) fn items(count: u64) -> String {
    format!("{count} {}", if count == 1 { "item" } else { "items" })
}

/// The differences of a comparison, grouped by item, or `advice` if there are none.
pub(in crate::pages) fn differences(found: &Value, advice: &str) -> Markup {
    let all = found.list("differences").chunk_by(|one, other| {
        one["of"] == other["of"] && one["opensAccess"] == other["opensAccess"]
    });
    let all: Vec<_> = all.collect();
    html! {
        @if all.is_empty() { (view::empty(advice)) } @else {
            ul.differences { @for item in all.iter().take(MAX_ITEMS) { li { (of_item(item)) } } }
        }
        @if all.len() > MAX_ITEMS || found["isTruncated"] == true {
            p.note.warn { "There are more differences than this page can show." }
        }
    }
}

fn of_item(differences: &[Value]) -> Markup {
    let first = &differences[0];
    let name = html! {
        code { (short(first.str("of"))) }
        @if first["opensAccess"] == true { " " span.badge.warn { "may let someone in" } }
    };
    if first.str("member").is_empty() {
        let change = if first["before"].is_null() { "added" } else { "removed" };
        return html! { details { summary { (view::badge(change)) " " (name) } (values(first)) } };
    }
    html! {
        p { (view::badge("changed")) " " (name) }
        dl { @for difference in differences {
            dt { code { (short(difference.str("member"))) } } dd { (values(difference)) }
        } }
    }
}

fn values(difference: &Value) -> Markup {
    let shown = |value: &Value| match value {
        Value::String(text) if !text.is_empty() => text::clipped(text, MAX_VALUE),
        other => text::clipped(&format!("{other:#}"), MAX_VALUE),
    };
    html! {
        @if let Some(before) = difference.get("before") {
            del.bad { span.unseen { "Before: " } (shown(before)) }
        }
        @if let Some(after) = difference.get("after") {
            ins.good { span.unseen { "After: " } (shown(after)) }
        }
    }
}
