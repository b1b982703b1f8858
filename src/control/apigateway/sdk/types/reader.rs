//! Reads schemas into declarations.

use std::collections::{BTreeSet, HashMap};

use serde_json::{Map, Value};

use super::{Declaration, Field, Shape, Type, Types};
use crate::sdk::names;
use turnpike_model::json::{members, segment_name};

/// Maximum depth of `allOf` and references from which an object collects its members.
const MAX_COMPOSITION: usize = 200;
/// The model number of a schema that is written in an operation.
const NO_MODEL: usize = usize::MAX;

fn text(schema: &Value, name: &str) -> Option<String> {
    schema.get(name).and_then(Value::as_str).map(str::to_owned)
}

/// Declares the types of named schemas, and of the schemas that operations contain.
#[derive(Default)]
pub(in crate::sdk) struct Reader<'a> {
    types: Types,
    /// What each declaration is read from: a schema, and the number of the model that it is in.
    sources: Vec<(&'a Value, usize)>,
    /// The declaration of a schema, by the schema's place in memory: one that is met twice is
    /// declared once.
    declared: HashMap<*const Value, usize>,
    definitions: HashMap<(usize, String), usize>,
}

impl<'a> Reader<'a> {
    /// Declares the named schemas and their `definitions`.
    pub(in crate::sdk) fn new(models: impl Iterator<Item = (&'a str, &'a Value)>) -> Self {
        let mut reader = Self::default();
        for (number, (name, schema)) in models.enumerate() {
            reader.declare(schema, number, names::words(name));
            reader.types.models.insert(name.to_owned(), number);
        }
        for number in 0..reader.sources.len() {
            let (schema, _) = reader.sources[number];
            for (name, definition) in members(&schema["definitions"]) {
                let mut words = reader.types.declarations[number].words.clone();
                words.extend(names::words(name));
                let index = reader.declare(definition, number, words);
                reader.definitions.insert((number, name.clone()), index);
            }
        }
        reader
    }

    /// Returns the type of a parameter. An object or an enumeration is named after `words`.
    pub(in crate::sdk) fn parameter(&mut self, schema: &'a Value, words: &[String]) -> Type {
        self.non_null(schema, NO_MODEL, words)
    }

    /// Returns the type of a body, which always has a name unless the schema allows any value.
    pub(in crate::sdk) fn body(&mut self, schema: &'a Value, words: &[String]) -> Type {
        match self.non_null(schema, NO_MODEL, words) {
            value @ (Type::Any | Type::Named(_)) => value,
            _ => Type::Named(self.declare(schema, NO_MODEL, words.to_vec())),
        }
    }

    /// Reads the shape of every declaration.
    pub(in crate::sdk) fn finish(mut self) -> Types {
        // Reading a declaration may append others.
        let mut index = 0;
        while let Some((schema, model)) = self.sources.get(index).copied() {
            let words = self.types.declarations[index].words.clone();
            self.types.declarations[index].shape = self.shape(schema, model, &words);
            index += 1;
        }
        self.types.break_circles();
        self.types
    }

    fn declare(&mut self, schema: &'a Value, model: usize, words: Vec<String>) -> usize {
        let index = self.sources.len();
        self.sources.push((schema, model));
        self.declared.insert(std::ptr::from_ref(schema), index);
        self.types.declarations.push(Declaration {
            words,
            description: text(schema, "description"),
            shape: Shape::Alias(Type::Any),
        });
        index
    }

    fn shape(&mut self, schema: &'a Value, model: usize, words: &[String]) -> Shape {
        if let Some(texts) = choice(schema) {
            return Shape::Choice(texts);
        }
        let mut parts = Parts::default();
        if is_record(schema) && self.collect(schema, model, &mut parts, &mut BTreeSet::new(), 0) {
            return self.object(parts, words);
        }
        Shape::Alias(or_null(self.unnamed(schema, model, words), schema))
    }

    fn object(&mut self, parts: Parts<'a>, words: &[String]) -> Shape {
        let mut fields = Vec::new();
        for (name, (schema, model)) in parts.properties {
            let longer = [words, &names::words(name)].concat();
            let value = self.value(schema, model, &longer);
            let required = parts.required.contains(name) && !self.is_one_way(schema, model);
            fields.push(Field {
                name: name.to_owned(),
                value,
                required,
                description: text(schema, "description"),
            });
        }
        Shape::Object { fields, open: parts.open }
    }

    /// Whether a property, or a schema that it refers to, is only in requests or only in responses.
    fn is_one_way(&self, schema: &Value, model: usize) -> bool {
        let marked = |it: &Value| it["readOnly"] == true || it["writeOnly"] == true;
        let parts = schema["allOf"].as_array().into_iter().flatten();
        parts.chain([schema]).any(|part| {
            let target = part["$ref"].as_str().and_then(|it| self.resolve(it, model));
            marked(part) || target.is_some_and(|index| marked(self.sources[index].0))
        })
    }

    /// The members of an object, from all that it is made of; `false` if something of it is no
    /// object.
    fn collect(
        &self,
        schema: &'a Value,
        model: usize,
        parts: &mut Parts<'a>,
        seen: &mut BTreeSet<usize>,
        depth: usize,
    ) -> bool {
        if depth > MAX_COMPOSITION {
            return false;
        }
        if let Some(reference) = schema.get("$ref").and_then(Value::as_str) {
            let Some(index) = self.resolve(reference, model) else { return false };
            let (schema, model) = self.sources[index];
            return !seen.insert(index) || self.collect(schema, model, parts, seen, depth + 1);
        }
        if !is_record(schema) && schema.get("type").is_some_and(|kind| kind != "object") {
            return false;
        }
        for (name, property) in members(&schema["properties"]) {
            parts.add(name, property, model);
        }
        let required = schema.get("required").and_then(Value::as_array).into_iter().flatten();
        parts.required.extend(required.filter_map(Value::as_str));
        parts.open |= matches!(
            schema.get("additionalProperties"),
            Some(Value::Bool(true) | Value::Object(_))
        );
        let all_of = schema.get("allOf").and_then(Value::as_array).into_iter().flatten();
        all_of.into_iter().all(|part| self.collect(part, model, parts, seen, depth + 1))
    }

    /// The type of a value: a reference to a declaration, made if need be, or a type that needs no
    /// name.
    fn value(&mut self, schema: &'a Value, model: usize, words: &[String]) -> Type {
        or_null(self.non_null(schema, model, words), schema)
    }

    fn non_null(&mut self, schema: &'a Value, model: usize, words: &[String]) -> Type {
        if let Some(reference) = schema.get("$ref").and_then(Value::as_str) {
            return self.resolve(reference, model).map_or(Type::Any, Type::Named);
        }
        if let Some(index) = self.declared.get(&std::ptr::from_ref(schema)) {
            return Type::Named(*index);
        }
        if is_record(schema) || choice(schema).is_some() {
            return Type::Named(self.declare(schema, model, words.to_vec()));
        }
        self.unnamed(schema, model, words)
    }

    fn unnamed(&mut self, schema: &'a Value, model: usize, words: &[String]) -> Type {
        if schema.get("$ref").is_some() {
            return self.value(schema, model, words);
        }
        if let Some(values) = schema.get("enum").and_then(Value::as_array) {
            let scalar = |value: &Value| !value.is_object() && !value.is_array();
            return if values.is_empty() || !values.iter().all(scalar) {
                Type::Any
            } else {
                Type::Literals(distinct(values))
            };
        }
        if let Some(parts) = schema.get("allOf").and_then(Value::as_array) {
            // Parts that are no objects narrow each other; the first says what the value is.
            return parts.first().map_or(Type::Any, |part| self.value(part, model, words));
        }
        let options =
            ["oneOf", "anyOf"].iter().find_map(|name| schema.get(*name).and_then(Value::as_array));
        if let Some(options) = options {
            let longer = extended(words, "option");
            return union(
                options.iter().map(|option| self.value(option, model, &longer)).collect(),
            );
        }
        match schema.get("type") {
            Some(Value::String(kind)) => self.kind(kind, schema, model, words),
            Some(Value::Array(kinds)) => {
                let kinds = kinds.iter().filter_map(Value::as_str);
                union(kinds.map(|kind| self.kind(kind, schema, model, words)).collect())
            }
            None if schema.get("items").is_some() => self.kind("array", schema, model, words),
            _ => Type::Any,
        }
    }

    fn kind(&mut self, kind: &str, schema: &'a Value, model: usize, words: &[String]) -> Type {
        match kind {
            "null" => Type::Null,
            "boolean" => Type::Boolean,
            "integer" => Type::Integer,
            "number" => Type::Number,
            "string" => Type::Text,
            "array" => {
                let items = schema.get("items").filter(|items| items.is_object());
                let item = items
                    .map_or(Type::Any, |items| self.value(items, model, &extended(words, "item")));
                Type::List(Box::new(item))
            }
            "object" => {
                let rest = schema.get("additionalProperties").filter(|rest| rest.is_object());
                let value = rest
                    .map_or(Type::Any, |rest| self.value(rest, model, &extended(words, "value")));
                Type::Map(Box::new(value))
            }
            _ => Type::Any,
        }
    }

    /// The declaration that a reference leads to: a component, a model by its URL, a definition, or
    /// the whole schema.
    fn resolve(&self, reference: &str, model: usize) -> Option<usize> {
        let (address, fragment) = reference.split_once('#').unwrap_or((reference, ""));
        let component = reference.strip_prefix("#/components/schemas/");
        let (model, fragment) = match (component, address.rsplit_once("/models/")) {
            (Some(path), _) => {
                let (name, inside) = path.split_once('/').unwrap_or((path, ""));
                (*self.types.models.get(name)?, inside)
            }
            (None, Some((_, name))) => (*self.types.models.get(name)?, fragment),
            (None, None) if address.is_empty() && model != NO_MODEL => (model, fragment),
            (None, None) => return None,
        };
        match fragment.trim_start_matches('/') {
            "" => Some(model),
            path => {
                let name = segment_name(path.strip_prefix("definitions/")?);
                self.definitions.get(&(model, name)).copied()
            }
        }
    }
}

/// What an object is made of, in the order in which it was found.
#[derive(Default)]
struct Parts<'a> {
    properties: Vec<(&'a str, (&'a Value, usize))>,
    known: HashMap<&'a str, usize>,
    required: BTreeSet<&'a str>,
    open: bool,
}

impl<'a> Parts<'a> {
    /// A property that is said twice is what was said last.
    fn add(&mut self, name: &'a str, schema: &'a Value, model: usize) {
        let at = *self.known.entry(name).or_insert(self.properties.len());
        match self.properties.get_mut(at) {
            Some(property) => property.1 = (schema, model),
            None => self.properties.push((name, (schema, model))),
        }
    }
}

/// Whether a schema describes an object with members that have names.
fn is_record(schema: &Value) -> bool {
    let has_properties = members(&schema["properties"]).next().is_some();
    let composed = |part: &Value| part.get("$ref").is_some() || is_record(part);
    let parts = schema.get("allOf").and_then(Value::as_array);
    let of_objects = schema.get("type").is_none_or(|kind| kind == "object");
    of_objects && (has_properties || parts.is_some_and(|parts| parts.iter().any(composed)))
}

/// The texts of an enumeration of texts.
fn choice(schema: &Value) -> Option<Vec<String>> {
    let values =
        schema.get("enum").and_then(Value::as_array).filter(|values| !values.is_empty())?;
    let mut seen = BTreeSet::new();
    let mut texts = Vec::new();
    for value in values {
        let text = value.as_str()?;
        if seen.insert(text) {
            texts.push(text.to_owned());
        }
    }
    Some(texts)
}

fn distinct(values: &[Value]) -> Vec<Value> {
    let mut seen = Map::new();
    values
        .iter()
        .filter(|value| seen.insert(value.to_string(), Value::Null).is_none())
        .cloned()
        .collect()
}

/// Applies OpenAPI's `nullable`.
fn or_null(value: Type, schema: &Value) -> Type {
    if schema["nullable"] != true {
        return value;
    }
    let mut options = match value {
        Type::Union(options) => options,
        other => vec![other],
    };
    options.push(Type::Null);
    union(options)
}

fn union(options: Vec<Type>) -> Type {
    let mut distinct: Vec<Type> = Vec::new();
    for option in options {
        match option {
            Type::Any => return Type::Any,
            option if distinct.contains(&option) => {}
            option => distinct.push(option),
        }
    }
    match distinct.len() {
        0 => Type::Any,
        1 => distinct.swap_remove(0),
        _ => Type::Union(distinct),
    }
}

fn extended(words: &[String], word: &str) -> Vec<String> {
    let mut longer = words.to_vec();
    longer.push(word.to_owned());
    longer
}
