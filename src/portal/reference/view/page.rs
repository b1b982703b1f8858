//! A complete page for one document, with its navigation and its style sheet.

use maud::{DOCTYPE, Markup, PreEscaped, html};
use serde_json::Value;

use super::facts::type_name;
use super::parts::{Options, Section, badge, external_docs};
use super::websocket::{CONNECTION_ID, route_name};
use crate::budget::{MODELS_BYTES, OPERATION_BYTES, PAGE_BYTES};
use crate::document::{Group, Reference, anchor};
use crate::markdown::{is_safe_link, markdown};
use crate::schema::{Direction, Schema};
use turnpike_model::json::{members, text};
use turnpike_model::work::Meter;

const STYLES: [&str; 2] = [include_str!("style.css"), include_str!("page.css")];

/// Renders a document as a complete HTML page that loads nothing else.
///
/// `node_path` is the API's path on any node's gateway address. The page has a `<style>` element,
/// so its content security policy must allow inline styles.
pub fn document_page(document: &Value, node_path: &str) -> String {
    Meter::default().run(|| page(document, node_path)).0 + "\n"
}

fn page(document: &Value, node_path: &str) -> Markup {
    let reference = Reference::new(document);
    let groups = reference.groups();
    let models: Vec<_> = members(&document["components"]["schemas"]).collect();
    let sections = models.len() + groups.iter().map(|it| it.operations.len()).sum::<usize>();
    let bytes = OPERATION_BYTES.min(PAGE_BYTES / sections.max(1));
    let base_url = reference.base_url();
    let options = |heading| Options { base_url: Some(&base_url), heading, ..Options::default() };
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (reference.title()) }
                style { @for style in STYLES { (PreEscaped(style)) } }
            }
            body {
                (navigation(&reference, &groups, !models.is_empty()))
                main #overview {
                    (overview(&reference, &base_url, node_path))
                    (reference.render_websocket(&options(2)).unwrap_or_default())
                    @for group in &groups {
                        @let (id, name) = group_name(group, groups.len());
                        section id=(id) {
                            h2.group { (name) }
                            (markdown(group.description, 3))
                            @for it in &group.operations { (it.render_within(&options(3), bytes)) }
                        }
                    }
                    @if !models.is_empty() {
                        section #models {
                            h2.group { "Models" }
                            @for (name, schema) in &models { (model(document, name, schema, bytes)) }
                        }
                    }
                }
            }
        }
    }
}

/// The element ID and the title of a group.
fn group_name<'a>(group: &Group<'a>, groups: usize) -> (String, &'a str) {
    match group.tag {
        Some(tag) => (anchor("tag", tag), tag),
        None => ("endpoints".to_owned(), if groups > 1 { "Other endpoints" } else { "Endpoints" }),
    }
}

/// The side navigation. On a narrow screen, a checkbox expands it.
fn navigation(reference: &Reference<'_>, groups: &[Group<'_>], has_models: bool) -> Markup {
    html! {
        nav aria-label="Contents" {
            a.skip href="#overview" { "Skip to content" }
            p.name { (reference.title()) }
            input #menu type="checkbox";
            label for="menu" { "Contents" }
            ul {
                li { a href="#overview" { "Overview" } }
                @if let Some(routes) = reference.routes() {
                    li {
                        a href={ "#" (CONNECTION_ID) } { "Connection" }
                        ul { @for (id, title) in routes.into_iter().map(route_name) {
                            li { a href={ "#" (id) } { (title) } }
                        } }
                    }
                }
                @for group in groups {
                    @let (id, name) = group_name(group, groups.len());
                    li {
                        a href={ "#" (id) } { (name) }
                        ul { @for it in &group.operations {
                            li { a href={ "#" (it.id()) } { span { (it.title()) } " " (badge(it.verb())) } }
                        } }
                    }
                }
                @if has_models { li { a href="#models" { "Models" } } }
            }
        }
    }
}

fn overview(reference: &Reference<'_>, base_url: &str, node_path: &str) -> Markup {
    let info = &reference.document["info"];
    let (contact, license) = (&info["contact"], &info["license"]);
    let email = text(&contact["email"]);
    let facts = [
        ("Version", text(&info["version"]), String::new()),
        ("Contact", text(&contact["name"]), text(&contact["url"]).to_owned()),
        ("Email", email, format!("mailto:{email}")),
        ("License", text(&license["name"]), text(&license["url"]).to_owned()),
        (
            "Terms of service",
            text(&info["termsOfService"]),
            text(&info["termsOfService"]).to_owned(),
        ),
    ];
    html! {
        header.ref-operation {
            h1 { (reference.title()) }
            div.ref-columns {
                div {
                    (markdown(text(&info["description"]), 2))
                    (external_docs(reference.document))
                }
                dl {
                    dt { "Base URL" } dd { code { (base_url) } }
                    dt { "Path on any node's gateway address" } dd { code { (node_path) } }
                    @for (name, value, url) in facts.iter().filter(|(_, value, _)| !value.is_empty()) {
                        dt { (name) }
                        dd {
                            @if url.contains(':') && is_safe_link(url) {
                                a href=(url) rel="noreferrer" { (value) }
                            } @else { (value) }
                        }
                    }
                }
            }
        }
    }
}

/// Renders the models of a document, for a place below a heading of level 2.
pub fn models(document: &Value) -> Markup {
    let all: Vec<_> = members(&document["components"]["schemas"]).collect();
    let bytes = MODELS_BYTES / all.len().max(1);
    Meter::default()
        .run(|| html! { @for (name, schema) in &all { (model(document, name, schema, bytes)) } })
}

fn model(document: &Value, name: &str, definition: &Value, bytes: usize) -> Markup {
    // Descriptions start two levels below a section, and the enclosing heading has level 2.
    let section = Section::new(document, anchor("model", name), 1, bytes);
    html! {
        details.ref-response id=(section.id) {
            summary { code.ref-name { (name) } " " (type_name(&Schema::new(document, definition))) }
            (section.schema(&Schema::component(document, name, definition), Direction::Both))
        }
    }
}
