//! Schemas become models: JSON Schema draft 4, with references between models as AWS spells them.

use serde_json::{Map, Value};

use super::references::place_of;
use super::{Dialect, Node, Reader};
use crate::definition::model_schemas::{self, MAX_MODELS, check_name};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_mapping::schema::{self, Schema};
use turnpike_model::id::lowercase_alphanumeric;
use turnpike_model::rest::Model;
use turnpike_model::rest::schema::address;
use turnpike_model::work;

/// Keywords that AWS drops (docs/internals/aws/openapi.md#schemas), and those of OpenAPI that no
/// JSON Schema has.
pub(crate) const DROPPED: &[&str] = &[
    "deprecated",
    "example",
    "discriminator",
    "exclusiveMinimum",
    "readOnly",
    "default",
    "externalDocs",
    "nullable",
    "writeOnly",
    "xml",
];

impl<'a> Reader<'a> {
    /// The models of the schemas that have names.
    pub(super) fn read_models(&mut self) {
        let Some(schemas) = self.schemas() else { return };
        if schemas.object().is_none() {
            return self.report.refuse(&schemas, "expected an object");
        }
        for (name, schema) in schemas.members() {
            if let Err(error) = check_name(name) {
                self.report.refuse(format!("Unable to create model for '{name}'"), error);
                continue;
            }
            let description =
                schema.get("description").and_then(|text| text.text().map(str::to_owned));
            self.add_model(name.to_owned(), &schema, description);
        }
    }

    /// The name of the model for a schema: the one that it refers to, or one that is made for it.
    pub(super) fn model_for(&mut self, schema: &Node<'a>) -> Option<String> {
        if schema.object().is_none() {
            self.report.refuse(schema, "a schema must be an object");
            return None;
        }
        if schema.value.get("$ref").is_some() {
            return self.model_named(schema);
        }
        let name = made_name(schema.value);
        if !self.description.models.contains_key(&name) {
            self.add_model(name.clone(), schema, None);
        }
        Some(name)
    }

    /// The name of the model for a schema that has none and is referred to by its place. It is read
    /// later: such schemas may refer to each other, in a chain of any length.
    pub(super) fn model_at(&mut self, pointer: &str, schema: &'a Value) -> String {
        if let Some(name) = self.referred.get(pointer) {
            return name.clone();
        }
        let name = made_name(schema);
        self.referred.insert(pointer.to_owned(), name.clone());
        self.unread.push((name.clone(), Node::at(schema, place_of(pointer))));
        name
    }

    /// The models of all schemas that were referred to by their places.
    pub(super) fn read_referred_models(&mut self) {
        while let Some((name, schema)) = self.unread.pop() {
            if !self.description.models.contains_key(&name) {
                self.add_model(name, &schema, None);
            }
        }
    }

    /// Refuses models that no body could be validated with. Other models than the one in question
    /// are not looked into, but for those that are references themselves.
    pub(super) fn check_models(&mut self) {
        let models = &self.description.models;
        let text = |name: &str| models.get(name).and_then(|model| model.schema.as_deref());
        for name in models.keys().take_while(|_| work::check().is_ok()) {
            let schema = |other: &str| {
                let seen = text(other).filter(|text| other == name || is_reference(text));
                Some(seen.unwrap_or("{}").to_owned())
            };
            let own = text(name).and_then(|text| serde_json::from_str(text).ok());
            let checked = schema::check_patterns(&own.unwrap_or_default())
                .and_then(|()| Schema::compile(name, &schema));
            let Err(error) = checked else { continue };
            let place = self.places.get(name).map(String::as_str).unwrap_or_default();
            let cause = match error {
                schema::Error::NotDraft4 { place: inside, .. } => {
                    format!(
                        "{place}{} is not valid in JSON Schema draft 4",
                        inside.replace('/', ".")
                    )
                }
                other => format!("{place}: {other}"),
            };
            self.report.refuse(
                format!("Unable to create model for '{name}'"),
                format!(
                    "Invalid model specified: Validation Result: warnings : [], errors : \
                     [Invalid model schema specified. {cause}]"
                ),
            );
        }
    }

    fn add_model(&mut self, name: String, schema: &Node<'a>, description: Option<String>) {
        if schema.object().is_none() {
            return self.report.refuse(schema, "a schema must be an object");
        }
        if self.description.models.len() as u64 >= MAX_MODELS {
            return self
                .report
                .refuse(schema, format!("an API can have at most {MAX_MODELS} models"));
        }
        let converted = self.convert(schema);
        if let Err(error) = model_schemas::check_size(&converted) {
            return self.report.refuse(schema, error);
        }
        let text = format!("{converted:#}");
        // Indentation can make a deep schema many times longer.
        let is_long = text.len() > model_schemas::MAX_SCHEMA;
        let text = if is_long { converted.to_string() } else { text };
        let model = Model {
            id: lowercase_alphanumeric(6),
            name: name.clone(),
            content_type: "application/json".to_owned(),
            description: description.filter(|text| !text.is_empty()),
            schema: Some(text),
        };
        self.places.insert(name.clone(), schema.to_string());
        self.description.models.insert(name, model);
    }

    /// A schema as JSON Schema. The text's nesting is bounded, and so is this.
    fn convert(&mut self, schema: &Node<'a>) -> Value {
        let Some(members) = schema.object() else { return schema.value.clone() };
        if members.contains_key("$ref") {
            // Where nothing is referred to, anything is valid.
            let url = self.model_named(schema).map(|name| address(&self.options.api, &name));
            return Value::Object(
                url.map(|url| ("$ref".to_owned(), url.into())).into_iter().collect(),
            );
        }
        let mut converted = Map::new();
        for (keyword, node) in schema.members() {
            if DROPPED.contains(&keyword) || keyword.starts_with("x-") {
                continue;
            }
            let value = match keyword {
                "required" if node.value.is_boolean() && self.dialect == Dialect::OpenApi => {
                    self.report.remark(&node, "ignored; expected a list of property names");
                    continue;
                }
                "properties" | "patternProperties" | "definitions" => {
                    let inner = node.members().into_iter();
                    Value::Object(
                        inner
                            .map(|(name, inner)| (name.to_owned(), self.convert(&inner)))
                            .collect(),
                    )
                }
                "allOf" | "anyOf" | "oneOf" => {
                    node.items().iter().map(|item| self.convert(item)).collect()
                }
                "items" if node.value.is_array() => {
                    node.items().iter().map(|item| self.convert(item)).collect()
                }
                "items" | "additionalProperties" | "additionalItems" | "not" => self.convert(&node),
                _ => node.value.clone(),
            };
            converted.insert(keyword.to_owned(), value);
        }
        Value::Object(converted)
    }
}

/// The name of a model that is made for a schema: the same whenever it is imported, and so the
/// model stays as it is.
fn made_name(schema: &Value) -> String {
    let text = schema.to_string();
    work::charge(text.len());
    let hash = hex_sha256(text.as_bytes());
    format!("MODEL{}", &hash[..12])
}

/// Whether a converted schema is a reference, which has nothing beside it.
fn is_reference(text: &str) -> bool {
    text.trim_start_matches('{').trim_start().starts_with("\"$ref\"")
}
