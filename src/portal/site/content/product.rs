//! A product's overview and its Markdown pages.

use maud::{Markup, html};

use super::downloads;
use super::navigation::{self, method};
use crate::paths;
use crate::response::Response;
use crate::visit::Visit;
use turnpike_model::portal_site::{PublishedProduct, Section};
use turnpike_reference::{markdown, markdown_page, models, summary, without_front_matter};

/// The IDs of the elements around a Markdown page.
const OWN_IDS: &[&str] = &["content"];

pub(crate) fn overview(visit: &Visit<'_>, product: &str) -> Option<Response> {
    let product = visit.site.product(product)?;
    // The description of a stage's product is the first paragraph of its overview.
    let opening = product.overview.as_ref().map(|page| summary(&page.body));
    let lead = product.description.as_ref().filter(|_| product.description != opening);
    let content = html! {
        article .text {
            p .eyebrow { (product.overview.as_ref().map_or("Overview", |page| &page.title)) }
            h1 { (product.name) }
            @if let Some(text) = lead { .lead { (markdown(text, 2)) } }
            @if let Some(page) = &product.overview { (markdown_page(&page.body, 2, OWN_IDS)) }
            @for section in &product.sections { (endpoints(product, section)) }
            // With several stages, models could share names, and the page would have no size limit.
            @if let [stage] = &product.stages[..] {
                @let models = models(&stage.document);
                @if !models.0.is_empty() { h2 { "Models" } (models) }
            }
            (downloads::list(visit, product))
        }
    };
    Some(navigation::page(visit, product, (&product.name, &paths::product(product)), content))
}

pub(crate) fn page(visit: &Visit<'_>, product: &str, page: &str) -> Option<Response> {
    let product = visit.site.product(product)?;
    let page = product.pages.iter().find(|it| it.id == page)?;
    // Authors often repeat the title as the first heading.
    let (first, rest) =
        without_front_matter(&page.body).trim_start().split_once('\n').unwrap_or_default();
    let repeats_title = first.trim_end().strip_prefix("# ") == Some(&page.title);
    let content = html! {
        article .text {
            p .eyebrow { (product.name) }
            h1 { (page.title) }
            (markdown_page(if repeats_title { rest } else { &page.body }, 2, OWN_IDS))
        }
    };
    Some(navigation::page(visit, product, (&page.title, &paths::page(product, page)), content))
}

fn endpoints(product: &PublishedProduct, section: &Section) -> Markup {
    html! {
        h2 { (section.name) }
        (markdown(product.description_of(section), 3))
        ul .endpoint-list {
            @for endpoint in &section.endpoints {
                li {
                    a href=(paths::endpoint(product, endpoint)) {
                        (method(product, endpoint))
                        code { (endpoint.page.path) }
                        span .muted { (endpoint.title) }
                    }
                }
            }
        }
    }
}
