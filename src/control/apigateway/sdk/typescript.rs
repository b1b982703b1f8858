//! TypeScript: one file with the models as types and a client over `fetch`.

use std::fmt::Write;

use super::archive::File;
use super::comments;
use super::interface::{Body, Interface, Operation, Parameter, Part, Place, literal};
use super::names::{self, javascript as quote};
use super::readme;
use super::types::{Declaration, Shape, Type};

/// Names that models can't have: TypeScript's own, and those of the code beside them.
const TYPE_NAMES: &[&str] = &[
    "Answer",
    "ApiError",
    "Array",
    "ArrayBuffer",
    "Blob",
    "Call",
    "Client",
    "Config",
    "Credentials",
    "Date",
    "Error",
    "Extra",
    "Headers",
    "JSON",
    "Object",
    "Promise",
    "Record",
    "RequestInit",
    "String",
    "TextEncoder",
    "TypeError",
    "URL",
    "Uint8Array",
    "Value",
    "AbortSignal",
];
/// A class has no method of this name.
const METHOD_NAMES: &[&str] = &["constructor"];

/// The files of a client.
pub(super) fn files(interface: &Interface, package: Option<&str>) -> Vec<File> {
    let package = interface.package(package, names::kebab);
    let named = interface.functions(METHOD_NAMES, names::camel);
    let about = serde_json::json!({
        "name": package,
        "version": "0.1.0",
        "description": interface.description.as_deref().unwrap_or(&interface.name),
        "private": true,
        "type": "module",
        "exports": "./client.ts",
    });
    let compiler = serde_json::json!({
        "compilerOptions": {
            "target": "es2022", "module": "esnext", "moduleResolution": "bundler",
            "lib": ["es2022", "dom", "dom.iterable"], "strict": true, "skipLibCheck": true, "noEmit": true,
        },
        "files": ["client.ts"],
    });
    let arguments =
        |operation: &Operation| if operation.parameters.is_empty() { "" } else { "{ … }" };
    let own = [("example", readme::example(&named, arguments))];
    let readme = readme::write(include_str!("typescript/README.md"), interface, &named, &own);
    vec![
        File::new(format!("{package}/client.ts"), client(interface, &named)),
        File::new(format!("{package}/package.json"), format!("{about:#}\n")),
        File::new(format!("{package}/tsconfig.json"), format!("{compiler:#}\n")),
        File::new(format!("{package}/README.md"), readme),
    ]
}

fn client(interface: &Interface, named: &[(String, &Operation)]) -> String {
    let writer = Writer { models: interface.types.names(TYPE_NAMES) };
    let mut text = String::new();
    let title = comments::line(&interface.name);
    let _ = writeln!(text, "/* A client for {title}, generated from a deployment. */\n");
    text.push_str(include_str!("typescript/runtime.ts"));
    for (declaration, name) in interface.types.declarations.iter().zip(&writer.models) {
        text.push('\n');
        writer.declare(declaration, name, &mut text);
    }
    let _ = writeln!(text, "\nconst INVOKE_URL = {};", quote(&interface.invoke_url));
    text.push('\n');
    text.push_str(&documentation(interface.description.as_deref(), ""));
    text.push_str(
        "export class Client {\n  readonly #config: Config;\n\n  constructor(config: Config = {}) {\n    this.#config = config;\n  }\n",
    );
    for (name, operation) in named {
        writer.method(name, operation, &mut text);
    }
    text.push_str("}\n");
    text
}

struct Writer {
    /// The names of the declarations.
    models: Vec<String>,
}

impl Writer {
    fn declare(&self, declaration: &Declaration, name: &str, text: &mut String) {
        text.push_str(&documentation(declaration.description.as_deref(), ""));
        match &declaration.shape {
            Shape::Object { fields, open } => {
                let _ = writeln!(text, "export interface {name} {{");
                for field in fields {
                    text.push_str(&documentation(field.description.as_deref(), "  "));
                    let optional = if field.required { "" } else { "?" };
                    let _ = writeln!(
                        text,
                        "  {}{optional}: {};",
                        key(&field.name),
                        self.spell(&field.value)
                    );
                }
                if *open {
                    text.push_str("  [name: string]: unknown;\n");
                }
                text.push_str("}\n");
            }
            Shape::Choice(texts) => {
                let texts: Vec<String> = texts.iter().map(|text| quote(text)).collect();
                let _ = writeln!(text, "export type {name} = {};", texts.join(" | "));
            }
            Shape::Alias(alias) => {
                let _ = writeln!(text, "export type {name} = {};", self.spell(alias));
            }
        }
    }

    fn spell(&self, value: &Type) -> String {
        match value {
            Type::Any => "unknown".to_owned(),
            Type::Null => "null".to_owned(),
            Type::Boolean => "boolean".to_owned(),
            Type::Integer | Type::Number => "number".to_owned(),
            Type::Text => "string".to_owned(),
            Type::Literals(values) => join(values.iter().map(|value| literal(value, quote))),
            Type::List(item) => format!("Array<{}>", self.spell(item)),
            Type::Map(value) => format!("Record<string, {}>", self.spell(value)),
            Type::Named(index) => {
                self.models.get(*index).cloned().unwrap_or_else(|| "unknown".to_owned())
            }
            Type::Union(options) => join(options.iter().map(|option| self.spell(option))),
        }
    }

    fn method(&self, name: &str, operation: &Operation, text: &mut String) {
        let arguments = self.arguments(operation).join(", ");
        let answer = self.spell(&operation.answer);
        text.push('\n');
        text.push_str(&documentation(Some(&operation.documentation()), "  "));
        let _ = writeln!(text, "  async {name}({arguments}): Promise<Answer<{answer}>> {{");
        let content_type = quote(operation.content_type());
        let content = match operation.body {
            Body::None => format!("contentType: {content_type}"),
            _ if operation.encodes_body => format!("...(await encoded({content_type}, body))"),
            _ => format!("contentType: {content_type},\n      body"),
        };
        let _ = writeln!(
            text,
            "    const call: Call = {{\n      verb: {},\n      path: {},\n      query: {},\n      headers: {},\n      {content},\n    }};\n    return send(this.#config, INVOKE_URL, call, extra);\n  }}",
            quote(operation.verb.as_str()),
            path(operation),
            object(operation, Place::Query),
            object(operation, Place::Header),
        );
    }

    fn arguments(&self, operation: &Operation) -> Vec<String> {
        let mut arguments = Vec::new();
        if !operation.parameters.is_empty() {
            let is_needed = operation.parameters.iter().any(|parameter| parameter.required);
            let default = if is_needed { "" } else { " = {}" };
            arguments.push(format!("params: {}{default}", self.members(&operation.parameters)));
        }
        match &operation.body {
            Body::None => {}
            Body::Optional => arguments.push("body?: unknown".to_owned()),
            Body::Model { value, required, .. } => {
                let optional = if *required { "" } else { "?" };
                arguments.push(format!("body{optional}: {}", self.spell(value)));
            }
        }
        arguments.push("extra: Extra = {}".to_owned());
        arguments
    }

    /// The type of the object that holds the parameters. It has one line unless it has comments.
    fn members(&self, parameters: &[Parameter]) -> String {
        let member = |parameter: &Parameter| {
            let optional = if parameter.required { "" } else { "?" };
            format!("{}{optional}: {}", key(&parameter.name), self.parameter(parameter))
        };
        if parameters.iter().all(|parameter| parameter.description.is_none()) {
            let members: Vec<String> = parameters.iter().map(member).collect();
            return format!("{{ {} }}", members.join("; "));
        }
        let mut text = String::from("{\n");
        for parameter in parameters {
            text.push_str(&documentation(parameter.description.as_deref(), "    "));
            let _ = writeln!(text, "    {};", member(parameter));
        }
        text + "  }"
    }

    fn parameter(&self, parameter: &Parameter) -> String {
        match (&parameter.value, parameter.style(Place::Path)) {
            (Type::Text, Some(_)) => "string | number | boolean".to_owned(),
            (Type::Text, None) => "Value".to_owned(),
            (Type::List(item), _) => format!("readonly ({})[]", self.spell(item)),
            (other, _) => self.spell(other),
        }
    }
}

/// An expression for a parameter's value in one place.
fn value(parameter: &Parameter, place: Place) -> String {
    let value = format!("params[{}]", quote(&parameter.name));
    match parameter.custom_style(place) {
        Some(style) => format!("new _Styled({value}, \"{}\", {})", style.name, style.explode),
        None => value,
    }
}

/// An object literal with the parameters of the query or the headers.
fn object(operation: &Operation, place: Place) -> String {
    let member = |it: &Parameter| format!("{}: {}", key(&it.name), value(it, place));
    let members: Vec<String> = operation.names_in(place).map(member).collect();
    if members.is_empty() { "{}".to_owned() } else { format!("{{ {} }}", members.join(", ")) }
}

/// An expression for the path of a call.
fn path(operation: &Operation) -> String {
    let parts = operation.parts();
    let parts = parts.iter().filter_map(|part| match part {
        Part::Text(text) => Some(quote(text)),
        Part::Variable { name, greedy } => {
            let parameter = operation.names_in(Place::Path).find(|it| it.name == *name)?;
            Some(format!("segment({}, {}, {greedy})", quote(name), value(parameter, Place::Path)))
        }
    });
    parts.collect::<Vec<_>>().join(" + ")
}

/// A member's name where it is declared.
fn key(name: &str) -> String {
    let plain = |byte: u8| byte.is_ascii_alphabetic() || byte == b'_';
    // As a literal this one would set what an object inherits from.
    if name == "__proto__" {
        return "[\"__proto__\"]".to_owned();
    }
    if !name.is_empty() && name.bytes().all(plain) { name.to_owned() } else { quote(name) }
}

fn join(options: impl Iterator<Item = String>) -> String {
    options.collect::<Vec<_>>().join(" | ")
}

fn documentation(text: Option<&str>, indent: &str) -> String {
    comments::block(&comments::jsdoc_lines(text.unwrap_or_default()), indent)
}
