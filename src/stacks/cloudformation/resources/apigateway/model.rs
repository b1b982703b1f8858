//! `AWS::ApiGateway::Model`.

use serde_json::Value;

use super::entity::{Entity, Key, Kind, Update};

/// The schema of a model without one.
const ANYTHING: &str = r#"{"$schema":"http://json-schema.org/draft-04/schema#"}"#;

pub(super) struct Model;

impl Entity for Model {
    const KIND: &Kind = &Kind {
        name: "AWS::ApiGateway::Model",
        properties: "ContentType^ Description Name^ RestApiId!^ Schema:json",
        path: "/restapis/{RestApiId}/models",
        key: Key::Member("name"),
        generated: "name",
        sent,
        update: Update::Replace("description schema"),
        turns: "RestApiId",
        ..Kind::USUAL
    };
}

fn sent(model: &mut Value) {
    model["contentType"] = model["contentType"].as_str().unwrap_or("application/json").into();
    if model["schema"].is_null() {
        model["schema"] = ANYTHING.into();
    }
}
