//! Derives requests from the OpenAPI document of a stage.

use anyhow::{Context, Result};
use reqwest::header::HeaderMap;
use serde_json::Value;

use super::headers::header;
use super::requests::{NO_PATH, NO_VALUE, Request, Requests};
use crate::remote::{Remote, encoded};
use turnpike_import::apis::{ApiType, find_typed};
use turnpike_mapping::query;
use turnpike_model::json::text;

/// Exports what a stage of the cluster serves.
pub(super) async fn export(remote: &Remote, api: &str, stage: &str) -> Result<Value> {
    let ((kind, api), stage) = (find_typed(remote, api).await?, encoded(stage));
    let export = match kind {
        ApiType::Rest => format!("/stages/{stage}/exports/oas30?extensions=apigateway"),
        ApiType::Http => format!("/exports/OAS30?outputType=JSON&stageName={stage}"),
    };
    let document = remote.document(&(kind.path(&api) + &export), "application/json").await?;
    serde_json::from_slice(&document).context("the stage's export is not JSON")
}

/// Adds one request for each operation. `given` has the headers that all requests get.
pub(super) fn collect(document: &Value, given: &HeaderMap, requests: &mut Requests) {
    let parts = &document["x-amazon-apigateway-documentation"]["documentationParts"];
    for (path, item) in document["paths"].as_object().into_iter().flatten() {
        for (name, operation) in item.as_object().into_iter().flatten() {
            let method = match name.as_str() {
                "x-amazon-apigateway-any-method" => "GET".to_owned(),
                _ if name.starts_with("x-") || !operation.is_object() => continue,
                _ => name.to_ascii_uppercase(),
            };
            if path == "/$default" {
                requests.skipped.add(NO_PATH, "$default");
            } else if let Some(method) = requests.safe(&method, path) {
                let lists = [operation, item].map(|it| it["parameters"].as_array());
                let parameters: Vec<_> = lists.into_iter().flatten().flatten().collect();
                let request = Request { method, target: path.clone(), headers: Vec::new() };
                add(request, &parameters, (given, parts), requests);
            }
        }
    }
}

fn add(
    Request { method, target: path, mut headers }: Request,
    parameters: &[&Value],
    (given, parts): (&HeaderMap, &Value),
    all: &mut Requests,
) {
    let mut query = String::new();
    for parameter in parameters.iter().filter(|it| it["required"] == true) {
        let (name, place) = (text(&parameter["name"]), text(&parameter["in"]));
        if place == "path" || place == "header" && given.contains_key(name) {
            continue;
        }
        let kind = if place == "header" { "REQUEST_HEADER" } else { "QUERY_PARAMETER" };
        let value = all.parameters.get(name).cloned().or_else(|| example(parts, kind, &path, name));
        let added = value.and_then(|value| {
            match place {
                "header" => headers.push(header(name, &value).ok()?),
                _ => query::append(&mut query, name, &value),
            }
            Some(())
        });
        if added.is_none() {
            return all.skipped.add(NO_VALUE, format!("{method} {path} ({place} {name})"));
        }
    }
    let target = if query.is_empty() { path.clone() } else { format!("{path}?{query}") };
    let request = Request { method, target, headers };
    all.add(request, |name| example(parts, "PATH_PARAMETER", &path, name));
}

/// The example in a parameter's documentation part. Exports have no other examples.
fn example(parts: &Value, kind: &str, path: &str, name: &str) -> Option<String> {
    let applies = |part: &&Value| {
        let location = &part["location"];
        let below = path.strip_prefix(text(&location["path"]).trim_end_matches('/'));
        location["type"] == kind
            && location["name"] == name
            && below.is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
    };
    let value = |part: &Value| match &part["properties"]["example"] {
        Value::String(text) => Some(text.clone()),
        value @ (Value::Number(_) | Value::Bool(_)) => Some(value.to_string()),
        _ => None,
    };
    let found = parts.as_array()?.iter().filter(applies);
    let found =
        found.filter_map(|part| Some((text(&part["location"]["path"]).len(), value(part)?)));
    found.max().map(|(_, value)| value)
}
