//! Derives requests from the OpenAPI document of a stage.

use anyhow::{Context, Result};
use reqwest::header::HeaderMap;
use serde_json::Value;

use super::headers::header;
use super::requests::{NO_PATH, NO_VALUE, Request, Requests};
use crate::remote::{Remote, encoded};
use turnpike_import::apis::{ApiType, find_typed};
use turnpike_mapping::query;
use turnpike_model::json::{scalar, text};
use turnpike_model::rest::Verb;
use turnpike_model::text::is_within;
use turnpike_reference::{Operation, Reference};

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
    for operation in Reference::new(document).operations_as_written() {
        let path = operation.path();
        let verb = if operation.verb() == Verb::Any { Verb::Get } else { operation.verb() };
        if path == "/$default" {
            requests.skipped.add(NO_PATH, "$default");
        } else if let Some(method) = requests.safe(verb.as_str(), path) {
            let request = Request { method, target: path.to_owned(), headers: Vec::new() };
            add(request, operation, (given, parts), requests);
        }
    }
}

fn add(
    Request { method, target: path, mut headers }: Request,
    operation: Operation<'_>,
    (given, parts): (&HeaderMap, &Value),
    all: &mut Requests,
) {
    let mut query = String::new();
    for parameter in operation.declared_parameters().filter(|it| it["required"] == true) {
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
        location["type"] == kind
            && location["name"] == name
            && is_within(path, text(&location["path"]).trim_end_matches('/'))
    };
    let value = |part: &Value| scalar(&part["properties"]["example"]);
    let found = parts.as_array()?.iter().filter(applies);
    let found =
        found.filter_map(|part| Some((text(&part["location"]["path"]).len(), value(part)?)));
    found.max().map(|(_, value)| value)
}
