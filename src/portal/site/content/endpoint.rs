//! An endpoint page: the operation's reference, with the author's overrides.

use maud::{Markup, html};

use super::navigation;
use crate::response::Response;
use crate::site::{Endpoint, base_url};
use crate::visit::Visit;
use turnpike_reference::{Options, Reference};

/// Renders the page. `try_it` follows the reference, and may be empty.
pub(crate) fn page(visit: &Visit<'_>, endpoint: Endpoint<'_>, try_it: Markup) -> Response {
    let Endpoint { product, published, stage } = endpoint;
    let (page, base_url) = (&published.page, base_url(&published.page));
    let options = Options {
        base_url: base_url.as_deref(),
        title: Some(&published.title),
        body: page.overrides.get("body").map(String::as_str),
        ..Options::default()
    };
    let reference = Reference::new(&stage.document);
    let operation = reference.deployed_at(&page.path, page.verb).map(|it| it.render(&options));
    let mut sections = product.sections.iter();
    let section = sections.find(|it| it.endpoints.iter().any(|it| it.page.id == page.id));
    let content = html! {
        @if !try_it.0.is_empty() { a .button.secondary.try-link href="#try-it" { "Try it" } }
        @if let Some(section) = section { p .eyebrow { (section.name) } }
        @if let Some(text) = operation.or_else(|| reference.render_websocket(&options)) { (text) }
        (try_it)
    };
    navigation::page(visit, product, (&published.title, &endpoint.href()), content)
}
