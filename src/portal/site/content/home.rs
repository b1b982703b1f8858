//! The home page: the portal's name and description, the search and the products.

use maud::{Markup, html};

use crate::index::excerpt;
use crate::response::Response;
use crate::visit::Visit;
use crate::{layout, paths};
use turnpike_model::portal_site::PublishedProduct;
use turnpike_model::text::counted;
use turnpike_reference::{markdown, plain_text};

pub(crate) fn page(visit: &Visit<'_>) -> Response {
    let publication = &visit.site.publication;
    let content = html! {
        main #content .home {
            .hero {
                h1 { (publication.name) }
                @if let Some(text) = &publication.description { .lead { (markdown(text, 2)) } }
                (super::search::form(""))
            }
            section .products {
                h2 { "Products" }
                @if publication.products.is_empty() {
                    p .muted { "This portal has no products yet." }
                }
                ul .cards { @for product in &publication.products { (card(product)) } }
            }
        }
    };
    layout::document(visit, &publication.name, content)
}

fn card(product: &PublishedProduct) -> Markup {
    let counts = [(product.endpoints().count(), "endpoint"), (product.pages.len(), "guide")];
    let counts = counts.into_iter().filter(|(count, _)| *count > 0);
    let counts: Vec<_> = counts.map(|(count, noun)| counted(count, noun)).collect();
    html! {
        li .card.product-card {
            h3 { a href=(paths::product(product)) { (product.name) } }
            p { @if let Some(text) = &product.description { (excerpt(&plain_text(text), 0)) } }
            p .counts { (counts.join(" · ")) }
        }
    }
}
