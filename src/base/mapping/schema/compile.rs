//! Compiles a model's text into schemas; each is parsed once, however often it is referred to.

use std::collections::{BTreeMap, HashMap, HashSet};

use serde_json::{Map, Value};

use super::format::Format;
use super::node::{Bound, Id, Items, Keyword, Node, Types};
use super::patterns::Patterns;
use super::rule::{Rule, check_draft4};
use super::{Error, MAX_REFERENCES, referred};
use turnpike_model::rest::schema::{flatten, referred_models};

/// Compiles all schemas that a model needs; the first is its own.
pub(super) fn compile(
    name: &str,
    models: &impl Fn(&str) -> Option<String>,
) -> Result<Vec<Node>, Error> {
    let document = collect(name, models)?;
    check_draft4(&document).map_err(|place| Error::NotDraft4 { model: name.to_owned(), place })?;
    let mut compiler = Compiler {
        document: &document,
        places: HashMap::new(),
        schemas: Vec::new(),
        patterns: Patterns::new(),
    };
    compiler.id(&document)?;
    let mut nodes = Vec::new();
    // Schemas are discovered while others are compiled. Not recursive, because chains of references
    // can have any length.
    while let Some(schema) = compiler.schemas.get(nodes.len()).copied() {
        nodes.push(compiler.node(schema)?);
    }
    Ok(nodes)
}

/// Combines the model and those that it refers to into one document.
fn collect(name: &str, models: &impl Fn(&str) -> Option<String>) -> Result<Value, Error> {
    let mut texts = BTreeMap::new();
    let mut asked = HashSet::from([name.to_owned()]);
    let mut rest = vec![name.to_owned()];
    while let Some(next) = rest.pop() {
        let Some(text) = models(&next) else {
            // A reference to a missing model is reported when it is followed.
            if next == name {
                return Err(Error::NoModel(next));
            }
            continue;
        };
        let schema: Value =
            serde_json::from_str(&text).map_err(|_| Error::NotJson(next.clone()))?;
        rest.extend(
            referred_models(&schema)
                .into_iter()
                .map(str::to_owned)
                .filter(|other| asked.insert(other.clone())),
        );
        texts.insert(next, schema);
    }
    let schemas = texts.iter().map(|(name, schema)| (name.as_str(), schema.clone())).collect();
    flatten(name, &schemas).ok_or_else(|| Error::NoModel(name.to_owned()))
}

struct Compiler<'d> {
    document: &'d Value,
    /// The IDs of schemas, by the address of their JSON in the document.
    places: HashMap<*const Value, Id>,
    /// The schemas, by ID.
    schemas: Vec<&'d Value>,
    patterns: Patterns<'d>,
}

impl<'d> Compiler<'d> {
    /// The ID of a schema, or of the schema that it refers to.
    fn id(&mut self, schema: &'d Value) -> Result<Id, Error> {
        let schema = self.follow(schema)?;
        let next = self.schemas.len();
        let id = *self.places.entry(std::ptr::from_ref(schema)).or_insert(next);
        if id == next {
            self.schemas.push(schema);
        }
        Ok(id)
    }

    /// Follows references to the actual schema. In draft 4, anything beside a `$ref` is ignored.
    fn follow(&self, mut schema: &'d Value) -> Result<&'d Value, Error> {
        let mut last = "";
        for _ in 0..MAX_REFERENCES {
            let Some(Value::String(reference)) = schema.get("$ref") else {
                return if schema.is_object() {
                    Ok(schema)
                } else {
                    Err(Error::Reference(last.to_owned()))
                };
            };
            let target = referred(self.document, reference);
            schema = target.ok_or_else(|| Error::Reference(reference.clone()))?;
            last = reference;
        }
        Err(Error::References(last.to_owned()))
    }

    fn ids(&mut self, schemas: impl IntoIterator<Item = &'d Value>) -> Result<Vec<Id>, Error> {
        schemas.into_iter().map(|schema| self.id(schema)).collect()
    }

    fn node(&mut self, schema: &'d Value) -> Result<Node, Error> {
        let Value::Object(schema) = schema else { return Ok(Node::default()) };
        let mut node = Node::default();
        let in_order: BTreeMap<&str, &'d Value> =
            schema.iter().map(|(name, value)| (name.as_str(), value)).collect();
        for (name, value) in in_order {
            match (name, value) {
                ("properties", Value::Object(properties)) => {
                    for (name, schema) in properties {
                        node.properties.push((name.clone(), self.id(schema)?));
                    }
                    node.properties.sort();
                }
                ("patternProperties", Value::Object(patterns)) => {
                    for (pattern, schema) in patterns {
                        node.pattern_properties
                            .push((self.patterns.compile(pattern)?, self.id(schema)?));
                    }
                }
                ("additionalProperties", Value::Object(_)) => {
                    node.other_properties = Some(self.id(value)?)
                }
                ("items", Value::Object(_)) => node.items = Items::Each(self.id(value)?),
                ("items", Value::Array(schemas)) => node.items = Items::Listed(self.ids(schemas)?),
                ("additionalItems", Value::Object(_)) => node.other_items = Some(self.id(value)?),
                _ => node.keywords.extend(self.keyword(name, value, schema)?),
            }
        }
        if let Some(Value::String(name)) = schema.get("format") {
            match Format::named(name)? {
                Some(format) => node.keywords.push(Keyword::Format(format)),
                None => node.unknown_format = Some(name.clone()),
            }
        }
        node.required = required_bits(&node);
        Ok(node)
    }

    /// Compiles a keyword that applies to the value itself. Keywords that draft 4 doesn't have are
    /// ignored, and so are malformed ones, which only a reference into the middle of something else
    /// can lead to.
    fn keyword(
        &mut self,
        name: &str,
        value: &'d Value,
        schema: &Map<String, Value>,
    ) -> Result<Option<Keyword>, Error> {
        let count = |keyword: fn(u64) -> Keyword| Ok(value.as_u64().map(keyword));
        let bound = |other| match value {
            Value::Number(limit) => {
                let exclusive = schema.get(other) == Some(&Value::Bool(true));
                Some(Bound { limit: limit.clone(), exclusive })
            }
            _ => None,
        };
        let keyword = match (name, value) {
            ("additionalItems", Value::Bool(false)) => match schema.get("items") {
                Some(Value::Array(items)) => Keyword::NoOtherItems(items.len()),
                _ => return Ok(None),
            },
            ("additionalProperties", Value::Bool(false)) => Keyword::NoOtherProperties,
            ("allOf", Value::Array(schemas)) => Keyword::AllOf(self.ids(schemas)?),
            ("anyOf", Value::Array(schemas)) => Keyword::AnyOf(self.ids(schemas)?),
            ("oneOf", Value::Array(schemas)) => Keyword::OneOf(self.ids(schemas)?),
            ("not", Value::Object(_)) => Keyword::Not(self.id(value)?),
            ("dependencies", Value::Object(dependencies)) => self.dependencies(dependencies)?,
            ("enum", Value::Array(_)) => {
                Keyword::Enum(value.clone(), Rule::keyword("enum", value)?)
            }
            ("maxItems", _) => return count(Keyword::MaxItems),
            ("maxLength", _) => return count(Keyword::MaxLength),
            ("maxProperties", _) => return count(Keyword::MaxProperties),
            ("minItems", _) => return count(Keyword::MinItems),
            ("minLength", _) => return count(Keyword::MinLength),
            ("minProperties", _) => return count(Keyword::MinProperties),
            ("maximum", _) => return Ok(bound("exclusiveMaximum").map(Keyword::Maximum)),
            ("minimum", _) => return Ok(bound("exclusiveMinimum").map(Keyword::Minimum)),
            ("multipleOf", Value::Number(number)) => {
                Keyword::MultipleOf(number.clone(), Rule::keyword("multipleOf", value)?)
            }
            ("pattern", Value::String(pattern)) => {
                Keyword::Pattern(self.patterns.compile(pattern)?)
            }
            ("required", Value::Array(names)) => Keyword::Required(sorted(names)),
            ("type", _) => Keyword::Type(Types::read(value)),
            ("uniqueItems", Value::Bool(true)) => {
                Keyword::UniqueItems(Rule::keyword("uniqueItems", value)?)
            }
            _ => return Ok(None),
        };
        Ok(Some(keyword))
    }

    fn dependencies(&mut self, dependencies: &'d Map<String, Value>) -> Result<Keyword, Error> {
        let (mut properties, mut schemas) = (Vec::new(), Vec::new());
        for (property, needed) in dependencies {
            match needed {
                Value::Array(names) => properties.push((property.clone(), sorted(names))),
                schema => schemas.push((property.clone(), self.id(schema)?)),
            }
        }
        properties.sort();
        schemas.sort();
        Ok(Keyword::Dependencies { properties, schemas })
    }
}

/// See [`Node::required`].
fn required_bits(node: &Node) -> Option<u64> {
    let names = node.keywords.iter().find_map(|keyword| match keyword {
        Keyword::Required(names) => Some(names),
        _ => None,
    })?;
    names.iter().try_fold(0, |bits, name| {
        let at = node.properties.binary_search_by_key(&name, |(known, _)| known).ok()?;
        Some(bits | 1_u64.checked_shl(at as u32)?)
    })
}

/// Sorts names and removes duplicates.
fn sorted(names: &[Value]) -> Vec<String> {
    let mut names: Vec<String> =
        names.iter().filter_map(Value::as_str).map(str::to_owned).collect();
    names.sort();
    names.dedup();
    names
}
