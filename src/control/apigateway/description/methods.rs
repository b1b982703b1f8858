//! Describes the parameters, the body and the responses of a method.
//!
//! The imported operation is the starting point. The method's declarations replace those parts
//! of it that calls have changed since the import. A method without annotations is one in which
//! everything has changed.

use std::collections::HashMap;

use serde_json::{Map, Value, json};

use super::models;
use crate::openapi::annotations::{Converter, concrete};
use turnpike_model::annotations::{AnnotatedOperation, Declarations};
use turnpike_model::json::{items, take, text};
use turnpike_model::rest::{Flags, Method, MethodResponse, Strings};

/// Describes a method that callers reach at `path`. The result has no `security`.
pub(super) fn describe(
    path: &str,
    method: &Method,
    imported: Option<&AnnotatedOperation>,
    converter: &mut Converter<'_>,
) -> Value {
    let nothing = Declarations::default();
    let before = imported.map_or(&nothing, |imported| &imported.declared);
    let mut operation = imported.map_or_else(|| json!({}), |imported| imported.operation.clone());
    take(&mut operation, "security");
    let written = take(&mut operation, "parameters");
    let mut all = path_parameters(path, items(&written));
    all.extend(parameters(items(&written), &before.parameters, &method.request_parameters));
    if !all.is_empty() {
        operation["parameters"] = all.into();
    }
    if method.request_models.is_empty() && !before.models.is_empty() {
        take(&mut operation, "requestBody");
    } else if method.request_models != before.models {
        operation["requestBody"]["content"] = content(&method.request_models, converter);
    }
    let mut responses = match take(&mut operation, "responses") {
        Value::Object(responses) => responses,
        _ => Map::new(),
    };
    responses.retain(|status, _| {
        method.responses.contains_key(status) || !before.responses.contains_key(status)
    });
    let undeclared = MethodResponse::default();
    for (status, now) in &method.responses {
        let response = responses.entry(status).or_insert_with(|| json!({}));
        update_response(
            response,
            before.responses.get(status).unwrap_or(&undeclared),
            now,
            converter,
        );
    }
    operation["responses"] = responses.into();
    operation
}

/// Adds the responses and descriptions that OpenAPI requires.
pub(super) fn complete_responses(operation: &mut Value) {
    let Value::Object(responses) = &mut operation["responses"] else { return };
    if responses.is_empty() {
        responses.insert("default".to_owned(), json!({}));
    }
    for (status, response) in responses.iter_mut().filter(|it| it.1.get("description").is_none()) {
        let reason = status.parse().ok().and_then(|code: http::StatusCode| code.canonical_reason());
        response["description"] = reason.unwrap_or("Response").into();
    }
}

/// One parameter for each variable of the path.
fn path_parameters(path: &str, written: &[Value]) -> Vec<Value> {
    let variables = path.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
    let parameters = variables.map(|variable| {
        let name = variable.trim_end_matches('+');
        let mut written = written.iter().filter(|parameter| parameter["in"] == "path");
        let found =
            written.find(|parameter| text(&parameter["name"]).trim_end_matches('+') == name);
        let mut parameter =
            found.cloned().unwrap_or_else(|| json!({"in": "path", "schema": {"type": "string"}}));
        parameter["name"] = name.into();
        parameter["required"] = true.into();
        parameter
    });
    parameters.collect()
}

/// The parameters outside the path, after the declarations changed from `before` to `now`.
pub(super) fn parameters(written: &[Value], before: &Flags, now: &Flags) -> Vec<Value> {
    let (before, declared) = (by_identity(before), by_identity(now));
    let mut unlisted = declared.clone();
    let mut all = Vec::new();
    for parameter in written.iter().filter(|parameter| parameter["in"] != "path") {
        let key = identity(text(&parameter["in"]), text(&parameter["name"]));
        unlisted.remove(&key);
        let mut parameter = parameter.clone();
        match (before.get(&key), declared.get(&key)) {
            (Some(_), None) => continue,
            (before, Some(now)) if before != Some(now) => parameter["required"] = (*now).into(),
            _ => {}
        }
        all.push(parameter);
    }
    for (expression, (location, name)) in now.keys().filter_map(|it| Some((it, locate(it)?))) {
        let Some(required) = unlisted.remove(&identity(location, name)) else { continue };
        let mut schema = json!({"type": "string"});
        if expression.contains(".request.multivalue") {
            schema = json!({"type": "array", "items": schema});
        }
        all.push(json!({"name": name, "in": location, "required": required, "schema": schema}));
    }
    all
}

/// The location and the name of a query parameter or a header, from an expression such as
/// `method.request.header.Accept`.
pub(super) fn locate(expression: &str) -> Option<(&'static str, &str)> {
    match expression.split_once(".request.")?.1.split_once('.')? {
        ("querystring" | "multivaluequerystring", name) => Some(("query", name)),
        ("header" | "multivalueheader", name) => Some(("header", name)),
        _ => None,
    }
}

/// Identifies a parameter. The names of headers are case-insensitive.
pub(super) fn identity(location: &str, name: &str) -> String {
    let key = format!("{location} {name}");
    if location == "header" { key.to_ascii_lowercase() } else { key }
}

fn by_identity(declared: &Flags) -> HashMap<String, bool> {
    let located = declared.iter().filter_map(|(it, required)| Some((locate(it)?, *required)));
    located.map(|((location, name), required)| (identity(location, name), required)).collect()
}

fn update_response(
    response: &mut Value,
    before: &MethodResponse,
    now: &MethodResponse,
    converter: &mut Converter<'_>,
) {
    if now.models != before.models {
        take(response, "content");
        if let Some(models) = now.models.as_ref().filter(|models| !models.is_empty()) {
            response["content"] = content(models, converter);
        }
    }
    let declares = |response: &MethodResponse, name: &str| {
        let expression = format!("method.response.header.{name}");
        response.parameters.as_ref().is_some_and(|all| all.contains_key(&expression))
    };
    if let Some(Value::Object(headers)) = response.get_mut("headers") {
        headers.retain(|name, _| declares(now, name) || !declares(before, name));
    }
    let expressions = now.parameters.iter().flat_map(Flags::keys);
    for name in expressions.filter_map(|it| it.strip_prefix("method.response.header.")) {
        let header = &mut response["headers"][name];
        if header.is_null() {
            *header = json!({"schema": {"type": "string"}});
        }
    }
}

/// `$default` sorts first, so a model that is declared for JSON replaces it.
fn content(models: &Strings, converter: &mut Converter<'_>) -> Value {
    let media = models.iter().map(|(media_type, model)| {
        (concrete(media_type), json!({"schema": models::reference(converter, model)}))
    });
    media.collect()
}
