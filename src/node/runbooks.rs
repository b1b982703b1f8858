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
        let text = text.trim().replace('&', "&amp;").replace('<', "&lt;");
        for (at, part) in text.split('`').enumerate() {
            html += &match at % 2 {
                0 => part.replace("](#", " (see ").replace("](", " (docs/").replace('[', ""),
                _ => format!("<code>{part}</code>"),
            };
        }
    }
    HttpResponse::Ok().content_type("text/html; charset=utf-8").body(html)
}
