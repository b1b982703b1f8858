//! Rust: a crate with the models as types of serde and a client over ureq.

mod client;

use std::fmt::Write;

use super::archive::File;
use super::interface::Interface;
use super::names::{self, Scope, rust as quote};
use super::types::{Declaration, Shape, Type, Types};
use super::{comments, readme};

const KEYWORDS: &[&str] = &[
    "abstract", "as", "async", "await", "become", "box", "break", "const", "continue", "crate",
    "do", "dyn", "else", "enum", "extern", "false", "final", "fn", "for", "gen", "if", "impl",
    "in", "let", "loop", "macro", "match", "mod", "move", "mut", "override", "priv", "pub", "ref",
    "return", "self", "static", "struct", "super", "trait", "true", "try", "type", "typeof",
    "unsafe", "unsized", "use", "virtual", "where", "while", "yield", "new",
];
/// Names that models can't have: Rust's own, and those that the module uses.
const TYPE_NAMES: &[&str] = &[
    "Box",
    "BTreeMap",
    "Clone",
    "Debug",
    "Default",
    "Deserialize",
    "Eq",
    "Err",
    "None",
    "Ok",
    "Option",
    "PartialEq",
    "Result",
    "Self",
    "Serialize",
    "Some",
    "String",
    "Value",
    "Vec",
];

/// Whether no crate can be called so.
pub(super) fn is_reserved_crate(name: &str) -> bool {
    KEYWORDS.contains(&name)
        || ["alloc", "core", "proc_macro", "proc-macro", "std", "test"].contains(&name)
}

/// The files of a client.
pub(super) fn files(interface: &Interface, package: Option<&str>) -> Vec<File> {
    let package = interface.package(package, names::kebab);
    let named = interface.functions(KEYWORDS, names::snake);
    let types = &interface.types;
    let writer = Writer { types, models: types.names(TYPE_NAMES), circles: types.circles() };
    let description = comments::line(interface.description.as_deref().unwrap_or(&interface.name));
    let manifest = format!(
        "[package]\nname = \"{package}\"\nversion = \"0.1.0\"\nedition = \"2021\"\ndescription = {}\n\n[dependencies]\nhmac = \"0.13\"\nhttpdate = \"1\"\nserde = {{ version = \"1\", features = [\"derive\"] }}\nserde_json = \"1\"\nsha2 = \"0.11\"\nureq = \"3\"\n",
        // TOML escapes as Python does.
        names::python(&description)
    );
    let title = comments::rustdoc_lines(&interface.name).join(" ");
    let about = format!(
        "//! A client for {title}, generated from a deployment.\n\nmod client;\nmod http;\npub mod models;\nmod parameter;\nmod sign;\n\npub use client::*;\npub use http::{{Answer, Config, Error, Payload}};\npub use sign::Credentials;\n"
    );
    let own =
        [("package", package.replace('-', "_")), ("example", readme::example(&named, |_| "…"))];
    let readme = readme::write(include_str!("template/README.md"), interface, &named, &own);
    vec![
        File::new(format!("{package}/Cargo.toml"), manifest),
        File::new(format!("{package}/README.md"), readme),
        File::new(format!("{package}/src/client.rs"), writer.client(interface, &named)),
        File::new(format!("{package}/src/http.rs"), include_str!("template/http.rs")),
        File::new(format!("{package}/src/lib.rs"), about),
        File::new(format!("{package}/src/models.rs"), writer.models()),
        File::new(format!("{package}/src/parameter.rs"), include_str!("template/parameter.rs")),
        File::new(format!("{package}/src/sign.rs"), include_str!("template/sign.rs")),
    ]
}

struct Writer<'a> {
    types: &'a Types,
    /// The names of the declarations.
    models: Vec<String>,
    /// The result of [`Types::circles`].
    circles: Vec<usize>,
}

impl Writer<'_> {
    fn models(&self) -> String {
        let mut text = String::from(
            "//! The API's models.\n#![allow(non_camel_case_types, unused_imports)]\n\nuse std::collections::BTreeMap;\n\nuse serde::{Deserialize, Serialize};\nuse serde_json::Value;\n",
        );
        for (index, name) in self.models.iter().enumerate() {
            text.push('\n');
            self.declare(index, name, &mut text);
        }
        text
    }

    fn declare(&self, index: usize, name: &str, text: &mut String) {
        let Declaration { description, shape, .. } = &self.types.declarations[index];
        text.push_str(&documentation(description.as_deref(), ""));
        match shape {
            Shape::Object { fields, open } => {
                let mut scope = Scope::new(KEYWORDS);
                let _ = writeln!(
                    text,
                    "#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]\npub struct {name} {{"
                );
                for field in fields {
                    text.push_str(&documentation(field.description.as_deref(), "    "));
                    let member = scope.name(&names::snake(&names::words(&field.name)));
                    let mut value = self.spell(&field.value, "", Some(index));
                    let mut attributes = Vec::new();
                    if member != field.name {
                        attributes.push(format!("rename = {}", quote(&field.name)));
                    }
                    if !field.required {
                        attributes
                            .push("default, skip_serializing_if = \"Option::is_none\"".to_owned());
                        if !value.starts_with("Option<") {
                            value = format!("Option<{value}>");
                        }
                    }
                    if !attributes.is_empty() {
                        let _ = writeln!(text, "    #[serde({})]", attributes.join(", "));
                    }
                    let _ = writeln!(text, "    pub {member}: {value},");
                }
                if *open {
                    let rest = scope.name("rest");
                    let _ = writeln!(
                        text,
                        "    #[serde(flatten)]\n    pub {rest}: BTreeMap<String, Value>,"
                    );
                }
                text.push_str("}\n");
            }
            Shape::Choice(texts) => {
                let mut scope = Scope::new(TYPE_NAMES);
                let _ = writeln!(
                    text,
                    "#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]\npub enum {name} {{"
                );
                for choice in texts {
                    let variant = scope.name(&names::pascal(&names::words(choice)));
                    let _ =
                        writeln!(text, "    #[serde(rename = {})]\n    {variant},", quote(choice));
                }
                text.push_str("}\n");
            }
            Shape::Alias(alias) => {
                let _ = writeln!(text, "pub type {name} = {};", self.spell(alias, "", None));
            }
        }
    }

    /// A type, with `module` before the names of models. Within an object, what contains that object again is boxed.
    fn spell(&self, value: &Type, module: &str, within: Option<usize>) -> String {
        match value {
            Type::Any | Type::Null => "Value".to_owned(),
            Type::Boolean => "bool".to_owned(),
            Type::Integer => "i64".to_owned(),
            Type::Number => "f64".to_owned(),
            Type::Text => "String".to_owned(),
            Type::Literals(values) if values.iter().all(serde_json::Value::is_i64) => {
                "i64".to_owned()
            }
            Type::Literals(_) => "Value".to_owned(),
            Type::List(item) => format!("Vec<{}>", self.spell(item, module, None)),
            Type::Map(value) => format!("BTreeMap<String, {}>", self.spell(value, module, None)),
            Type::Named(index) => {
                let name = format!("{module}{}", self.models[*index]);
                match within {
                    Some(owner) if self.circles[*index] == self.circles[owner] => {
                        format!("Box<{name}>")
                    }
                    _ => name,
                }
            }
            Type::Union(_) => match value.nullable() {
                Some(inner) => format!("Option<{}>", self.spell(inner, module, within)),
                None => "Value".to_owned(),
            },
        }
    }
}

fn documentation(text: Option<&str>, indent: &str) -> String {
    let lines = comments::rustdoc_lines(text.unwrap_or_default());
    lines.iter().map(|line| format!("{indent}/// {line}").trim_end().to_owned() + "\n").collect()
}
