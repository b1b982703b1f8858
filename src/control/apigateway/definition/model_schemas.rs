//! The checks of a model's name and schema.

use serde_json::Value;

use turnpike_catalog::{Documents, Edit, keys};
use turnpike_control::wire::Error;
use turnpike_mapping::schema::{Schema, check_draft4, check_patterns};
use turnpike_model::id::ApiId;
use turnpike_model::rest::Model;
use turnpike_model::rest::schema::{Reference, references};

/// Maximum size of a schema without white space, in bytes (docs/internals/aws/openapi.md#schemas).
pub(crate) const MAX_SCHEMA: usize = 400 * 1024;
/// Maximum number of models of a REST API.
pub(crate) const MAX_MODELS: u64 = 4000;
const MAX_NAME: usize = 255;
const NO_CONTENT: &str = "Model schema must have at least 1 property or array items defined";

/// Checks the name of a model.
pub(crate) fn check_name(name: &str) -> Result<(), Error> {
    if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
        return Err(Error::bad_request(format!("Model name must be alphanumeric: {name}")));
    }
    if name.len() > MAX_NAME {
        let message = format!("Invalid model name, can be at most {MAX_NAME} characters.");
        return Err(Error::bad_request(message));
    }
    Ok(())
}

/// A model's schema, read; one that can't be, or is nothing, is refused. Other content types than
/// JSON's are nobody's to read.
pub(crate) fn check(content_type: &str, text: Option<&str>) -> Result<Option<Value>, Error> {
    let text = text.unwrap_or_default();
    if text.trim().is_empty() {
        return Err(Error::bad_request(NO_CONTENT));
    }
    if !content_type.contains("json") {
        return Ok(None);
    }
    let schema: Value =
        serde_json::from_str(text).map_err(|_| invalid("Invalid model schema specified"))?;
    match &schema {
        Value::Array(items) if items.is_empty() => return Err(Error::bad_request(NO_CONTENT)),
        Value::Object(_) => {}
        _ => return Err(invalid("Invalid model schema specified")),
    }
    check_size(&schema)
        .map_err(|why| invalid(&format!("Invalid model schema specified. {why}")))?;
    check_patterns(&schema)
        .map_err(|error| invalid(&format!("Invalid model schema specified: {error}")))?;
    check_draft4(&schema).map_err(|_| invalid("Invalid model schema specified"))?;
    Ok(Some(schema))
}

/// Checks the length of a schema. The readers of JSON and YAML limit its depth.
pub(crate) fn check_size(schema: &Value) -> Result<(), String> {
    if schema.to_string().len() > MAX_SCHEMA {
        return Err(format!("A schema must not exceed {MAX_SCHEMA} bytes"));
    }
    Ok(())
}

/// Checks that a body can be validated with a schema. Other models are not read, so a schema that
/// refers to a location inside one is checked only when it is deployed.
pub(crate) fn check_references(own: &str, schema: &Value) -> Result<(), Error> {
    let mut is_complete = true;
    for text in references(schema) {
        match Reference::parse(text) {
            Reference::Inside(_) => {}
            Reference::Model { place, .. } => is_complete &= place.is_empty(),
            Reference::Foreign(_) => {
                return Err(invalid(
                    "Invalid model schema specified, Model reference must be in canonical form",
                ));
            }
        }
    }
    let text = |name: &str| Some(if name == own { schema.to_string() } else { "{}".to_owned() });
    match is_complete.then(|| Schema::compile(own, &text)) {
        Some(Err(error)) => Err(invalid(&format!("Invalid model schema specified: {error}"))),
        Some(Ok(_)) | None => Ok(()),
    }
}

/// The models that a schema refers to must exist, and go on existing until the commit. A model may
/// refer to itself.
pub(crate) fn rely_on_models(
    documents: &Documents<'_>,
    api: &ApiId,
    own: &str,
    schema: &Value,
    mut edit: Edit,
) -> Result<Edit, Error> {
    check_references(own, schema)?;
    for text in references(schema) {
        match Reference::parse(text) {
            Reference::Inside(_) | Reference::Foreign(_) => {}
            Reference::Model { api: named, name, .. } if named == api.as_str() => {
                let key = keys::model(api, name);
                if name != own {
                    if !documents.exists(&key) {
                        return Err(invalid(&format!("Invalid model reference specified: {text}"))
                            .missing_reference());
                    }
                    edit = edit.require(&key);
                }
            }
            Reference::Model { .. } => {
                return Err(invalid(&format!("Invalid model reference specified: {text}")));
            }
        }
    }
    Ok(edit)
}

/// The schema of a model that was kept, if it is one that can be read.
pub(crate) fn read(model: &Model) -> Option<Value> {
    serde_json::from_str(model.schema.as_deref()?).ok()
}

fn invalid(problem: &str) -> Error {
    Error::bad_request(format!(
        "Invalid model specified: Validation Result: warnings : [], errors : [{problem}]"
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn schemas_are_checked() {
        let json = "application/json";
        let deep = format!("{}{{}}{}", "{\"items\":".repeat(200), "}".repeat(200));
        let bomb = "[".repeat(100_000);
        for (content_type, text, fine) in [
            (json, Some(r#"{"type":"object"}"#), true),
            (
                json,
                Some(r#"{"$schema":"http://json-schema.org/draft-04/schema#","title":"x"}"#),
                true,
            ),
            (json, Some("{}"), true),
            (json, Some("[]"), false),
            (json, Some(""), false),
            (json, None, false),
            (json, Some("text"), false),
            (json, Some(r#"{"type":"nonsense"}"#), false),
            (json, Some(r#"{"required":true}"#), false),
            (json, Some(&deep), false),
            (json, Some(&bomb), false),
            ("application/xml", Some("<xs:schema/>"), true),
            ("application/xml", Some(""), false),
        ] {
            assert_eq!(check(content_type, text).is_ok(), fine, "{text:.40?}");
        }
    }
}
