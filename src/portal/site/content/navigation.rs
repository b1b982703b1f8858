//! The frame of a product's pages. It lists only that product, so its size does not grow with the
//! portal.

use maud::{Markup, html};

use crate::response::Response;
use crate::site::is_websocket;
use crate::visit::Visit;
use crate::{layout, paths};
use turnpike_model::portal_site::{PublishedEndpoint, PublishedProduct};
use turnpike_reference::badge;

/// A link in the navigation.
struct Link<'a> {
    href: String,
    title: &'a str,
    badge: Option<Markup>,
}

/// A page of a product, with the side navigation. `current` is the page's path.
pub(super) fn page(
    visit: &Visit<'_>,
    product: &PublishedProduct,
    (title, current): (&str, &str),
    content: Markup,
) -> Response {
    let groups = groups(product);
    let menu = html! {
        @for (heading, links) in &groups {
            @if let Some(heading) = heading { p .group { (heading) } }
            ul {
                @for link in links {
                    li {
                        a href=(link.href) aria-current=[(link.href == current).then_some("page")] {
                            span { (link.title) }
                            @if let Some(badge) = &link.badge { (badge) }
                        }
                    }
                }
            }
        }
    };
    let all: Vec<_> = groups.iter().flat_map(|(_, links)| links).collect();
    let body = html! {
        .columns {
            // Without a script, a `details` element cannot be open on wide screens only.
            nav .side aria-label="Product" {
                details .narrow { summary { (product.name) } (menu) }
                .wide { p .name { (product.name) } (menu) }
            }
            main #content { (content) (neighbors(&all, current)) }
        }
    };
    layout::document(visit, title, body)
}

/// The label of an endpoint's method.
pub(super) fn method(product: &PublishedProduct, endpoint: &PublishedEndpoint) -> Markup {
    match product.stage_of(&endpoint.page).is_some_and(is_websocket) {
        true => html! { span .ref-verb.ref-any { "WS" } },
        false => badge(endpoint.page.verb),
    }
}

fn groups(product: &PublishedProduct) -> Vec<(Option<&str>, Vec<Link<'_>>)> {
    let overview = Link { href: paths::product(product), title: "Overview", badge: None };
    let pages = product.pages.iter();
    let pages =
        pages.map(|it| Link { href: paths::page(product, it), title: &it.title, badge: None });
    let mut groups = vec![(None, [overview].into_iter().chain(pages).collect())];
    for section in &product.sections {
        let links = section.endpoints.iter().map(|it| Link {
            href: paths::endpoint(product, it),
            title: &it.title,
            badge: Some(method(product, it)),
        });
        groups.push((Some(section.name.as_str()), links.collect()));
    }
    groups
}

/// Links to the previous and the next page.
fn neighbors(links: &[&Link<'_>], current: &str) -> Markup {
    let at = links.iter().position(|link| link.href == current).unwrap_or_default();
    let previous = at.checked_sub(1).and_then(|at| links.get(at));
    html! {
        nav .neighbors aria-label="Previous and next page" {
            @for (link, relation, label) in [(previous, "prev", "Previous"), (links.get(at + 1), "next", "Next")] {
                @if let Some(link) = link {
                    a href=(link.href) rel=(relation) { span { (label) } (link.title) }
                }
            }
        }
    }
}
