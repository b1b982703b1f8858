//! The settings that probably do not do what their operators meant.

use super::prelude::*;

const LIST: &str = "turnpike GetWarnings GET /_turnpike/warnings";

/// All of them.
pub(super) async fn show(visit: &Visit) -> Result<Page<'_>> {
    let mut page = Page::new(visit, "Warnings");
    let found = visit.get(LIST).await?;
    let (listed, count) = (found.list("warnings"), found["count"].as_u64().unwrap_or_default());
    page.plain(html! {
        @if listed.is_empty() {
            (view::empty("No setting looks mistaken. Misspelled tags and missing pools appear here."))
        }
        @for warning in listed {
            p.note.warn {
                strong { (text::capitalized(&text::clipped(warning.str("resource"), 300))) ": " }
                (text::clipped(warning.str("problem"), 600)) "; " (warning.str("remedy"))
            }
        }
        @if count > listed.len() as u64 { p { "There are " (count) " warnings in total." } }
    });
    Ok(page)
}
