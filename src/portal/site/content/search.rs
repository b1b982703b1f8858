//! The search page.

use maud::{Markup, html};

use crate::layout;
use crate::response::Response;
use crate::visit::Visit;
use turnpike_model::text::counted;
use turnpike_reference::badge;

/// Maximum length of a query, in characters.
const MAX_QUERY: usize = 200;
/// Maximum number of results that the page lists.
const MAX_RESULTS: usize = 50;

pub(crate) fn page(visit: &Visit<'_>) -> Response {
    let parameters = visit.request.parameters();
    let query = format!("{:.MAX_QUERY$}", parameters.last("q").unwrap_or_default().trim());
    let found = visit.site.index.search(&query);
    let content = html! {
        .search-page {
            h1 { "Search" }
            (form(&query))
            @if found.len() > MAX_RESULTS {
                p .muted { "Showing " (MAX_RESULTS) " of " (found.len()) " results. Add a word to narrow the search." }
            } @else if !found.is_empty() {
                p .muted { (counted(found.len(), "result")) }
            } @else if !query.is_empty() {
                p .muted { "No page contains “" (query) "”. Try fewer or different words." }
            }
            ol .results {
                @for (entry, at) in found.iter().take(MAX_RESULTS) {
                    li {
                        p .counts { (entry.product) }
                        h2 { a href=(entry.href) { (entry.title) } }
                        @if let Some((verb, path)) = &entry.endpoint {
                            p { (badge(*verb)) " " code { (path) } }
                        }
                        p .muted { (entry.excerpt(*at)) }
                    }
                }
            }
        }
    };
    layout::page(visit, "Search", content)
}

/// The large search form.
pub(super) fn form(query: &str) -> Markup {
    html! {
        form .search role="search" aria-label="Guides and endpoints" action="/search" {
            input type="search" name="q" value=(query) maxlength=(MAX_QUERY) required
                placeholder="Search guides and endpoints" aria-label="Search guides and endpoints";
            button { "Search" }
        }
    }
}
