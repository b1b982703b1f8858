//! Conversions of schemas, and documents that must stay as they are.

use std::fs;

use super::*;
use crate::openapi::import;
use turnpike_model::id::ApiId;

fn adapted(document: &Value, options: &Options) -> Result<Document, String> {
    let mut document = Document::parse(document.to_string().as_bytes())?;
    document.adapt(options).map(|()| document)
}

#[test]
fn schemas_are_converted_to_draft_4() {
    let none = json!({"type": "null"});
    for (schema, expected) in [
        (json!(true), json!({})),
        (json!({"items": false}), json!({"items": {"not": {}}})),
        (json!({"maxLength": 1200.0, "minItems": "2"}), json!({"maxLength": 1200, "minItems": 2})),
        (
            json!({"maximum": "1.5", "maxLength": 1.5, "title": "1"}),
            json!({"maximum": 1.5, "title": "1"}),
        ),
        (json!({"exclusiveMinimum": "0"}), json!({"minimum": 0, "not": {"enum": [0]}})),
        (json!({"const": 1}), json!({"enum": [1]})),
        (json!({"exclusiveMaximum": 5}), json!({"maximum": 5, "exclusiveMaximum": true})),
        (json!({"exclusiveMinimum": 5}), json!({"minimum": 5, "not": {"enum": [5]}})),
        (json!({"exclusiveMinimum": 5, "minimum": 6}), json!({"minimum": 6})),
        (
            json!({"prefixItems": [{}], "items": false}),
            json!({"items": [{}], "additionalItems": false}),
        ),
        (json!({"dependentRequired": {"a": ["b"]}}), json!({"dependencies": {"a": ["b"]}})),
        (json!({"if": {}, "then": {}, "required": [], "allOf": []}), json!({})),
        (json!({"enum": [1, 1, 2], "pattern": "("}), json!({"enum": [1, 2]})),
        (json!({"type": "string", "nullable": true}), json!({"type": ["string", "null"]})),
        (json!({"enum": [1], "nullable": true}), json!({"anyOf": [{"enum": [1]}, none]})),
        (
            json!({"properties": {"const": {}, "if": {}}}),
            json!({"properties": {"const": {}, "if": {}}}),
        ),
    ] {
        let document = json!({"openapi": "3.1.0", "components": {"schemas": {"A": schema}}});
        let result = adapted(&document, &Options { validate: true, ..Options::default() }).unwrap();
        assert_eq!(result.root["components"]["schemas"]["A"], expected, "{schema}");
    }
}

#[test]
fn renamed_models_keep_their_references_and_stay_distinct() {
    let reference = |name: &str| json!({"$ref": format!("#/definitions/{name}")});
    let references = |names: [&str; 3]| json!({"allOf": names.map(reference)});
    let models = json!({"a.b": {}, "a/b": {}, "AB": references(["a.b", "a~1b/not", "a%2Eb"])});
    let document = json!({"swagger": "2.0", "definitions": models});
    assert_eq!(
        adapted(&document, &Options::default()).unwrap().root["definitions"],
        json!({"AB2": {}, "AB3": {}, "AB": references(["AB2", "AB3/not", "AB2"])})
    );
}

#[test]
fn repairs_never_open_a_protected_operation() {
    let (open, protected) = (json!({"get": {}}), json!({"get": {"security": [{"iam": []}]}}));
    let schemes = json!({"iam": {"x-amazon-apigateway-authtype": "awsSigv4"}});
    let options = Options { backend: Some("http://b".to_owned()), ..Options::default() };
    for (paths, expected) in [
        (json!({"/{a}.json": open, "/{a}.xml": protected}), Some("extensions differ")),
        (json!({"/{a}.json": open, "/admin": protected}), Some("the security of /admin")),
        (json!({"/a/**": open, "/a/b/c": protected}), Some("the security of /a/b/c")),
        (json!({"/a": {"get": {"security": [{"iamm": []}]}}}), Some("'iamm' is used but not")),
        (json!({"/{a}.json": protected, "/admin": open}), None),
        (json!({"/a/{b}.json": open, "/admin": protected}), None),
    ] {
        let document = json!({"swagger": "2.0", "securityDefinitions": schemes, "paths": paths});
        match (adapted(&document, &options), expected) {
            (Err(error), Some(expected)) => assert!(error.contains(expected), "{error}"),
            (result, _) => assert_eq!(result.err().as_deref(), expected, "{paths}"),
        }
    }
}

/// Also checks that no malformed document makes the adapter panic.
#[test]
fn documents_that_the_import_accepts_keep_their_meaning() {
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../tests/openapi/import");
    let read = |bytes: &[u8]| {
        let (description, report) =
            import::read(bytes, &import::Options::new(ApiId::new("a"), "r", "1")).ok()?;
        let models = description.models.into_values().map(|model| (model.name, model.schema));
        report.accept(false).ok().map(|_| (description.paths, models.collect::<Vec<_>>()))
    };
    let backend = Some("http://backend".to_owned());
    let all = Options { backend, validate: true, require_api_key: true, ..Default::default() };
    let mut unchanged = 0;
    for file in fs::read_dir(folder).unwrap().map(|entry| entry.unwrap().path()) {
        let bytes = fs::read(&file).unwrap();
        let Ok(mut document) = Document::parse(&bytes) else { continue };
        let result = document.adapt(&Options::default());
        if let Some(expected) = read(&bytes) {
            assert_eq!(result, Ok(()), "{file:?}");
            assert_eq!(read(&document.changed().unwrap_or(bytes)), Some(expected), "{file:?}");
            unchanged += 1;
        }
        let _ = document.adapt(&all);
    }
    assert!(unchanged > 10);
}

#[test]
fn an_operation_is_proxied_to_the_base_path_of_its_own_server() {
    let servers = |url| json!([{"url": url}]);
    let document = json!({"openapi": "3.0.1", "servers": servers("/api/v1"), "paths": {
        "/a": {"get": {}},
        "/b": {"get": {}, "servers": servers("https://example.com")},
        "/c": {"get": {"servers": servers("/files/v2")}, "servers": servers("/other")},
    }});
    for (backend, expected) in [
        ("http://b", ["/api/v1/a", "/b", "/files/v2/c"]),
        ("http://b/api/v1", ["/api/v1/a", "/b", "/files/v2/c"]),
        ("http://b/", ["/a", "/b", "/c"]),
    ] {
        let options = Options { backend: Some(backend.to_owned()), ..Options::default() };
        let result = adapted(&document, &options).unwrap();
        let uri = |path| path_of(text(&result.root["paths"][path]["get"][INTEGRATION]["uri"]));
        assert_eq!(["/a", "/b", "/c"].map(uri), expected, "{backend}");
        assert!(result.repairs().iter().any(|it| it.place == "GET /c"), "{backend}");
    }
}
