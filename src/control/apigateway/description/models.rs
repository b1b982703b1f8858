//! The schemas of a description: imported ones, and models that calls have created or changed.

use serde_json::{Map, Value, json};

use super::parts::Parts;
use super::source::Source;
use crate::openapi::annotations::fields::{pick, texts_of};
use crate::openapi::annotations::{Converter, model_fingerprint};
use crate::openapi::export::local_schema;
use turnpike_model::rest::LocationType;

/// A document with the deployment's models, for a [`Converter`].
pub(super) fn document(source: &Source) -> Value {
    let models = source.view.models.iter().map(|model| (model.name.clone(), local_schema(model)));
    Value::from_iter([("definitions", Value::Object(models.collect()))])
}

/// The schema that stands for a model.
pub(super) fn reference(converter: &mut Converter<'_>, model: &str) -> Value {
    converter.schema(&json!({"$ref": format!("#/definitions/{model}")}))
}

/// All schemas, with the texts of their documentation parts.
pub(super) fn schemas(
    source: &Source,
    converter: Converter<'_>,
    parts: &Parts<'_>,
) -> Map<String, Value> {
    let (mut schemas, _) = converter.finish();
    let mut imported = source.annotations.schemas.clone();
    for model in &source.view.models {
        let fingerprint = model_fingerprint(&source.view.api.id, model);
        if source.annotations.models.get(&model.name) != Some(&fingerprint) {
            imported.swap_remove(&model.name);
        }
    }
    schemas.extend(imported);
    for (name, schema) in &mut schemas {
        let part = parts.about(LocationType::Model, "", name);
        if let Some(schema) = schema.as_object_mut().filter(|it| !it.contains_key("$ref")) {
            schema.extend(pick(part, texts_of(LocationType::Model)));
        }
    }
    schemas
}
