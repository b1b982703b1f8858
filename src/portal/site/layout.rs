//! The frame around every page, and error pages. `site.css` has the classes that pages can use.

use http::StatusCode;
use maud::{DOCTYPE, Markup, html};

use crate::response::Response;
use crate::visit::Visit;
use turnpike_mapping::query::encoded;

/// A page with one column. `title` is for the browser's tab; `content` has its own `h1`.
pub(crate) fn page(visit: &Visit<'_>, title: &str, content: Markup) -> Response {
    document(visit, title, html! { main #content .single { (content) } })
}

/// A page that explains an error.
pub(crate) fn error(visit: &Visit<'_>, status: StatusCode, message: &str) -> Response {
    let title = status.canonical_reason().unwrap_or("Error");
    let content = html! {
        .message {
            p .eyebrow { "Error " (status.as_u16()) }
            h1 { (title) }
            p .lead { (message) }
            p { a .button href="/" { "Go to the home page" } }
        }
    };
    page(visit, title, content).with_status(status)
}

/// The page for a path that does not exist.
pub(crate) fn not_found(visit: &Visit<'_>) -> Response {
    let message = "This page does not exist. Check the address, or search the documentation.";
    error(visit, StatusCode::NOT_FOUND, message)
}

/// A document with the site's header. `body` must contain `main#content`.
pub(crate) fn document(visit: &Visit<'_>, title: &str, body: Markup) -> Response {
    let (name, assets) = (&visit.site.publication.name, &visit.site.assets);
    Response::html(html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { @if title != name { (title) " · " } (name) }
                link rel="stylesheet" href=(assets.stylesheet.path);
                script type="module" src=(assets.script.path) {}
                @if let Some(logo) = &assets.logo { link rel="icon" href=(logo.path); }
            }
            body { (header(visit)) (body) }
        }
    })
}

fn header(visit: &Visit<'_>) -> Markup {
    html! {
        header .site-header {
            a .skip href="#content" { "Skip to content" }
            a .brand href="/" {
                @if let Some(logo) = &visit.site.assets.logo { img src=(logo.path) alt=""; }
                span { (visit.site.publication.name) }
            }
            @if visit.is_preview { span .preview-mark { "Preview" } }
            form .site-search role="search" action="/search" {
                input type="search" name="q" placeholder="Search the documentation"
                    aria-label="Search the documentation" required;
            }
            nav .site-links aria-label="Site" {
                a href="/" { "Products" }
                @if !visit.is_preview { (account_links(visit)) }
            }
        }
    }
}

/// A portal that offers no plan is documentation only, so its header has no link to sign in.
fn account_links(visit: &Visit<'_>) -> Markup {
    let has_offers = visit.sales.offers(&visit.site.portal).is_ok_and(|all| !all.is_empty());
    let returns_here =
        visit.request.method == "GET" && visit.request.path.starts_with("/products/");
    let next = returns_here.then(|| format!("?next={}", encoded(&visit.request.path)));
    html! {
        @if has_offers { a href="/account/plans" { "Plans" } }
        @if visit.reader.is_some() {
            a href="/account" { "Account" }
        } @else if has_offers {
            a href={ "/sign-in" (next.unwrap_or_default()) } { "Sign in" }
        }
    }
}
