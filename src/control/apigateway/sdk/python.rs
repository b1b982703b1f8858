//! Python: a package with the models as types and a client over the standard library.

use std::fmt::Write;

use serde_json::Value;

use super::archive::File;
use super::comments;
use super::interface::{Body, Interface, Operation, Parameter, Part, Place};
use super::names::{self, python as quote};
use super::readme::{self, fill};
use super::types::{Shape, Type, Types};

const KEYWORDS: &[&str] = &[
    "False", "None", "True", "and", "as", "assert", "async", "await", "break", "class", "continue",
    "def", "del", "elif", "else", "except", "finally", "for", "from", "global", "if", "import",
    "in", "is", "lambda", "nonlocal", "not", "or", "pass", "raise", "return", "try", "while",
    "with", "yield",
];
/// Names that models can't have: Python's own, and those that the module imports.
const TYPE_NAMES: &[&str] =
    &["False", "None", "True", "Any", "Literal", "NotRequired", "TypeAlias", "TypedDict", "Union"];
/// Names that functions and their arguments can't have besides keywords: what a function has or
/// needs anyway.
const RESERVED: &[&str] = &["self", "body", "extra_headers", "extra_query", "segment", "models"];

/// Whether nothing can be called so.
pub(super) fn is_keyword(name: &str) -> bool {
    KEYWORDS.contains(&name)
}

/// The files of a client.
pub(super) fn files(interface: &Interface, package: Option<&str>) -> Vec<File> {
    let package = interface.package(package, names::snake);
    let named = interface.functions(&[KEYWORDS, RESERVED].concat(), names::snake);
    let writer = Writer { types: &interface.types, models: interface.types.names(TYPE_NAMES) };
    let root = package.replace('_', "-");
    let description = comments::line(interface.description.as_deref().unwrap_or(&interface.name));
    let project = format!(
        "[build-system]\nrequires = [\"setuptools>=61\"]\nbuild-backend = \"setuptools.build_meta\"\n\n[project]\nname = {}\nversion = \"0.1.0\"\ndescription = {}\nrequires-python = \">=3.11\"\n\n[tool.setuptools]\npackages = [{}]\n\n[tool.setuptools.package-data]\n\"*\" = [\"py.typed\"]\n",
        quote(&root),
        quote(&description),
        quote(&package)
    );
    let about = format!(
        "{}\n\nfrom . import models\nfrom ._runtime import Answer, ApiError, Credentials\nfrom .client import Client\n\n__all__ = [\"Answer\", \"ApiError\", \"Client\", \"Credentials\", \"models\"]\n",
        quote(&format!("A client for {}, generated from a deployment.", interface.name))
    );
    let own = [("package", package.clone()), ("example", readme::example(&named, |_| "…"))];
    let readme = readme::write(include_str!("python/README.md"), interface, &named, &own);
    vec![
        File::new(format!("{root}/{package}/__init__.py"), about),
        File::new(format!("{root}/{package}/_runtime.py"), include_str!("python/runtime.py")),
        File::new(format!("{root}/{package}/client.py"), writer.client(interface, &named)),
        File::new(format!("{root}/{package}/models.py"), writer.models()),
        File::new(format!("{root}/{package}/py.typed"), ""),
        File::new(format!("{root}/pyproject.toml"), project),
        File::new(format!("{root}/README.md"), readme),
    ]
}

struct Writer<'a> {
    types: &'a Types,
    /// The names of the declarations.
    models: Vec<String>,
}

impl Writer<'_> {
    fn models(&self) -> String {
        let mut text = String::from(
            "\"\"\"The API's models.\"\"\"\n\nfrom typing import Any, Literal, NotRequired, TypeAlias, TypedDict, Union\n",
        );
        for (index, name) in self.models.iter().enumerate() {
            text.push('\n');
            self.declare(index, name, &mut text);
        }
        text
    }

    fn declare(&self, index: usize, name: &str, text: &mut String) {
        let declaration = &self.types.declarations[index];
        text.push_str(&comment(declaration.description.as_deref(), ""));
        match &declaration.shape {
            Shape::Object { fields, .. } => {
                // Written so that names that are none in Python, and types that come later, can be
                // in it.
                let _ = writeln!(text, "{name} = TypedDict({}, {{", quote(name));
                for field in fields {
                    text.push_str(&comment(field.description.as_deref(), "    "));
                    let value = self.spell(&field.value, "");
                    let value =
                        if field.required { value } else { format!("NotRequired[{value}]") };
                    let _ = writeln!(text, "    {}: {value},", quote(&field.name));
                }
                text.push_str("})\n");
            }
            Shape::Choice(texts) => {
                let texts: Vec<String> = texts.iter().map(|text| quote(text)).collect();
                let _ = writeln!(text, "{name}: TypeAlias = Literal[{}]", texts.join(", "));
            }
            // Without quotes, the alias can be called like the `TypedDict` that it names.
            Shape::Alias(Type::Named(target)) if *target < index => {
                let _ = writeln!(text, "{name}: TypeAlias = {}", self.models[*target]);
            }
            Shape::Alias(alias) => {
                let _ = writeln!(text, "{name}: TypeAlias = {}", self.spell(alias, ""));
            }
        }
    }

    /// A type; models are in `module`, or may come later in the same one, and are quoted there.
    fn spell(&self, value: &Type, module: &str) -> String {
        match value {
            Type::Any => "Any".to_owned(),
            Type::Null => "None".to_owned(),
            Type::Boolean => "bool".to_owned(),
            Type::Integer => "int".to_owned(),
            Type::Number => "float".to_owned(),
            Type::Text => "str".to_owned(),
            Type::Literals(values) => literals(values),
            Type::List(item) if module.is_empty() => format!("list[{}]", self.spell(item, "")),
            Type::Map(value) if module.is_empty() => {
                format!("dict[str, {}]", self.spell(value, ""))
            }
            // In the client's class, `list` may be the name of a method.
            Type::List(item) => format!("Sequence[{}]", self.spell(item, module)),
            Type::Map(value) => format!("Mapping[str, {}]", self.spell(value, module)),
            Type::Named(index) => match self.models.get(*index) {
                Some(name) if module.is_empty() => format!("\"{name}\""),
                Some(name) => format!("{module}.{name}"),
                None => "Any".to_owned(),
            },
            Type::Union(options) => {
                let options: Vec<String> =
                    options.iter().map(|option| self.spell(option, module)).collect();
                format!("Union[{}]", options.join(", "))
            }
        }
    }

    fn client(&self, interface: &Interface, named: &[(String, &Operation)]) -> String {
        let mut text = fill(
            include_str!("python/client.py"),
            &[
                (
                    "description",
                    &comments::docstring(
                        &comments::lines(
                            interface.description.as_deref().unwrap_or(&interface.name),
                        ),
                        "    ",
                    ),
                ),
                ("invoke_url", &quote(&interface.invoke_url)),
            ],
        );
        for (name, operation) in named {
            self.method(name, operation, &mut text);
        }
        text
    }

    fn method(&self, name: &str, operation: &Operation, text: &mut String) {
        let arguments = operation.arguments(&[KEYWORDS, RESERVED].concat());
        let _ = write!(text, "\n    def {name}(\n        self,\n        *,\n");
        for (argument, parameter) in &arguments {
            let value = match (&parameter.value, parameter.style(Place::Path)) {
                (Type::Text, Some(_)) => "Scalar".to_owned(),
                (Type::Text, None) => "Value".to_owned(),
                (other, _) => self.spell(other, "models"),
            };
            let _ = writeln!(text, "        {argument}: {value}{},", optional(parameter.required));
        }
        match &operation.body {
            Body::None => {}
            Body::Optional => text.push_str("        body: Any = None,\n"),
            Body::Model { value, required, .. } => {
                let value = self.spell(value, "models");
                let _ = writeln!(text, "        body: {value}{},", optional(*required));
            }
        }
        let _ = writeln!(
            text,
            "        extra_headers: Mapping[str, Value] = {{}},
        extra_query: Mapping[str, Value] = {{}},
    ) -> Answer[{answer}]:
        {summary}
        return self._sender.send(
            {verb},
            {path},
            {{{query}**extra_query}},
            {{{headers}**extra_headers}},
            {content},
        )",
            answer = self.spell(&operation.answer, "models"),
            summary = docstring(operation, &arguments),
            verb = quote(operation.verb.as_str()),
            path = path(operation, &arguments),
            query = entries(&arguments, Place::Query),
            headers = entries(&arguments, Place::Header),
            content = content(operation),
        );
    }
}

/// The arguments for the content type and the body.
fn content(operation: &Operation) -> String {
    let content_type = quote(operation.content_type());
    match operation.body {
        Body::None => format!("{content_type}, None"),
        _ if operation.encodes_body => format!("*_encoded({content_type}, body)"),
        _ => format!("{content_type}, body"),
    }
}

/// The end of an argument's annotation.
fn optional(required: bool) -> &'static str {
    if required { "" } else { " | None = None" }
}

fn docstring(operation: &Operation, arguments: &[(String, &Parameter)]) -> String {
    let mut lines = comments::lines(&operation.documentation());
    let described = arguments.iter().filter_map(|(argument, parameter)| {
        Some(format!("    {argument}: {}", comments::line(parameter.description.as_deref()?)))
    });
    let described: Vec<String> = described.collect();
    if !described.is_empty() {
        lines.extend([String::new(), "Args:".to_owned()]);
        lines.extend(described);
    }
    comments::docstring(&lines, "        ")
}

/// An expression for an argument's value in one place.
fn styled((argument, parameter): &(String, &Parameter), place: Place) -> String {
    match parameter.custom_style(place) {
        Some(style) => format!("_Styled({argument}, \"{}\", {})", style.name, flag(style.explode)),
        None => argument.clone(),
    }
}

fn flag(value: bool) -> &'static str {
    if value { "True" } else { "False" }
}

/// The entries of the dictionary with the parameters of the query or the headers.
fn entries(arguments: &[(String, &Parameter)], place: Place) -> String {
    let here = arguments.iter().filter(|(_, parameter)| parameter.style(place).is_some());
    here.map(|argument| format!("{}: {}, ", quote(&argument.1.name), styled(argument, place)))
        .collect()
}

/// An expression for the path of a call.
fn path(operation: &Operation, arguments: &[(String, &Parameter)]) -> String {
    let parts = operation.parts();
    let parts = parts.iter().map(|part| match part {
        Part::Text(text) => quote(text),
        Part::Variable { name, greedy } => {
            let argument = arguments.iter().find(|(_, parameter)| parameter.name == *name);
            let value = argument.map_or_else(|| "None".to_owned(), |it| styled(it, Place::Path));
            format!("segment({}, {value}, {})", quote(name), flag(*greedy))
        }
    });
    parts.collect::<Vec<_>>().join(" + ")
}

/// Values that a type can be; numbers with a point can't.
fn literals(values: &[Value]) -> String {
    let spelled = values.iter().map(|value| match value {
        Value::String(text) => Some(quote(text)),
        Value::Bool(value) => Some(flag(*value).to_owned()),
        Value::Null => Some("None".to_owned()),
        Value::Number(number) if !number.is_f64() => Some(number.to_string()),
        Value::Number(_) | Value::Array(_) | Value::Object(_) => None,
    });
    let spelled: Option<Vec<String>> = spelled.collect();
    spelled.map_or_else(|| "Any".to_owned(), |spelled| format!("Literal[{}]", spelled.join(", ")))
}

/// The marker `#:` keeps tools from reading a line such as `type: int` as a directive.
fn comment(text: Option<&str>, indent: &str) -> String {
    let lines = comments::lines(text.unwrap_or_default());
    lines.iter().map(|line| format!("{indent}#: {line}").trim_end().to_owned() + "\n").collect()
}
