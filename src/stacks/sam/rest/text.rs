//! The text that a deployment's hash is taken of.
//!
//! Python 2.7 prints a string that came from the template as `u'…'`, and one of SAM's own as
//! `'…'`. Which is which follows here from its place in the definition. A wrong guess gives a
//! deployment another logical ID than it has at AWS, and does no other harm.

use serde_json::Value;

use crate::event::ANY;
use crate::json::Json;
use crate::openapi::INTEGRATION;
use crate::python::{commas, quoted, repr};
use crate::resource::Resource;

/// Keys below which everything is the template's.
const GIVEN: &[&str] = &[
    "AWS",
    "Bucket",
    "Key",
    "__FunctionArn__",
    "authorizerCredentials",
    "authorizerResultTtlInSeconds",
    "aws:SourceIp",
    "aws:SourceVpc",
    "aws:SourceVpce",
    "cacheKeyParameters",
    "definitions",
    "disableExecuteApiEndpoint",
    "identityValidationExpression",
    "openapi",
    "providerARNs",
    "schemas",
    "timeoutInMillis",
    "x-amazon-apigateway-binary-media-types",
];
const RESPONSES: &str = "x-amazon-apigateway-gateway-responses";

/// Prints a definition, or its location, for an API with this `Auth`.
pub(super) fn of(body: &Value, api: &Resource, auth: &Value) -> String {
    let (properties, implicit) = (&api.properties, api.attributes["Type"].is_null());
    Printer { cors: &properties["Cors"], auth, implicit, starts_execution: false, path: Vec::new() }
        .print(body, &properties["DefinitionBody"])
}

struct Printer<'a> {
    cors: &'a Value,
    auth: &'a Value,
    /// Whether SAM has named the stage.
    implicit: bool,
    /// Whether the latest integration is that of a state machine's event.
    starts_execution: bool,
    /// The keys that lead to the value at hand, without `Fn::If`.
    path: Vec<&'a str>,
}

impl<'a> Printer<'a> {
    /// `own` is what the template's definition has in the same place.
    fn print(&mut self, value: &'a Value, own: &Value) -> String {
        match value {
            _ if value == own || self.is_given(value) => repr(value),
            Value::String(text) => quoted(text, false),
            Value::Array(items) => {
                let items = items.iter().enumerate().map(|(at, item)| self.print(item, &own[at]));
                format!("[{}]", commas(items))
            }
            Value::Object(map) => {
                format!("{{{}}}", commas(map.iter().map(|(key, it)| self.member(key, it, own))))
            }
            scalar => repr(scalar),
        }
    }

    fn member(&mut self, key: &'a str, value: &'a Value, own: &Value) -> String {
        let written = own.get(key).is_some();
        if let ("Fn::If", [Value::String(name), yes, no]) = (key, value.items()) {
            let name = quoted(name, !name.ends_with("PathCondition"));
            let (yes, no) = (self.print(yes, &own[key][1]), self.print(no, &own[key][2]));
            return format!("{}: [{name}, {yes}, {no}]", quoted(key, written));
        }
        if key == INTEGRATION {
            self.starts_execution = value["type"] == "aws";
        }
        self.path.push(key);
        let name = quoted(key, written || self.is_given_key(value));
        let own = match key {
            // A header of a preflight response has been wrapped.
            "schema" if !written => own,
            // That of an event has taken its place.
            INTEGRATION if own[key] != *value => &Value::Null,
            _ => &own[key],
        };
        let text = format!("{name}: {}", self.print(value, own));
        self.path.pop();
        text
    }

    fn is_given_key(&self, value: &Value) -> bool {
        match self.path[..] {
            ["paths", _] | [RESPONSES, _] => true,
            ["paths", _, method] => {
                ![ANY, "Ref"].contains(&method) && value["summary"] != "CORS support"
            }
            [.., "securityDefinitions" | "securitySchemes", "AWS_IAM"] => {
                self.auth["DefaultAuthorizer"] == "AWS_IAM"
            }
            [.., "security" | "securityDefinitions" | "securitySchemes", name] => {
                !name.starts_with("api_key")
            }
            _ => false,
        }
    }

    fn is_given(&self, value: &Value) -> bool {
        let text = value.text();
        match self.path[..] {
            ["Version"] | [RESPONSES, _, "responseParameters" | "responseTemplates"] => true,
            [.., "security", _] | [.., "parameters", "name"] | [.., "Resource", "Fn::Sub"]
                if !value.is_array() =>
            {
                value.is_string()
            }
            [.., "parameters", "in"] => text != "body" && text != "query",
            [.., "uri", "Fn::Sub"] => text.contains(".Arn}"),
            [.., "credentials"] => text != "arn:aws:iam::*:user/*" && !self.starts_execution,
            [.., "__Stage__"] => !self.implicit,
            [.., "identitySource"] => !text.is_empty(),
            [.., name, "name"] => self.auth["Authorizers"][name]["Identity"]["Header"] == *value,
            [.., "Statement"] => {
                value.is_object() && value["Resource"][0]["Fn::Sub"][1]["__Stage__"].is_null()
            }
            [.., "responseParameters", header] => {
                let name = header.trim_start_matches("method.response.header.Access-Control-");
                self.cors[name.replace('-', "")] == *value || self.cors == value
            }
            [.., key] => GIVEN.contains(&key),
            [] => false,
        }
    }
}
