//! The frame of all pages.

use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse};
use maud::{DOCTYPE, Markup, html};

use crate::page::{Links, Page};
use crate::pages::MENU;
use crate::text::{clipped, decoded};
use crate::view::{SHORT, short};
use crate::visit::Visit;
use crate::{assets, session};

/// A response with a whole document.
pub(crate) fn document(
    request: &HttpRequest,
    status: u16,
    title: &str,
    body: Markup,
) -> HttpResponse {
    let document = html! {
        (DOCTYPE)
        html lang="en" data-theme=[session::cookie(request, "theme")] {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (clipped(title, 3 * SHORT)) " · Turnpike" }
                link rel="icon" href=(assets::href("icon.svg"));
                link rel="stylesheet" href=(assets::href("console.css"));
            }
            (body)
        }
    };
    let mut response = HttpResponse::build(StatusCode::from_u16(status).unwrap_or_default());
    response.content_type("text/html; charset=utf-8").body(document.into_string())
}

/// A page's title in the browser. It names the tab and the API, because pages share their headings.
pub(crate) fn title(page: &Page<'_>) -> String {
    let current = nearest(page.visit, &page.tabs);
    let tab = page.tabs.iter().find(|(_, href)| Some(href) == current).map(|(label, _)| label);
    let api = page.menu.as_ref().map(|(name, _)| name).filter(|name| **name != page.title);
    let parts = tab.into_iter().chain([&page.title]).chain(api);
    parts.map(|part| clipped(part, SHORT)).collect::<Vec<_>>().join(" · ")
}

/// A response that sends the browser elsewhere.
pub(crate) fn redirect(address: &str, cookie: Option<String>) -> HttpResponse {
    let mut response = HttpResponse::SeeOther();
    if let Some(cookie) = cookie {
        response.insert_header(("set-cookie", cookie));
    }
    response.insert_header(("location", address)).finish()
}

/// The product's sign and name.
pub(crate) fn brand() -> Markup {
    html! { img src=(assets::href("icon.svg")) alt="" width="26" height="26"; span { "Turnpike" } }
}

/// The body of a page for somebody who has signed in.
pub(crate) fn body(page: &Page<'_>) -> Markup {
    let visit = page.visit;
    html! {
        body.read-only[visit.person.is_read_only] data-token=(visit.login.id) {
            (top(visit))
            (menu(page))
            main id="main" tabindex="-1" {
                noscript { p.note.warn { "Forms and live updates require JavaScript." } }
                div id="trouble" role="alert" {}
                div id="notice" role="status" {}
                div id="content" data-live[page.is_live] { (content(page)) }
            }
            dialog id="search" aria-label="Search" {
                form action=(visit.href("/search")) {
                    input type="search" name="q" aria-label="Search" autocomplete="off"
                        placeholder="APIs, routes, keys, functions, users, request IDs…";
                    input type="hidden" name="api" value=(visit.name("api"));
                }
                div aria-live="polite" {}
                small { "↑ ↓ to select, Enter to open, Esc to close" }
            }
            script type="module" src=(assets::href("console.js")) {}
        }
    }
}

fn top(visit: &Visit) -> Markup {
    html! {
        header {
            a.skip href="#main" { "Skip to main content" }
            button id="open-menu" aria-expanded="false" aria-controls="menu" { "Menu" }
            a.brand href=(visit.href("/")) { (brand()) }
            button id="open-search" aria-keyshortcuts="/ Control+K" {
                "Search" kbd aria-hidden="true" { "/" }
            }
            @if visit.person.is_read_only { span.badge.plain { "Read-only" } }
            button id="theme" aria-label="Toggle dark mode" title="Toggle dark mode" {}
            a.person href=(visit.href("/account")) { (visit.login.name) }
            button data-sign-out { "Sign out" }
        }
    }
}

fn menu(page: &Page<'_>) -> Markup {
    let link = |(label, path): &(&str, &str)| ((*label).to_owned(), page.visit.href(path));
    let mut groups: Vec<(String, Links)> = MENU
        .iter()
        .map(|(title, all)| ((*title).to_owned(), all.iter().map(link).collect()))
        .collect();
    if let Some(of_api) = &page.menu {
        groups.insert(1, of_api.clone());
    }
    let all: Links = groups.iter().flat_map(|(_, links)| links.clone()).collect();
    let current = nearest(page.visit, &all);
    html! {
        nav id="menu" aria-label="Console" {
            @for (number, (title, links)) in groups.iter().enumerate() {
                @let is_of_api = number == 1 && page.menu.is_some();
                div.of-api[is_of_api] {
                    @if title.is_empty() { (list(links, current)) } @else {
                        // An API's pages take the room of the other groups.
                        details open[is_of_api || page.menu.is_none()] {
                            summary { (short(title)) }
                            (list(links, current))
                        }
                    }
                }
            }
            button data-sign-out { "Sign out" }
        }
    }
}

/// The longest of these addresses that the page is at or below.
fn nearest<'l>(visit: &Visit, links: &'l Links) -> Option<&'l String> {
    let here = decoded(&visit.path) + "/";
    let above =
        links.iter().map(|(_, href)| href).filter(|it| here.starts_with(&(decoded(it) + "/")));
    above.max_by_key(|href| href.len())
}

fn list(links: &Links, current: Option<&String>) -> Markup {
    html! {
        ul { @for (label, href) in links { li {
            a href=(href) aria-current=[(Some(href) == current).then_some("page")] {
                (short(label))
            }
        } } }
    }
}

/// The part of a page that is sent again while it is live.
pub(crate) fn content(page: &Page<'_>) -> Markup {
    html! {
        @if !page.crumbs.is_empty() {
            nav.crumbs aria-label="Breadcrumbs" { (list(&page.crumbs, None)) }
        }
        div.head {
            h1 { (short(&page.title)) }
            div.buttons {
                @if page.is_live {
                    button id="live" aria-pressed="true" title="Pause or resume updates" { "Live" }
                }
                @for button in &page.buttons { (button) }
            }
        }
        div.split[page.tree.is_some()] {
            @if let Some(tree) = &page.tree { nav.tree.card aria-label="Paths" { (tree) } }
            div.parts {
                @if !page.tabs.is_empty() {
                    nav.tabs aria-label="Sections" {
                        (list(&page.tabs, nearest(page.visit, &page.tabs)))
                    }
                }
                @for part in &page.parts { (part) }
            }
        }
    }
}
