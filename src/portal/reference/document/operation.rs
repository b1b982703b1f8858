//! One method of one path.

use serde_json::Value;

use super::body::Body;
use super::parameter::{Location, Parameter, pieces};
use super::security::Scheme;
use crate::markdown::plain_text;
use crate::schema::resolve;
use turnpike_model::json::{items, members, text};
use turnpike_model::rest::Verb;

/// Maximum number of parameters that are read for one operation.
const MAX_PARAMETERS: usize = 200;
/// Maximum number of security alternatives, and of schemes in each.
const MAX_SCHEMES: usize = 8;

/// One method of one path.
#[derive(Clone, Copy)]
pub struct Operation<'a> {
    pub(crate) document: &'a Value,
    pub(crate) path: &'a str,
    pub(crate) verb: Verb,
    /// The path item, which can have a description and parameters for all its operations.
    pub(crate) item: &'a Value,
    /// The operation object.
    pub definition: &'a Value,
}

impl<'a> Operation<'a> {
    /// A stable identifier for URLs and elements, such as `get-pets`. It depends only on the verb
    /// and the path, and consists of lowercase letters, digits, `-` and `_`.
    pub fn id(&self) -> String {
        let verb = self.verb.as_str().to_ascii_lowercase();
        anchor(&verb, self.path.strip_prefix('/').unwrap_or(self.path))
    }

    /// The HTTP method, or `ANY`.
    pub fn verb(&self) -> Verb {
        self.verb
    }

    /// The path template, such as `/pets/{id}`.
    pub fn path(&self) -> &'a str {
        self.path
    }

    /// The path template at the gateway. It differs from [`Self::path`] if an import had to rewrite
    /// the path.
    pub fn gateway_path(&self) -> &'a str {
        self.definition["x-turnpike-gateway-path"].as_str().unwrap_or(self.path)
    }

    /// The summary, or else the operation ID, or else the path.
    pub fn title(&self) -> &'a str {
        let names = ["summary", "operationId"].map(|key| text(&self.definition[key]).trim());
        names.into_iter().find(|name| !name.is_empty()).unwrap_or(self.path)
    }

    /// The description of the operation or else of its path, in Markdown.
    pub fn description(&self) -> &'a str {
        let texts = [&self.definition["description"], &self.item["description"]];
        texts.into_iter().chain([&self.item["summary"]]).find_map(Value::as_str).unwrap_or_default()
    }

    /// The first tag.
    pub fn tag(&self) -> Option<&'a str> {
        self.definition["tags"][0].as_str().filter(|tag| !tag.is_empty())
    }

    /// Returns `true` if the operation is deprecated.
    pub fn deprecated(&self) -> bool {
        self.definition["deprecated"] == true
    }

    /// Plain text for a search index: the title, verb, path, tag, description and parameter names.
    pub fn search_text(&self) -> String {
        let description = plain_text(self.description());
        let mut words = vec![self.title(), self.verb.as_str(), self.path, &description];
        words.extend(self.tag());
        words.extend(self.definition["operationId"].as_str());
        words.extend(self.parameters().iter().map(|parameter| parameter.name));
        words.join(" ")
    }

    /// The parameter objects of the operation and then of its path, with references resolved.
    pub fn declared_parameters(self) -> impl Iterator<Item = &'a Value> {
        let lists = [self.definition, self.item].map(|holder| items(&holder["parameters"]));
        lists.into_iter().flatten().map(move |value| resolve(self.document, value))
    }

    /// The parameters, ordered by location. Every variable of the path has one, declared or not.
    pub fn parameters(&self) -> Vec<Parameter<'a>> {
        let declared = self.declared_parameters().take(MAX_PARAMETERS);
        let declared = declared.filter_map(|value| Parameter::new(self.document, value));
        let variables: Vec<&str> = pieces(self.path)
            .filter_map(|(_, variable)| Some(variable?.trim_end_matches('+')))
            .take(MAX_PARAMETERS)
            .collect();
        let implied = variables.iter().map(|name| Parameter::implied(self.document, name));
        let mut all: Vec<Parameter<'a>> = Vec::new();
        for parameter in declared.chain(implied) {
            let same = |known: &Parameter<'_>| {
                known.location == parameter.location && known.name == parameter.name
            };
            let used = parameter.location != Location::Path || variables.contains(&parameter.name);
            if used && !all.iter().any(same) {
                all.push(parameter);
            }
        }
        all.sort_by_key(|parameter| parameter.location);
        all
    }

    /// The request body, if the operation declares one.
    pub fn body(&self) -> Option<Body<'a>> {
        Body::new(self.document, resolve(self.document, &self.definition["requestBody"]))
    }

    /// The alternative ways to authenticate. A request needs all schemes of one alternative.
    pub fn security(&self) -> Vec<Vec<Scheme<'a>>> {
        let alternatives = self.definition.get("security").unwrap_or(&self.document["security"]);
        let schemes = |required: &'a Value| {
            let required = members(required).take(MAX_SCHEMES);
            required.map(|(name, scopes)| Scheme::new(self.document, name, scopes)).collect()
        };
        items(alternatives).iter().take(MAX_SCHEMES).map(schemes).collect()
    }
}

/// A readable element ID. A name that the readable part does not determine gets a hash as well.
pub(crate) fn anchor(kind: &str, name: &str) -> String {
    let words = name.split(|letter: char| !letter.is_ascii_alphanumeric());
    let words: Vec<_> = words.filter(|it| !it.is_empty()).map(str::to_ascii_lowercase).collect();
    let readable = format!("{kind}-{}", words.join("-"));
    match words.join("/") == name {
        true => readable,
        false => format!("{readable}_{:08x}", fingerprint(name)),
    }
}

/// The FNV-1a hash, which is the same in every release.
pub(crate) fn fingerprint(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}
