//! Serves the runbooks of the Prometheus alerts, so that an alert can link to its runbook without
//! a copy of the manual on a web server.

use actix_web::HttpResponse;
use pulldown_cmark::{Event, Parser, Tag, TagEnd};

const MANUAL: &str = include_str!("../../docs/alerts.md");
const HEAD: &str = "<!doctype html><html lang=en><meta charset=utf-8>\
    <meta name=viewport content='width=device-width'><meta name=color-scheme content='light dark'>\
    <title>Turnpike runbooks</title><style>body{font:1rem/1.5 system-ui;max-width:52rem;\
    margin:auto;padding:1rem}</style><h1>Turnpike runbooks</h1>";

/// The page of all runbooks. The anchor of each one is its alert's name in lowercase.
pub(super) fn page() -> HttpResponse {
    let mut html = HEAD.to_owned();
    for section in MANUAL.split("\n## ").filter(|section| section.starts_with("Turnpike")) {
        let (alert, text) = section.split_once('\n').unwrap_or_default();
        html += &format!("<h2 id={}>{alert}</h2>", alert.to_lowercase());
        // This listener does not serve the manual's other pages, so a link becomes a file's name.
        let mut file = None;
        let events = Parser::new(text).filter_map(|event| match event {
            Event::Start(Tag::Link { dest_url, .. }) if dest_url.contains(".md") => {
                file = Some(Event::Text(format!(" (docs/{dest_url})").into()));
                None
            }
            Event::End(TagEnd::Link) => file.take().or(Some(event)),
            _ => Some(event),
        });
        pulldown_cmark::html::push_html(&mut html, events);
    }
    HttpResponse::Ok().content_type("text/html; charset=utf-8").body(html)
}
