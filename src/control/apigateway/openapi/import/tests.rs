//! What single parts of documents become; whole documents are in `tests/openapi/import`.

use serde_json::{Value, json};

use super::*;
use turnpike_model::rest::LocationType;

fn options() -> Options {
    Options {
        is_lenient: false,
        is_from_command: false,
        api: ApiId::new("abcdefghij"),
        region: "cn-north-1".to_owned(),
        account: "123456789012".to_owned(),
        base_path: BasePath::Ignore,
        annotate: true,
        documentation: false,
        models: Default::default(),
    }
}

fn description(document: &Value) -> Description {
    let (description, report) = read(document.to_string().as_bytes(), &options()).expect("OpenAPI");
    assert_eq!(report.problems(), Vec::<String>::new());
    description
}

#[test]
fn variables_are_substituted() {
    let title = "${AWS::Partition}/${AWS::Region}/${AWS::AccountId}/${AWS::Other}";
    let document =
        json!({"openapi": "3.0.0", "info": {"title": title, "description": "d"}, "paths": {}});
    let description = description(&document);
    let name = description.name.as_deref();
    assert_eq!(name, Some("aws-cn/cn-north-1/123456789012/${AWS::Other}"));
    assert!(description.documentation.is_empty(), "documentation is ignored");
}

#[test]
fn documentation_has_the_order_of_the_document() {
    let part = |name: &str, text: &str| {
        let location = json!({"type": "RESOURCE", "path": format!("/{name}")});
        json!({"location": location, "properties": {"description": text}})
    };
    let document = json!({
        "openapi": "3.0.0", "info": {"title": "t", "description": "API"},
        "paths": {
            "/z": {"description": "z", "get": {"summary": "GET", "responses": {}}},
            "/a": {"description": "a"}, "/c": {"description": "c"},
        },
        "components": {"schemas": {"M": {"type": "string", "description": "M"}}},
        "x-amazon-apigateway-documentation": {
            "documentationParts": [part("c", "listed c"), part("b", "listed b")],
        },
    });
    let options = Options { documentation: true, ..options() };
    let (description, _) = read(document.to_string().as_bytes(), &options).expect("OpenAPI");
    let read: Vec<_> =
        description.documentation.iter().map(|(place, text)| (place.kind, text.as_str())).collect();
    assert_eq!(
        read,
        [
            (LocationType::Resource, r#"{"description":"listed c"}"#),
            (LocationType::Resource, r#"{"description":"listed b"}"#),
            (LocationType::Api, r#"{"info":{"description":"API"}}"#),
            (LocationType::Resource, r#"{"description":"z"}"#),
            (LocationType::Method, r#"{"summary":"GET"}"#),
            (LocationType::Resource, r#"{"description":"a"}"#),
            (LocationType::Model, r#"{"description":"M"}"#),
        ]
    );
}

#[test]
fn versions_are_told_apart() {
    let swagger_1 = "Invalid OpenAPI input.\n\tfound Swagger 1.2: only Swagger 2.0 and OpenAPI 3.0 can be imported";
    let openapi_3_1 = "Invalid OpenAPI input.\n\tfound OpenAPI 3.1.0: only Swagger 2.0 and OpenAPI 3.0 can be imported";
    for (members, expected) in [
        (json!({"swagger": "2.0"}), None),
        (json!({"swagger": 2.0}), None),
        (json!({"openapi": "3.0.3"}), None),
        (json!({"openapi": "3.1.0"}), Some(openapi_3_1)),
        (json!({"swagger": "1.2"}), Some(swagger_1)),
        (
            json!({"swagger": "2.0", "openapi": "3.0.0"}),
            Some("Invalid OpenAPI input.\n\tthe document has both swagger and openapi fields"),
        ),
        (json!({}), Some("Unable to determine OAS/Swagger version")),
    ] {
        let mut document = json!({"info": {"title": "t", "version": "1"}, "paths": {}});
        document
            .as_object_mut()
            .expect("an object")
            .extend(members.as_object().cloned().expect("an object"));
        let found = read(document.to_string().as_bytes(), &options());
        assert_eq!(found.err().as_deref(), expected, "{members}");
    }
}

#[test]
fn a_path_s_parameters_are_each_operation_s_own_to_say_anew() {
    let document = json!({"openapi": "3.0.0", "info": {"title": "t"}, "paths": {"/{a}": {
        "parameters": [{"name": "a", "in": "path", "required": true}, {"name": "q", "in": "query"}],
        "get": {"parameters": [{"name": "q", "in": "query", "required": true}]},
        "put": {},
    }}});
    let methods = &description(&document).paths["/{a}"];
    assert!(methods[&Verb::Get].request_parameters["method.request.querystring.q"]);
    assert!(!methods[&Verb::Put].request_parameters["method.request.querystring.q"]);
    assert!(methods[&Verb::Put].request_parameters["method.request.path.a"]);
}

#[test]
fn the_same_schema_has_the_same_generated_name() {
    let schema = json!({"type": "object", "properties": {"x": {"type": "string"}}});
    let response = json!({"200": {"content": {"application/json": {"schema": schema}}}});
    let document = json!({"openapi": "3.0.0", "info": {"title": "t"}, "paths": {
        "/a": {"get": {"responses": response}}, "/b": {"get": {"responses": response}},
    }});
    let (one, other) = (description(&document), description(&document));
    assert_eq!(one.models.keys().collect::<Vec<_>>(), other.models.keys().collect::<Vec<_>>());
    assert_eq!(one.models.len(), 1);
}
