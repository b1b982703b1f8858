//! Cases for rendered pages.

use std::collections::HashSet;

use serde_json::{Map, Value, json};

use super::*;
use crate::budget::SCHEMA_BYTES;
use crate::document::Reference;

fn to(name: &str) -> Value {
    json!({"$ref": format!("#/components/schemas/{name}")})
}

/// The operation that has `body` as the schema of its request.
fn operation(body: &Value, schemas: &Value) -> String {
    let post = json!({"requestBody": {"content": {"application/json": {"schema": body}}}});
    let document = json!({"paths": {"/": {"post": post}}, "components": {"schemas": schemas}});
    Reference::new(&document).operations()[0].render(&Options::default()).0
}

/// The words of a page, without its tags.
fn words(html: &str) -> String {
    let parts = html.split('<').filter_map(|part| Some(part.split_once('>')?.1));
    parts.flat_map(str::split_whitespace).collect::<Vec<_>>().join(" ")
}

#[test]
fn schemas_are_described_in_words() {
    let schemas = json!({
        "Node": {"properties": {"next": to("Node")}},
        "Cat": {"allOf": [to("Pet"), {"required": ["kind"]}]},
        "Pet": {
            "properties": {"kind": {"type": "string"}},
            "oneOf": [to("Cat")], "discriminator": {"propertyName": "kind"},
        },
    });
    for (property, expected) in [
        (json!({"type": "integer", "minimum": 1, "default": 2}), "p integer Minimum 1 Default 2"),
        (json!({"type": "number", "maximum": 1, "exclusiveMaximum": true}), "Less than 1"),
        (json!({"type": "string", "format": "date", "nullable": true}), "string · date or null"),
        (
            json!({"items": {"enum": ["a", "b"]}, "maxItems": 2}),
            "array of string Items ≤ 2 Values a b",
        ),
        (json!({"deprecated": true, "writeOnly": true}), "p any type deprecated write-only"),
        (json!({"allOf": [to("Node")], "description": "*Own*"}), "p Node Own Properties next"),
        (json!({"items": to("Node")}), "array of Node Properties next Node Recursive: see Node"),
        (to("Pet"), "Exactly one of, selected by kind : Cat Cat kind string required"),
        (to("Missing"), "p Missing"),
    ] {
        let found = words(&operation(&json!({"properties": {"p": property}}), &schemas));
        assert!(found.contains(expected), "{expected}: {found}");
    }
}

#[test]
fn exponential_references_stay_small() {
    for keyword in ["properties", "allOf", "oneOf"] {
        let level = |level: usize| {
            let next = (0..12).map(|at| (format!("p{at}"), to(&format!("L{}", level + 1))));
            let next: Map<_, _> = next.collect();
            let names: Vec<_> = next.keys().cloned().collect();
            let next = match keyword {
                "properties" => Value::Object(next),
                _ => next.into_values().collect(),
            };
            (format!("L{level}"), json!({keyword: next, "required": names}))
        };
        let html = operation(&to("L0"), &(0..40).map(level).collect());
        assert!(html.len() < 3 * SCHEMA_BYTES, "{keyword}: {}", html.len());
        assert!(keyword != "properties" || html.contains("ref-name\">p11<"), "siblings are kept");
    }
}

#[test]
fn the_document_stays_text() {
    let evil = "<script x=\"y\">";
    let schema = json!({
        "title": evil, "type": evil, "format": evil, "enum": [evil], "pattern": evil,
        "properties": {evil: {"description": evil, "default": evil}},
        "discriminator": {"propertyName": evil, "mapping": {evil: evil}},
    });
    let (content, link) = (json!({evil: {"schema": schema}}), "javascript:x");
    let route = json!({"routeKey": evil, "summary": evil, "description": evil, "request": schema});
    let page = document_page(
        &json!({
            "info": {"title": evil, "version": evil, "description": evil, "termsOfService": link},
            "servers": [{"url": evil}],
            "externalDocs": {"url": link},
            "paths": {evil: {"post": {
                "summary": evil, "description": evil, "tags": [evil], "security": [{evil: [evil]}],
                "parameters": [{"name": evil, "in": "query", "description": evil, "example": evil}],
                "requestBody": {"description": evil, "content": content},
                "responses": {evil: {"description": evil, "headers": {evil: {}}, "content": content}},
            }}},
            "components": {"schemas": {evil: schema}, "securitySchemes": {evil: {"description": evil}}},
            "x-turnpike-websocket": {"routeSelectionExpression": evil, "routes": [route]},
        }),
        evil,
    );
    for forbidden in ["<script", "\"y\"", "href=\"javascript", " style="] {
        assert!(!page.contains(forbidden), "{forbidden}");
    }
}

#[test]
fn malformed_documents_are_pages() {
    let cycle =
        json!({"paths": {"/{": {"get": {"parameters": [{"$ref": "#/a"}]}}}, "a": {"$ref": "#/a"}});
    for document in [json!(null), json!({"paths": {"/": {"get": 1}}, "info": []}), cycle] {
        assert!(document_page(&document, "").ends_with("</html>\n"));
    }
}

#[test]
fn element_ids_are_unique() {
    let paths = ["/", "/a", "/A", "/a/", "/a/b", "/a-b", "/a/{b}", "/a/{b+}", "/a/0"];
    let paths: Value = paths.into_iter().map(|path| (path, json!({"get": {}}))).collect();
    let page = document_page(&json!({"paths": paths}), "");
    let ids: Vec<_> = page.split(" id=\"").skip(1).filter_map(|it| it.split('"').next()).collect();
    assert!(ids.contains(&"get-a-b"));
    assert_eq!(ids.len(), ids.iter().collect::<HashSet<_>>().len());
}

#[test]
fn options_replace_the_documents_texts() {
    let document = json!({"paths": {"/a": {"get": {"summary": "Old", "description": "Old"}}}});
    let (base_url, title, body) = (Some("https://b/"), Some("New"), Some("# Text"));
    let options = Options { base_url, title, body, heading: 2 };
    let html = Reference::new(&document).operations()[0].render(&options).0;
    assert!(html.contains(">New</h2>") && html.contains("<h3>Text</h3>"), "{html}");
    assert!(html.contains("'https://b/a'") && !html.contains("Old"), "{html}");
}

#[test]
fn the_style_sheet_is_small() {
    assert!(include_str!("style.css").len() < 20_000);
}
