//! Tests of the downloads that portals offer. Scenarios run the generated clients.

use std::io::{Cursor, Read};

use serde_json::json;

use super::*;

fn document(operations: usize) -> Value {
    let operation = json!({"get": {
        "operationId": "listPets",
        "summary": "List the pets",
        "security": [{"key": []}],
        "parameters": [{"$ref": "#/components/parameters/limit"}],
        "responses": {"200": {"content": {"application/json": {"schema": {
            "type": "array", "items": {"$ref": "#/components/schemas/Pet"},
        }}}}},
    }});
    let paths: Value =
        (0..operations).map(|at| (format!("/pets{at}"), operation.clone())).collect();
    json!({
        "info": {"title": "Pet \"Store\"/.."},
        "servers": [{"url": "https://pets.example/live/"}],
        "paths": paths,
        "components": {
            "parameters": {"limit": {"name": "limit", "in": "query", "schema": {"type": "integer"}}},
            "schemas": {"Pet": {"properties": {"name": {"type": "string", "nullable": true}}}},
            "securitySchemes": {"key": {"type": "apiKey", "in": "header", "name": "x-api-key"}},
        },
    })
}

/// The text of all files in a download.
fn unpacked(download: &Download) -> String {
    let mut archive = zip::ZipArchive::new(Cursor::new(&download.archive)).unwrap();
    let mut text = String::new();
    for index in 0..archive.len() {
        archive.by_index(index).unwrap().read_to_string(&mut text).unwrap();
    }
    text
}

#[test]
fn a_download_has_the_types_and_texts_of_its_document() {
    let rows: [(&str, &[&str]); 4] = [
        ("python", &["limit: int | None = None", "-> Answer[models.ListPetsResponse]"]),
        ("typescript", &["listPets(params: { limit?: number } = {}", "name?: string | null;"]),
        ("javascript", &["@param {number} [params.limit]", "apigClient.pets0Get ="]),
        ("rust", &["list_pets(&self, params: &ListPetsParams)", "pub limit: Option<i64>,"]),
    ];
    let shared = ["List the pets", "GET /pets0; needs an API key", "\"https://pets.example/live\""];
    for (id, expected) in rows {
        let language = Language::parse(id).unwrap();
        let made = download(&document(1), language).unwrap();
        assert_eq!(made.file_name, format!("pet-store-client-{id}.zip"));
        assert_eq!(made, download(&document(1), language).unwrap());
        let text = unpacked(&made);
        for part in expected.iter().chain(&shared) {
            assert!(text.contains(part), "{id} lacks {part}");
        }
    }
}

#[test]
fn the_size_of_a_client_is_linear_in_its_operations() {
    for language in Language::ALL {
        let size = |operations| -> usize {
            let files = language.generate(&Interface::read(&document(operations)), None);
            files.iter().map(|file| file.text.len()).sum()
        };
        assert!(size(500) - size(250) < (size(250) - size(0)) * 11 / 10, "{language:?}");
    }
}

#[test]
fn malformed_documents_give_a_client() {
    let circle = json!({"$ref": "#/circle"});
    let operation = json!({
        "parameters": [1, circle, {"in": "path", "name": "absent"}, {"in": "query", "name": "a", "schema": {"$ref": "#"}}],
        "requestBody": circle,
        "responses": {"200": {"content": {"application/json": {"schema": {"$ref": "#/definitions/a"}}}}},
    });
    let odd =
        json!({"circle": circle, "paths": {"/{a}/{": {"post": operation, "get": 1}, "/b": 2}});
    for document in [Value::Null, json!({"paths": []}), odd] {
        for language in Language::ALL {
            assert!(!unpacked(&download(&document, *language).unwrap()).contains("absent"));
        }
    }
}
