//! Descriptions of imported documents. Scenarios cover how annotations are stored.

use std::fs;
use std::path::Path;

use super::*;
use crate::adapter;
use crate::openapi::annotations::COMPONENTS;
use crate::openapi::import;
use turnpike_model::annotations::{Annotations, Declarations};
use turnpike_model::id::ResourceId;
use turnpike_model::json::{items, text};
use turnpike_model::rest::{self, Location, Method, schema};

/// The source after a document was imported and deployed, or `None` if the import fails.
fn try_import(bytes: &[u8]) -> Option<Source> {
    let id = ApiId::new("abc");
    let options = import::Options { annotate: true, ..import::Options::new(id.clone(), "r", "1") };
    let (mut read, report) = import::read(bytes, &options).ok()?;
    report.accept(false).ok()?;
    let mut annotations = read.annotations.take().expect("annotations");
    let method =
        |path: &str, verb| Some((path.to_owned(), Declarations::of(&read.paths[path][&verb])));
    annotations::bind(&mut annotations, &id, method, read.models.values());
    let api = serde_json::from_value::<turnpike_model::http::Api>(json!({
        "id": id, "name": "Shop", "protocol": "HTTP", "created": 0, "ip_address_type": "ipv4",
        "route_selection_expression": "", "api_key_selection_expression": "", "tags": {},
        "disable_execute_api_endpoint": false, "description": read.description,
    }));
    let (routes, integrations, authorizers, models) = Default::default();
    let api = api.expect("an API");
    let empty = turnpike_model::http::Snapshot {
        api,
        routes,
        integrations,
        authorizers,
        models,
        closures: Vec::new(),
    };
    let resources = read.paths.into_iter().map(|(path, methods)| rest::SnapshotResource {
        id: ResourceId::new(path.as_str()),
        path,
        methods: methods.into_values().collect(),
    });
    // Imported methods refer to authorizers by name.
    let authorizers = read.authorizers.into_values();
    let authorizers = authorizers.map(|it| rest::Authorizer {
        id: turnpike_model::id::AuthorizerId::new(it.name.as_str()),
        ..it
    });
    let view = rest::Snapshot {
        resources: resources.collect(),
        models: read.models.into_values().collect(),
        authorizers: authorizers.collect(),
        ..empty.rest_view()
    };
    let (parts, any_paths) = Default::default();
    Some(Source { view, v2: None, annotations, parts, any_paths, has_token_holders: false })
}

fn imported(document: &Value) -> Source {
    try_import(document.to_string().as_bytes()).expect("the document is valid")
}

fn adapted(bytes: &[u8]) -> Option<Source> {
    let mut document = adapter::Document::parse(bytes).ok()?;
    let backend = Some("http://backend.internal".to_owned());
    let options =
        adapter::Options { backend, validate: true, require_api_key: true, ..Default::default() };
    document.adapt(&options).ok()?;
    try_import(&document.changed()?)
}

fn described(source: &Source) -> Value {
    Description::of(source, "https://api.example/live").document().clone()
}

fn openapi(paths: Value, components: Value) -> Value {
    json!({"openapi": "3.0.3", "paths": paths, "components": components})
}

fn body(schema: Value) -> Value {
    json!({"content": {"application/json": {"schema": schema}}})
}

fn to(name: &str) -> Value {
    json!({"$ref": format!("{COMPONENTS}{name}")})
}

fn names(object: &Value) -> Vec<&str> {
    members(object).map(|(name, _)| name.as_str()).collect()
}

fn method<'a>(source: &'a mut Source, path: &str) -> &'a mut Method {
    let resource = source.view.resources.iter_mut().find(|it| it.path == path);
    &mut resource.expect("a resource").methods[0]
}

#[test]
fn schemas_become_openapi_3_0() {
    let none = json!({"type": "null"});
    for (schema, expected) in [
        (json!(true), json!({})),
        (json!({"const": 1, "examples": [1]}), json!({"enum": [1], "example": 1})),
        (json!({"type": ["string", "null"]}), json!({"type": "string", "nullable": true})),
        (
            json!({"type": ["string", "number"]}),
            json!({"anyOf": [{"type": "string"}, {"type": "number"}]}),
        ),
        (json!({"anyOf": [{"type": "string"}, none]}), json!({"type": "string", "nullable": true})),
        (json!({"anyOf": [to("A"), none]}), json!({"allOf": [to("A")], "nullable": true})),
        (json!({"$ref": to("A")["$ref"], "default": 1}), json!({"allOf": [to("A")], "default": 1})),
        (json!({"exclusiveMaximum": 5}), json!({"maximum": 5, "exclusiveMaximum": true})),
        (
            json!({"minimum": 0, "not": {"enum": [0]}}),
            json!({"minimum": 0, "exclusiveMinimum": true}),
        ),
        (json!({"type": "array"}), json!({"type": "array", "items": {}})),
        (json!({"prefixItems": [to("A"), {}]}), json!({"items": {"anyOf": [to("A"), {}]}})),
        (json!({"type": "file"}), json!({"type": "string", "format": "binary"})),
        (
            json!({"if": {}, "$defs": {}, "x-internal": 1, "required": true, "maxLength": "1"}),
            json!({}),
        ),
        (json!({"$ref": "#/components/schemas/A/properties/b"}), to("AB")),
        (json!({"$ref": "#/components/schemas/MODEL0123456789ab"}), json!({"items": to("Schema")})),
        (json!({"$ref": "other.yaml"}), json!({})),
        (
            json!({"discriminator": {"propertyName": "kind", "mapping": {"a": "A"}}}),
            json!({"discriminator": {"propertyName": "kind", "mapping": {"a": to("A")["$ref"]}}}),
        ),
    ] {
        let schemas = json!({
            "A": {"properties": {"b": {}}}, "MODEL0123456789ab": {"items": to("MODEL0123456789ab")},
        });
        let document = openapi(json!({}), json!({"schemas": schemas}));
        assert_eq!(Converter::new(&document).schema(&schema), expected, "{schema}");
    }
}

#[test]
fn sample_documents_have_complete_descriptions_without_internals() {
    let samples = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../tests/openapi");
    let files = ["import", "services", "export"].map(|it| fs::read_dir(samples.join(it)).unwrap());
    let mut count = 0;
    for file in files.into_iter().flatten().map(|entry| entry.unwrap().path()) {
        let bytes = fs::read(&file).unwrap();
        for mut source in [try_import(&bytes), adapted(&bytes)].into_iter().flatten() {
            let annotated = described(&source);
            source.annotations = Annotations::default();
            for document in [annotated, described(&source)] {
                let json = document.to_string();
                for hidden in
                    ["MODEL", "-integration", "-authorizer", "backend.internal", "\"$default"]
                {
                    assert!(!json.contains(hidden), "{hidden} in {file:?}");
                }
                for reference in schema::references(&document) {
                    assert!(document.pointer(&reference[1..]).is_some(), "{reference} in {file:?}");
                }
                serde_json::from_str::<Value>(&json).expect("not too deep to be stored");
                count += 1;
            }
        }
    }
    assert!(count > 80, "{count}");
}

#[test]
fn swagger_is_converted() {
    let pet = json!({"$ref": "#/definitions/Pet"});
    let document = described(&imported(&json!({
        "swagger": "2.0",
        "paths": {"/pets": {
            "post": {
                "parameters": [
                    {"name": "ids", "in": "query", "type": "array", "items": {"type": "integer"}},
                    {"name": "pet", "in": "body", "schema": pet},
                ],
                "responses": {"200": {"schema": pet, "examples": {"application/json": {"a": 1}}}},
            },
            "put": {"parameters": [{"name": "photo", "in": "formData", "type": "file"}]},
        }},
        "definitions": {"Pet": {"discriminator": "kind"}, "Cat": {"allOf": [pet]}, "Unused": {}},
    })));
    let media = json!({"application/json": {"schema": to("Pet"), "example": {"a": 1}}});
    let expected = json!({
        "parameters": [{
            "name": "ids", "in": "query", "style": "form", "explode": false,
            "schema": {"type": "array", "items": {"type": "integer"}},
        }],
        "requestBody": body(to("Pet")),
        "responses": {"200": {"description": "OK", "content": media}},
    });
    assert_eq!(document["paths"]["/pets"]["post"], expected);
    assert_eq!(
        names(&document["paths"]["/pets"]["put"]["requestBody"]["content"]),
        ["multipart/form-data"]
    );
    assert_eq!(names(&document["components"]["schemas"]), ["Cat", "Pet"]);
}

#[test]
fn a_selection_has_only_what_its_operations_reach() {
    let mapping = json!({"propertyName": "kind", "mapping": {"cat": "Cat"}});
    let mut document = openapi(
        json!({"/pets": {
            "get": {"tags": ["Pets"], "responses": {"200": body(to("Pet"))}},
            "post": {"tags": ["secret"], "requestBody": body(to("secret")), "security": [{"secret": []}]},
        }, "/secret": {"summary": "secret", "get": {}}}),
        json!({
            "schemas": {"Pet": {"discriminator": mapping}, "Cat": {"items": to("Cat")}, "secret": {}},
            "securitySchemes": {"secret": {"type": "http", "scheme": "basic"}},
        }),
    );
    document["tags"] = json!([{"name": "secret"}, {"name": "Pets", "description": "All pets"}]);
    let whole = Description::of(&imported(&document), "");
    assert_eq!(names(&whole.document()["components"]["securitySchemes"]), ["secret"]);
    let only = whole.only(&[("/pets", Verb::Get)]);
    assert_eq!(names(&only["components"]["schemas"]), ["Cat", "Pet"]);
    assert_eq!(only["tags"], json!([{"name": "Pets", "description": "All pets"}]));
    assert!(!only.to_string().contains("secret"), "{only}");
}

#[test]
fn parts_of_one_method_stay_with_it() {
    let operation = json!({"parameters": [{"name": "q", "in": "query"}]});
    let documented =
        json!({"parameters": [{"name": "q", "in": "query", "description": "imported"}]});
    let any = operation_key(Verb::Any);
    let paths = json!({
        "/a": {"get": operation}, "/a/b": {"get": operation}, "/a/c": {"get": documented},
        "/any": {any: operation, "get": operation}, "/any/b": {"get": operation},
    });
    for (part, path, expected) in [
        (("/a", "GET"), "/a", "part"),
        (("/a", "GET"), "/a/b", ""),
        (("/a", "*"), "/a/b", "part"),
        (("/", "*"), "/a/b", "part"),
        (("/a", "*"), "/a/c", "imported"),
        (("/a/c", "GET"), "/a/c", "part"),
        (("/a", "*"), "/any", ""),
        (("/any", "*"), "/any", ""),
        (("/any", "*"), "/any/b", ""),
    ] {
        let mut source = imported(&openapi(paths.clone(), json!({})));
        let location = Location {
            path: Some(part.0.to_owned()),
            method: Some(part.1.to_owned()),
            name: Some("q".to_owned()),
            ..Location::of(LocationType::QueryParameter)
        };
        source.parts.push((location, json!({"description": "part"})));
        let parameter = &described(&source)["paths"][path]["get"]["parameters"][0];
        assert_eq!(text(&parameter["description"]), expected, "{part:?} {path}");
    }
}

#[test]
fn changes_by_calls_replace_imported_details() {
    let query = |name| json!({"name": name, "in": "query", "schema": {"type": "integer"}});
    let responses =
        json!({"200": body(to("Kept")), "201": body(to("Changed")), "404": {}, "5XX": {}});
    let operation = json!({"parameters": [query("kept"), query("gone")], "responses": responses});
    let schemas = json!({"Kept": {"example": 1}, "Changed": {"example": 1}});
    let mut source =
        imported(&openapi(json!({"/a": {"post": operation}}), json!({"schemas": schemas})));
    source.view.models[0].schema = Some(r#"{"type": "string"}"#.to_owned());
    let changed = method(&mut source, "/a");
    changed.request_parameters =
        ["querystring.kept", "header.New"].map(|it| (format!("method.request.{it}"), true)).into();
    changed.request_models.insert("$default".to_owned(), "Kept".to_owned());
    changed.responses.remove("404");
    let document = described(&source);
    let operation = &document["paths"]["/a"]["post"];
    let expected = json!([
        {"name": "kept", "in": "query", "required": true, "schema": {"type": "integer"}},
        {"name": "New", "in": "header", "required": true, "schema": {"type": "string"}},
    ]);
    assert_eq!(operation["parameters"], expected);
    assert_eq!(operation["requestBody"], body(to("Kept")), "optional, and JSON");
    assert_eq!(names(&operation["responses"]), ["200", "201", "5XX"]);
    let expected = json!({"Changed": {"type": "string"}, "Kept": {"example": 1}});
    assert_eq!(document["components"]["schemas"], expected);
}

#[test]
fn repairs_do_not_show() {
    let id =
        |name| json!({"name": name, "in": "path", "required": true, "schema": {"type": "integer"}});
    let size = json!({"name": "page[size]", "in": "query", "schema": {"type": "integer"}});
    let form = json!({"content": {"multipart/form-data": {"schema": to("Any_Pet")}}});
    let document = openapi(
        json!({
            "/users/{id}": {"get": {"parameters": [id("id")], "security": [{"own": []}]}},
            "/users/{user}/{name}.json": {"put": {
                "parameters": [id("user"), id("name"), size], "requestBody": form,
                "security": [{"token": []}],
            }},
        }),
        json!({
            "schemas": {
                "Any_Pet": {"oneOf": [to("A_Cat")], "discriminator": {"propertyName": "kind"}},
                "A_Cat": {},
            },
            "securitySchemes": {
                "own": {"type": "apiKey", "in": "header", "name": "X-API-Key"},
                "token": {"type": "http", "scheme": "bearer"},
            },
        }),
    );
    let whole = Description::of(&adapted(document.to_string().as_bytes()).unwrap(), "");
    let components = &whole.document()["components"];
    assert_eq!(names(&components["securitySchemes"]), ["api_key", "token"]);
    assert_eq!(
        components["schemas"]["AnyPet"]["discriminator"]["mapping"]["A_Cat"],
        to("ACat")["$ref"]
    );
    let only = whole.only(&[("/users/{id}/{name}", Verb::Put)]);
    let operation = &only["paths"]["/users/{user}/{name}.json"]["put"];
    assert_eq!(items(&operation["parameters"]), [id("user"), id("name"), size]);
    assert_eq!(names(&operation["requestBody"]["content"]), ["multipart/form-data"]);
    assert_eq!(operation["security"], json!([{"api_key": [], "token": []}]));
}

#[test]
fn references_that_expand_too_much_leave_no_annotations() {
    let large = json!({"description": "x".repeat(1 << 20)});
    let operation = json!({"responses": {"200": {"$ref": "#/components/responses/large"}}});
    let root = openapi(json!({}), json!({"responses": {"large": large}}));
    for (count, is_kept) in [(2, true), (20, false)] {
        let one = |_| annotations::Imported {
            path: "/".to_owned(),
            verb: Verb::Get,
            item: &root,
            operation: &operation,
        };
        let all: Vec<_> = (0..count).map(one).collect();
        assert_eq!(annotations::read(&root, &all).is_some(), is_kept);
    }
}
