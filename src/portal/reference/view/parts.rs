//! The state of one rendered section, and the small elements that all sections use.

use std::cell::Cell;

use maud::{Markup, PreEscaped, html};
use serde_json::Value;

use crate::budget::Budget;
use crate::document::pieces;
use crate::markdown::{is_safe_link, markdown, plain_text};
use turnpike_model::rest::Verb;
use turnpike_model::text::clip;

/// Maximum length of a name or a value in a label, in bytes.
const MAX_LABEL: usize = 200;
/// The approximate size of the markup around one row, in bytes.
pub(super) const ROW_BYTES: usize = 200;

/// Settings for rendering an operation.
#[derive(Clone, Copy, Debug)]
pub struct Options<'a> {
    /// Replaces the document's server URL.
    pub base_url: Option<&'a str>,
    /// Replaces the title.
    pub title: Option<&'a str>,
    /// Markdown that replaces the description.
    pub body: Option<&'a str>,
    /// The level of the title's heading. The default is 1.
    pub heading: u8,
}

impl Default for Options<'_> {
    fn default() -> Self {
        Self { base_url: None, title: None, body: None, heading: 1 }
    }
}

/// The state of one operation, route or model while it is rendered.
pub(super) struct Section<'a> {
    pub(super) document: &'a Value,
    pub(super) budget: Budget,
    /// The element ID, which is also the prefix of the IDs inside the section.
    pub(super) id: String,
    /// The level of the title's heading.
    pub(super) level: u8,
    tab_groups: Cell<usize>,
}

impl<'a> Section<'a> {
    pub(super) fn new(document: &'a Value, id: String, level: u8, bytes: usize) -> Self {
        let level = level.clamp(1, 6);
        Self { document, budget: Budget::new(bytes), id, level, tab_groups: Cell::new(0) }
    }

    /// The markup, if the budget covers it. Rendering is skipped once the budget is used up.
    pub(super) fn charged(&self, render: impl FnOnce() -> Markup) -> Option<Markup> {
        self.budget.spend(ROW_BYTES).then(render).filter(|markup| self.budget.spend(markup.0.len()))
    }

    /// A description below one of the section's subheadings.
    pub(super) fn prose(&self, text: &str) -> Markup {
        prose(text, self.level + 2, &self.budget)
    }

    /// A part of the section with a subheading.
    pub(super) fn part(&self, title: &str, content: Markup) -> Markup {
        html! { div.ref-part { (heading(self.level + 1, "ref-label", html! { (title) })) (content) } }
    }

    /// Lays out the section: the title, then the description and the examples in two columns.
    pub(super) fn article(&self, title: Markup, main: Markup, examples: Markup) -> Markup {
        html! {
            article.ref-operation id=(self.id) {
                (heading(self.level, "ref-title", title))
                div.ref-columns {
                    div { (main) @if self.budget.exceeded() { (omitted()) } }
                    div.ref-examples { (examples) }
                }
            }
        }
    }

    /// Tabs without a script. They are radio buttons, so the arrow keys switch between them.
    pub(super) fn tabs(&self, title: &str, tabs: Vec<(&str, Markup)>) -> Markup {
        let group = format!("{}--{}", self.id, self.tab_groups.replace(self.tab_groups.get() + 1));
        html! {
            @if !tabs.is_empty() {
                div.ref-tabs role="group" aria-label=(title) {
                    span.ref-tabs-title aria-hidden="true" { (title) }
                    @for (index, (name, panel)) in tabs.into_iter().enumerate() {
                        @let id = format!("{group}-{index}");
                        input type="radio" name=(group) id=(id) checked[index == 0];
                        label for=(id) { (label(name)) }
                        div.ref-panel { (panel) }
                    }
                }
            }
        }
    }
}

/// A description, if the budget covers it.
pub(super) fn prose(text: &str, top_heading: u8, budget: &Budget) -> Markup {
    let markup = budget.spend(text.len()).then(|| markdown(text, top_heading));
    markup.filter(|it| budget.spend(it.0.len().saturating_sub(text.len()))).unwrap_or_default()
}

/// A heading. `class` is a constant, so it needs no escaping.
pub(super) fn heading(level: u8, class: &'static str, content: Markup) -> Markup {
    let level = level.clamp(1, 6);
    PreEscaped(format!("<h{level} class=\"{class}\">{}</h{level}>", content.0))
}

/// A name or a value, shortened if necessary.
pub(super) fn label(text: &str) -> Markup {
    html! { (clip(text, MAX_LABEL)) @if text.len() > MAX_LABEL { "…" } }
}

/// The link to the `externalDocs` of a document or an operation.
pub(super) fn external_docs(holder: &Value) -> Markup {
    let docs = &holder["externalDocs"];
    let title = docs["description"].as_str().map(plain_text).filter(|title| !title.is_empty());
    html! {
        @if let Some(url) = docs["url"].as_str().filter(|url| is_safe_link(url)) {
            p.ref-prose {
                a href=(url) rel="noreferrer" { (title.as_deref().unwrap_or("More documentation")) }
            }
        }
    }
}

/// The note that replaces content beyond a limit.
pub(super) fn omitted() -> Markup {
    html! { p.ref-note { "Some details are too large to show. The OpenAPI document contains them." } }
}

/// An HTTP method as a colored badge.
pub fn badge(verb: Verb) -> Markup {
    html! { span class={ "ref-verb ref-" (verb.as_str().to_ascii_lowercase()) } { (verb.as_str()) } }
}

/// The line that shows a badge and a URL, with the path's variables marked.
pub(super) fn address(badge: Markup, base_url: &str, path: &str) -> Markup {
    html! {
        p.ref-address {
            (badge) " "
            code {
                span.ref-soft { (base_url) } wbr;
                @for (literal, variable) in pieces(path) {
                    (literal) @if let Some(variable) = variable { var { "{" (variable) "}" } }
                }
            }
        }
    }
}
