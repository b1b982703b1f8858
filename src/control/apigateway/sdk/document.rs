//! Reads an interface from a described OpenAPI 3.0 document.

use serde_json::Value;

use super::interface::{Body, Interface, JSON, Operation, Parameter, Place, Style};
use super::names;
use super::types::{Reader, Type};
use crate::openapi::extensions::AUTHTYPE;
use turnpike_model::json::{items, members};
use turnpike_model::key_sources::KEY_SCHEME_MARK;
use turnpike_model::rest::Verb;
use turnpike_reference::{self as reference, Reference, resolve};

/// The reference to the model that every REST API has for bodies without a description.
const EMPTY: &str = "#/components/schemas/Empty";

impl Interface {
    /// Reads a document. An `ANY` method gets no function, because it has no verb to send.
    pub(crate) fn read(document: &Value) -> Self {
        let schemas =
            members(&document["components"]["schemas"]).map(|(name, it)| (name.as_str(), it));
        let mut reader = OperationReader { document, types: Reader::new(schemas) };
        let described = Reference::new(document).operations_as_written().into_iter();
        let callable = described.filter(|operation| operation.verb() != Verb::Any);
        let operations = callable.map(|operation| reader.operation(operation)).collect();
        let url = document["servers"][0]["url"].as_str().unwrap_or_default();
        Self {
            name: text(&document["info"]["title"]).unwrap_or_default(),
            description: text(&document["info"]["description"]),
            invoke_url: url.trim_end_matches('/').to_owned(),
            operations,
            types: reader.types.finish(),
        }
    }
}

struct OperationReader<'a> {
    document: &'a Value,
    types: Reader<'a>,
}

impl<'a> OperationReader<'a> {
    fn operation(&mut self, described: reference::Operation<'a>) -> Operation {
        let own = described.definition;
        let mut operation =
            Operation::new(described.verb(), described.path(), own["operationId"].as_str());
        operation.summary = text(&own["summary"]);
        operation.description = text(&own["description"]);
        operation.deprecated = own["deprecated"] == true;
        operation.needs = self.needs(own);
        let words = operation.words();
        let named = |word: &str| [words.clone(), names::words(word)].concat();
        for parameter in described.declared_parameters() {
            let Some(parameter) = self.parameter(parameter, named) else { continue };
            let is_variable =
                || operation.names_in(Place::Path).any(|it| it.name == parameter.name);
            if (parameter.style(Place::Path).is_none() || is_variable())
                && !operation.conflicts_with(&parameter)
            {
                operation.add(parameter);
            }
        }
        let body = resolve(self.document, &own["requestBody"]);
        if let Some((content_type, value)) = self.content(body, &named("request")) {
            let is_open = matches!(content_type, "*/*" | "application/*");
            let content_type = if is_open { JSON } else { content_type }.to_owned();
            let required = body["required"] == true;
            operation.encodes_body = content_type != JSON;
            operation.body = Body::Model { content_type, value, required };
        }
        let successes = members(&own["responses"]).filter(|(status, _)| status.starts_with('2'));
        if let Some((_, response)) = successes.min_by_key(|(status, _)| *status)
            && let Some((_, answer)) =
                self.content(resolve(self.document, response), &named("response"))
        {
            operation.answer = answer;
        }
        operation
    }

    /// Reads a parameter of the path, the query or the headers. `named` gives the name of its type.
    fn parameter(
        &mut self,
        parameter: &'a Value,
        named: impl Fn(&str) -> Vec<String>,
    ) -> Option<Parameter> {
        let (place, name) = match (parameter["in"].as_str()?, parameter["name"].as_str()?) {
            ("path", name) => (Place::Path, name.trim_end_matches('+')),
            ("query", name) => (Place::Query, name),
            ("header", name) => (Place::Header, name),
            _ => return None,
        };
        let json = members(&parameter["content"]).find(|(media, _)| media.contains("json"));
        let (schema, style) = match json {
            Some((_, media)) => (&media["schema"], Style { name: "json", explode: false }),
            None => (&parameter["schema"], style(parameter, place)),
        };
        let value = match self.types.parameter(schema, &named(name)) {
            Type::Any if json.is_none() => Type::Text,
            value => value,
        };
        Some(Parameter {
            places: vec![(place, style)],
            value,
            description: text(&parameter["description"]),
            ..Parameter::new(name, place, parameter["required"] == true)
        })
    }

    /// Returns the media type and the type of a body: JSON if it is offered, otherwise the first.
    fn content(&mut self, body: &'a Value, words: &[String]) -> Option<(&'a str, Type)> {
        let (content_type, media) =
            members(&body["content"]).min_by_key(|(name, _)| (*name != JSON, *name))?;
        let schema = &media["schema"];
        let is_typed = content_type.contains("json") && schema["$ref"] != EMPTY;
        Some((content_type, if is_typed { self.types.body(schema, words) } else { Type::Any }))
    }

    fn needs(&self, operation: &Value) -> Vec<&'static str> {
        let security = operation.get("security").unwrap_or(&self.document["security"]);
        let schemes = &self.document["components"]["securitySchemes"];
        let mut needs = Vec::new();
        for (name, _) in items(security).iter().flat_map(members) {
            let need = need(&schemes[name]);
            if !needs.contains(&need) {
                needs.push(need);
            }
        }
        needs
    }
}

/// Describes the credentials of a security scheme.
fn need(scheme: &Value) -> &'static str {
    let is_key = scheme["name"].as_str().is_some_and(|it| it.eq_ignore_ascii_case("x-api-key"));
    match (scheme[AUTHTYPE].as_str(), scheme["type"].as_str()) {
        (Some("awsSigv4"), _) => "an AWS signature",
        (Some("cognito_user_pools"), _) => "a token from its user pool",
        _ if scheme[KEY_SCHEME_MARK] == true => "an API key in `Authorization`",
        (_, Some("http" | "oauth2" | "openIdConnect")) => "a token from a trusted issuer",
        _ if is_key => "an API key",
        _ => "credentials for its authorizer",
    }
}

/// Reads `style` and `explode`. A style that OpenAPI does not allow in `place` is the default.
fn style(parameter: &Value, place: Place) -> Style {
    let allowed: &[&'static str] = match place {
        Place::Path => &["label", "matrix"],
        Place::Query => &["spaceDelimited", "pipeDelimited", "deepObject"],
        Place::Header => &[],
    };
    let name = allowed.iter().copied().find(|name| parameter["style"] == *name);
    let name = name.unwrap_or(place.style().name);
    Style { name, explode: parameter["explode"].as_bool().unwrap_or(name == "form") }
}

fn text(value: &Value) -> Option<String> {
    value.as_str().filter(|text| !text.trim().is_empty()).map(str::to_owned)
}
