//! The functions of a Rust client, and the structs that hold their parameters.

use std::fmt::Write;

use super::{KEYWORDS, Writer, documentation};
use crate::sdk::interface::{Body, Interface, Operation, Parameter, Part, Place};
use crate::sdk::names::{self, Scope, rust as quote};
use crate::sdk::types::Type;

const MODELS: &str = "models::";
const IMPORTS: &str = "//! The client: a function for each operation.
#![allow(unused_imports)]

use std::collections::BTreeMap;

use serde_json::Value;

use super::http::{Answer, Call, Config, Error, Http, Payload};
use super::models;
use super::parameter::Parameter;
";

/// A parameter with the name of its field.
type Member<'a> = (String, &'a Parameter);

impl Writer<'_> {
    pub(super) fn client(&self, interface: &Interface, named: &[(String, &Operation)]) -> String {
        let url = quote(&interface.invoke_url);
        let mut text = format!("{IMPORTS}\nconst INVOKE_URL: &str = {url};\n\n");
        text.push_str(&documentation(interface.description.as_deref().or(Some("The client.")), ""));
        text.push_str(
            "#[derive(Clone, Debug)]\npub struct Client {\n    http: Http,\n}\n\nimpl Client {\n    /// Creates a client. Use `Config::default()` if the API needs no credentials.\n    pub fn new(config: Config) -> Self {\n        Self { http: Http::new(INVOKE_URL, config) }\n    }\n",
        );
        let mut scope = Scope::new(&[]);
        let mut structs = String::new();
        for (name, operation) in named {
            let parameters = scope.name(&format!("{}Params", names::pascal(&names::words(name))));
            let members = operation.arguments(KEYWORDS);
            self.method(name, &parameters, operation, &members, &mut text);
            if !members.is_empty() {
                let _ = writeln!(structs, "\n/// The parameters of [`Client::{name}`].");
                self.declare_parameters(&parameters, &members, &mut structs);
            }
        }
        text.push_str("}\n");
        text + &structs
    }

    fn method(
        &self,
        name: &str,
        parameters: &str,
        operation: &Operation,
        members: &[Member<'_>],
        text: &mut String,
    ) {
        let mut arguments = vec!["&self".to_owned()];
        if !members.is_empty() {
            arguments.push(format!("params: &{parameters}"));
        }
        let mut body = self.body(operation, &mut arguments);
        let (mut content_type, mut encoding) = (quote(operation.content_type()), String::new());
        if operation.encodes_body && !content_type.contains("json") {
            encoding = format!(
                "\n        let (content_type, body) = super::parameter::encoded({content_type}, body)?;"
            );
            (content_type, body) = ("&content_type".to_owned(), "body");
        }
        text.push('\n');
        text.push_str(&documentation(Some(&operation.documentation()), "    "));
        let _ = writeln!(
            text,
            "    pub fn {name}({arguments}) -> Result<Answer<{answer}>, Error> {{{encoding}
        self.http.send(Call {{
            verb: {verb},
            path: [{path}].concat(),
            query: vec![{query}],
            headers: vec![{headers}],
            content_type: {content_type},
            body: {body},
        }})
    }}",
            arguments = arguments.join(", "),
            answer = self.spell(&operation.answer, MODELS, None),
            verb = quote(operation.verb.as_str()),
            path = path(operation, members),
            query = list(members, Place::Query),
            headers = list(members, Place::Header),
        );
    }

    /// Returns the expression of the body, and adds its argument to `arguments`.
    fn body(&self, operation: &Operation, arguments: &mut Vec<String>) -> &'static str {
        match &operation.body {
            Body::None => "None",
            Body::Model { value: model @ Type::Named(_), required: true, .. } => {
                arguments.push(format!("body: &{}", self.spell(model, MODELS, None)));
                "Some(serde_json::to_vec(body)?)"
            }
            Body::Model { value: model @ Type::Named(_), .. } => {
                arguments.push(format!("body: Option<&{}>", self.spell(model, MODELS, None)));
                "body.map(serde_json::to_vec).transpose()?"
            }
            Body::Model { .. } | Body::Optional => {
                arguments.push("body: Payload".to_owned());
                "body.bytes()?"
            }
        }
    }

    /// Declares the struct of a function's parameters. Models have no default value, so a struct
    /// that requires one gets a constructor instead of `Default`.
    fn declare_parameters(&self, name: &str, members: &[Member<'_>], text: &mut String) {
        let has_default =
            members.iter().all(|(_, it)| !it.required || !matches!(it.value, Type::Named(_)));
        let default = if has_default { ", Default" } else { "" };
        let _ = writeln!(text, "#[derive(Clone, Debug{default})]\npub struct {name} {{");
        let (mut arguments, mut values) = (Vec::new(), Vec::new());
        for (member, parameter) in members {
            text.push_str(&documentation(parameter.description.as_deref(), "    "));
            let value = self.spell(&parameter.value, MODELS, None);
            if parameter.required {
                let _ = writeln!(text, "    pub {member}: {value},");
                arguments.push(format!("{member}: {value}"));
                values.push(member.clone());
            } else {
                let _ = writeln!(text, "    pub {member}: Option<{value}>,");
                values.push(format!("{member}: None"));
            }
        }
        text.push_str("}\n");
        if !has_default {
            let _ = writeln!(
                text,
                "\nimpl {name} {{\n    /// Sets the required parameters.\n    pub fn new({}) -> Self {{\n        Self {{ {} }}\n    }}\n}}",
                arguments.join(", "),
                values.join(", ")
            );
        }
    }
}

/// An expression for a parameter, or `None` if the parameter is not sent in `place`.
fn value((member, parameter): &Member<'_>, place: Place) -> Option<String> {
    let (name, style) = (quote(&parameter.name), parameter.style(place)?);
    Some(format!(
        "Parameter::new({name}, &params.{member}, \"{}\", {})?",
        style.name, style.explode
    ))
}

fn list(members: &[Member<'_>], place: Place) -> String {
    members.iter().filter_map(|member| value(member, place)).collect::<Vec<_>>().join(", ")
}

fn path(operation: &Operation, members: &[Member<'_>]) -> String {
    let parts = operation.parts();
    let parts = parts.iter().filter_map(|part| match part {
        Part::Text(text) => Some(format!("{}.to_owned()", quote(text))),
        Part::Variable { name, greedy } => {
            let member = members.iter().find(|(_, parameter)| parameter.name == *name)?;
            Some(format!("{}.segment({greedy})?", value(member, Place::Path)?))
        }
    });
    parts.collect::<Vec<_>>().join(", ")
}
