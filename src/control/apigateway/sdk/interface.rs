//! The input of the generators: operations with names, parameters, bodies and responses.

use serde_json::Value;

use super::names;
use super::types::{Type, Types};
use turnpike_model::rest::Verb;

/// The media type of a body that has no description.
pub(super) const JSON: &str = "application/json";

/// The description from which a client is generated.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Interface {
    pub(super) name: String,
    pub(super) description: Option<String>,
    /// The stage's URL, without a trailing slash.
    pub(crate) invoke_url: String,
    pub(super) operations: Vec<Operation>,
    pub(super) types: Types,
}

/// A method that a client has a function for.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Operation {
    pub(super) verb: Verb,
    /// The path, with its `{variables}`.
    pub(super) path: String,
    /// The operation ID.
    pub(super) name: Option<String>,
    pub(super) summary: Option<String>,
    pub(super) description: Option<String>,
    pub(super) deprecated: bool,
    pub(super) parameters: Vec<Parameter>,
    pub(super) body: Body,
    /// Whether the body needs another encoding than plain JSON.
    pub(super) encodes_body: bool,
    pub(super) answer: Type,
    /// The credentials that callers need, in words.
    pub(super) needs: Vec<&'static str>,
}

/// An argument. It supplies the value in every place where the request has a parameter of its name.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Parameter {
    pub(super) name: String,
    pub(super) places: Vec<(Place, Style)>,
    pub(super) required: bool,
    /// [`Type::Text`] also stands for a parameter without a declared type.
    pub(super) value: Type,
    pub(super) description: Option<String>,
}

/// The part of a request that contains a parameter.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Place {
    Path,
    Query,
    Header,
}

/// The serialization of a parameter's value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Style {
    /// An OpenAPI `style`, or `json` for a parameter with JSON `content`.
    pub(super) name: &'static str,
    pub(super) explode: bool,
}

/// The body of an operation's request.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Body {
    /// No body is described, and the verb does not usually have one.
    None,
    /// No body is described, and the caller may send any.
    Optional,
    /// A described body.
    Model { content_type: String, value: Type, required: bool },
}

impl Place {
    /// OpenAPI's default style.
    pub(super) fn style(self) -> Style {
        match self {
            Self::Query => Style { name: "form", explode: true },
            Self::Path | Self::Header => Style { name: "simple", explode: false },
        }
    }
}

impl Parameter {
    /// Creates a parameter without a type, in the default style.
    pub(super) fn new(name: &str, place: Place, required: bool) -> Self {
        Self {
            name: name.to_owned(),
            places: vec![(place, place.style())],
            required,
            value: Type::Text,
            description: None,
        }
    }

    /// Returns the style in `place`, or `None` if the parameter is not sent there.
    pub(super) fn style(&self, place: Place) -> Option<Style> {
        self.places.iter().find(|(known, _)| *known == place).map(|(_, style)| *style)
    }

    /// Returns the style in `place` unless it is the default.
    pub(super) fn custom_style(&self, place: Place) -> Option<Style> {
        self.style(place).filter(|style| *style != place.style())
    }
}

impl Interface {
    /// The name of a package: what its owner wants, or the API's own, or `api-client` if nothing is
    /// left of that.
    pub(super) fn package(&self, wanted: Option<&str>, spell: fn(&[String]) -> String) -> String {
        if let Some(wanted) = wanted {
            return wanted.to_owned();
        }
        let mut words = names::words(&self.name);
        if words
            .first()
            .is_none_or(|word| !word.starts_with(|first: char| first.is_ascii_alphabetic()))
        {
            words.insert(0, "api".to_owned());
        }
        words.push("client".to_owned());
        spell(&words)
    }

    /// The operations with the names of their functions, spelled by `spell` and never `reserved`.
    pub(super) fn functions(
        &self,
        reserved: &[&'static str],
        spell: fn(&[String]) -> String,
    ) -> Vec<(String, &Operation)> {
        let mut scope = names::Scope::new(reserved);
        self.operations.iter().map(|it| (scope.name(&spell(&it.words())), it)).collect()
    }
}

impl Operation {
    /// Creates an operation that has only the variables of its path. A request needs all of them,
    /// whether or not they are declared.
    pub(super) fn new(verb: Verb, path: &str, name: Option<&str>) -> Self {
        let has_body = !matches!(verb, Verb::Get | Verb::Head | Verb::Options);
        let mut operation = Self {
            verb,
            path: path.to_owned(),
            name: name.filter(|name| !names::words(name).is_empty()).map(str::to_owned),
            summary: None,
            description: None,
            deprecated: false,
            parameters: Vec::new(),
            body: if has_body { Body::Optional } else { Body::None },
            encodes_body: false,
            answer: Type::Any,
            needs: Vec::new(),
        };
        for part in parts(path) {
            if let Part::Variable { name, .. } = part {
                operation.add(Parameter::new(name, Place::Path, true));
            }
        }
        operation
    }

    /// Whether an argument of the same name is sent only in other places than `parameter`.
    pub(super) fn conflicts_with(&self, parameter: &Parameter) -> bool {
        self.parameters.iter().any(|known| {
            known.name == parameter.name
                && parameter.places.iter().all(|(place, _)| known.style(*place).is_none())
        })
    }

    /// Adds a parameter, or merges it into the parameter that has the same name.
    pub(super) fn add(&mut self, parameter: Parameter) {
        let Some(known) = self.parameters.iter_mut().find(|known| known.name == parameter.name)
        else {
            return self.parameters.push(parameter);
        };
        known.required |= parameter.required;
        known.places.retain(|(place, _)| parameter.style(*place).is_none());
        known.places.extend(parameter.places);
        if known.value == Type::Text {
            known.value = parameter.value;
        }
        known.description = known.description.take().or(parameter.description);
    }

    /// The words of the name that AWS's JavaScript clients give it: those of the path, `root` for
    /// `/`, then the verb.
    pub(super) fn derived_words(&self) -> Vec<String> {
        let mut words = names::words(&self.path);
        if words.is_empty() {
            words.push("root".to_owned());
        }
        words.push(self.verb.as_str().to_ascii_lowercase());
        words
    }

    /// The content type of the request's body.
    pub(super) fn content_type(&self) -> &str {
        match &self.body {
            Body::Model { content_type, .. } => content_type,
            Body::None | Body::Optional => JSON,
        }
    }

    /// The words of its name: its owner's if there is one.
    pub(super) fn words(&self) -> Vec<String> {
        self.name.as_deref().map_or_else(|| self.derived_words(), names::words)
    }

    pub(super) fn parts(&self) -> Vec<Part<'_>> {
        parts(&self.path)
    }

    /// The parameters with their identifiers, which are in snake case and never `reserved`.
    pub(super) fn arguments(&self, reserved: &[&'static str]) -> Vec<(String, &Parameter)> {
        let mut scope = names::Scope::new(reserved);
        let parameters = self.parameters.iter();
        parameters.map(|it| (scope.name(&names::snake(&names::words(&it.name))), it)).collect()
    }

    /// The names of the parameters in one place.
    pub(super) fn names_in(&self, place: Place) -> impl Iterator<Item = &Parameter> {
        self.parameters.iter().filter(move |parameter| parameter.style(place).is_some())
    }

    /// A line for people: `GET /pets/{petId}; needs an API key`.
    pub(super) fn request_line(&self) -> String {
        let needs = if self.needs.is_empty() {
            String::new()
        } else {
            format!("; needs {}", self.needs.join(" and "))
        };
        format!("{} {}{needs}", self.verb, self.path)
    }

    /// The text of the function's doc comment, in paragraphs.
    pub(super) fn documentation(&self) -> String {
        let request = self.request_line();
        let paragraphs = [
            self.summary.as_deref(),
            self.description.as_deref().filter(|_| self.description != self.summary),
            Some(request.as_str()),
            self.deprecated.then_some("This operation is deprecated."),
        ];
        paragraphs.into_iter().flatten().collect::<Vec<_>>().join("\n\n")
    }
}

/// A part of a path.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Part<'a> {
    /// Text as it is.
    Text(&'a str),
    /// A variable; a greedy one takes slashes as well.
    Variable { name: &'a str, greedy: bool },
}

fn parts(path: &str) -> Vec<Part<'_>> {
    let mut parts = Vec::new();
    let mut rest = path;
    while let Some((text, after)) = rest.split_once('{') {
        let Some((name, after)) = after.split_once('}') else { break };
        if !text.is_empty() {
            parts.push(Part::Text(text));
        }
        let greedy = name.ends_with('+');
        parts.push(Part::Variable { name: name.trim_end_matches('+'), greedy });
        rest = after;
    }
    if !rest.is_empty() {
        parts.push(Part::Text(rest));
    }
    parts
}

/// A literal value as JSON spells it.
pub(super) fn literal(value: &Value, quote: fn(&str) -> String) -> String {
    value.as_str().map_or_else(|| value.to_string(), quote)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names_of(path: &str, verb: Verb, name: Option<&str>) -> (String, String) {
        let operation = Operation::new(verb, path, name);
        (names::camel(&operation.derived_words()), names::camel(&operation.words()))
    }

    #[test]
    fn functions_are_called_as_awss_are() {
        let rows = [
            ("/", Verb::Get, None, "rootGet", "rootGet"),
            ("/pets", Verb::Post, None, "petsPost", "petsPost"),
            ("/{a}/{b}/{op}", Verb::Get, None, "aBOpGet", "aBOpGet"),
            ("/api/getBroker/{id}", Verb::Get, None, "apiGetBrokerIdGet", "apiGetBrokerIdGet"),
            ("/{proxy+}", Verb::Delete, None, "proxyDelete", "proxyDelete"),
            ("/my-pets/v1.0", Verb::Options, None, "myPetsV10Options", "myPetsV10Options"),
            ("/pets", Verb::Get, Some("ListPets"), "petsGet", "listPets"),
        ];
        for (path, verb, name, derived, own) in rows {
            assert_eq!(names_of(path, verb, name), (derived.to_owned(), own.to_owned()), "{path}");
        }
    }

    #[test]
    fn a_path_has_parts() {
        let variable = |name, greedy| Part::Variable { name, greedy };
        let rows: [(&str, &[Part<'_>]); 4] = [
            ("/", &[Part::Text("/")]),
            ("/a/{b}", &[Part::Text("/a/"), variable("b", false)]),
            (
                "/{a}/x/{b+}",
                &[Part::Text("/"), variable("a", false), Part::Text("/x/"), variable("b", true)],
            ),
            ("/{a", &[Part::Text("/{a")]),
        ];
        for (path, expected) in rows {
            assert_eq!(parts(path), expected, "{path}");
        }
    }
}
