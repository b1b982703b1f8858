//! `AWS::ApiGateway::Model`.

use serde_json::Value;

use super::entity::{Entity, Key, Kind, Update};

/// The schema of a model without one. Release 0.2.0 also stored it in place of `{}`.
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
        shown,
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

fn shown(model: &mut Value, properties: &Value) {
    if model["schema"] == ANYTHING && Model::KIND.members(properties)["schema"] == "{}" {
        model["schema"] = "{}".into();
    }
}
