//! Serves the runbooks of the Prometheus alerts, so that an alert can link to its runbook without
//! a copy of the manual on a web server.

use actix_web::HttpResponse;

const MANUAL: &str = include_str!("../../docs/alerts.md");
const HEAD: &str = "<!doctype html><html lang=en><meta charset=utf-8>\
    <meta name=viewport content='width=device-width'><meta name=color-scheme content='light dark'>\
    <title>Turnpike runbooks</title><style>body{font:1rem/1.5 system-ui;max-width:52rem;\
    margin:auto;padding:1rem}p{white-space:pre-line}</style><h1>Turnpike runbooks</h1>";

/// The page of all runbooks. The anchor of each one is its alert's name in lowercase.
pub(super) fn page() -> HttpResponse {
    let mut html = HEAD.to_owned();
    for section in MANUAL.split("\n## ").filter(|section| section.starts_with("Turnpike")) {
        let (alert, text) = section.split_once('\n').unwrap_or_default();
        html += &format!("<h2 id={}>{alert}</h2><p>", alert.to_lowercase());
        // The manual's other pages are not served, so a link becomes the name of its file.
        let text = unwrapped(text.trim()).replace('&', "&amp;").replace('<', "&lt;");
        for (at, part) in text.split('`').enumerate() {
            html += &match at % 2 {
                0 => part.replace("](#", " (see ").replace("](", " (docs/").replace('[', ""),
                _ => format!("<code>{part}</code>"),
            };
        }
    }
    HttpResponse::Ok().content_type("text/html; charset=utf-8").body(html)
}

/// Joins the lines of each paragraph and list item, so that the browser can wrap them.
fn unwrapped(text: &str) -> String {
    let (mut joined, mut previous) = (String::new(), "");
    for line in text.lines() {
        let marker = line.trim_start_matches(|char: char| char.is_ascii_digit());
        let is_item = marker.starts_with(". ") || line.starts_with("- ");
        joined.push(if is_item || line.is_empty() || previous.is_empty() { '\n' } else { ' ' });
        joined += line.trim();
        previous = line;
    }
    joined.trim_start().to_owned()
}
