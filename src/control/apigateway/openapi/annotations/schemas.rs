//! Converts the schemas of a document to OpenAPI 3.0, within limits.
//!
//! Every reference in the result names a whole component. A schema that is referenced by its
//! location therefore gets a name, and a model with an invented name is inlined.

use std::collections::{HashMap, HashSet};

use serde_json::{Map, Value, json};

use super::fields::is_name_character;
use super::keywords;
use crate::openapi::dialect::{Dialect, MAX_HOPS, local_pointer};
use turnpike_model::json::{items, members, pointer_segment, text};
use turnpike_model::rest::schema::Reference;
use turnpike_model::text::capitalized;

/// The start of every reference in the result.
pub(crate) const COMPONENTS: &str = "#/components/schemas/";
/// Maximum size of everything that is copied in place of references, in bytes.
const MAX_COPIED: usize = 16 << 20;
/// Maximum nesting of schemas; deeper ones allow any value. Stored JSON is limited to 128 levels.
const MAX_DEPTH: usize = 40;
/// Maximum length of a name that is derived from a location, in characters.
const MAX_NAME: usize = 64;

/// Converts the schemas of one document, and follows its references.
pub(crate) struct Converter<'a> {
    root: &'a Value,
    /// The JSON pointer of the named schemas.
    home: &'static str,
    /// The names that were given to other schemas, by their JSON pointers.
    given: HashMap<String, String>,
    taken: HashSet<String>,
    /// Those of them that are not converted yet.
    pending: Vec<(String, &'a Value)>,
    /// The schemas that include a schema with `allOf`, by the reference to it.
    subtypes: HashMap<&'a str, Vec<&'a str>>,
    /// The pointers of the schemas that are being inlined.
    inlining: Vec<String>,
    copied: usize,
}

impl<'a> Converter<'a> {
    /// Creates a converter for a Swagger 2.0 or OpenAPI 3 document.
    pub(crate) fn new(root: &'a Value) -> Self {
        let dialect =
            if root.get("openapi").is_some() { Dialect::OpenApi } else { Dialect::Swagger };
        let home = dialect.schemas();
        let named = || root.pointer(home).into_iter().flat_map(members);
        let mut subtypes: HashMap<&str, Vec<&str>> = HashMap::new();
        for (name, schema) in named() {
            for base in items(&schema["allOf"]).iter().filter_map(|it| it["$ref"].as_str()) {
                subtypes.entry(base).or_default().push(name);
            }
        }
        let taken = named().map(|(name, _)| name.clone()).collect();
        let (given, pending, inlining) = Default::default();
        Self { root, home, given, taken, pending, subtypes, inlining, copied: 0 }
    }

    /// Counts a value that is about to be copied. Returns null if the limit is reached.
    pub(super) fn count<'v>(&mut self, value: &'v Value) -> &'v Value {
        if self.copied <= MAX_COPIED {
            self.copied += value.to_string().len();
        }
        if self.copied <= MAX_COPIED { value } else { &Value::Null }
    }

    /// Follows the references of a parameter, a response or a similar object. A broken one is null.
    pub(super) fn resolve(&mut self, mut value: &'a Value) -> &'a Value {
        for _ in 0..MAX_HOPS {
            let Some(reference) = value["$ref"].as_str() else { return value };
            let target = pointer_of(reference).and_then(|pointer| self.root.pointer(&pointer));
            value = self.count(target.unwrap_or(&Value::Null));
        }
        &Value::Null
    }

    /// Converts a schema.
    pub(crate) fn schema(&mut self, schema: &Value) -> Value {
        self.convert(schema, 0)
    }

    /// Converts all schemas that have or were given a name. The flag is `false` if the limit on
    /// copies was reached, so that parts of the result are missing.
    pub(crate) fn finish(mut self) -> (Map<String, Value>, bool) {
        let mut all = Map::new();
        let named = self.root.pointer(self.home).into_iter().flat_map(members);
        for (name, schema) in named.filter(|(name, _)| keeps_name(name)) {
            let mut converted = self.schema(schema);
            self.list_subtypes(name, &mut converted);
            all.insert(name.clone(), converted);
        }
        while let Some((name, schema)) = self.pending.pop() {
            let schema = self.count(schema);
            all.insert(name, self.schema(schema));
        }
        (all, self.copied <= MAX_COPIED)
    }

    fn convert(&mut self, schema: &Value, depth: usize) -> Value {
        if depth > MAX_DEPTH {
            return json!({});
        }
        let mut converted = keywords::convert(schema);
        if let Some(reference) = schema["$ref"].as_str() {
            let target = self.reference(reference, depth);
            if converted.is_empty() {
                return target;
            }
            // OpenAPI 3.0 ignores the siblings of a reference.
            converted.insert("allOf".to_owned(), json!([target]));
            return converted.into();
        }
        self.convert_subschemas(schema, depth + 1, &mut converted);
        if let Some(discriminator) = self.discriminator(&schema["discriminator"]) {
            converted.insert("discriminator".to_owned(), discriminator);
        }
        keywords::fold_null(&mut converted);
        converted.into()
    }

    fn convert_subschemas(&mut self, schema: &Value, depth: usize, into: &mut Map<String, Value>) {
        let mut set = |keyword: &str, value: Value| drop(into.insert(keyword.to_owned(), value));
        if let Some(properties) = schema["properties"].as_object() {
            let all = properties.iter().map(|(name, it)| (name.clone(), self.convert(it, depth)));
            set("properties", Value::Object(all.collect()));
        }
        match &schema["additionalProperties"] {
            // Without the patterns, the keyword would apply to more properties.
            _ if schema.get("patternProperties").is_some() => {}
            Value::Bool(allowed) => set("additionalProperties", (*allowed).into()),
            inner @ Value::Object(_) => set("additionalProperties", self.convert(inner, depth)),
            _ => {}
        }
        let listed = items(&schema["prefixItems"]).iter().chain(items(&schema["items"]));
        match &listed.filter(|item| item.is_object()).collect::<Vec<_>>()[..] {
            [] if schema["type"] == "array" || schema["type"][0] == "array" => {
                set("items", json!({}));
            }
            [] => {}
            [item] => set("items", self.convert(item, depth)),
            tuple => {
                let all: Value = tuple.iter().map(|it| self.convert(it, depth + 1)).collect();
                set("items", json!({"anyOf": all}));
            }
        }
        for keyword in ["allOf", "anyOf", "oneOf"] {
            if let Some(all) = schema[keyword].as_array().filter(|all| !all.is_empty()) {
                set(keyword, all.iter().map(|it| self.convert(it, depth)).collect());
            }
        }
        if schema["not"].is_object() && !keywords::excludes_minimum(schema) {
            set("not", self.convert(&schema["not"], depth));
        }
    }

    /// Swagger 2.0 has only the property's name. The targets of a mapping can be names too.
    fn discriminator(&mut self, written: &Value) -> Option<Value> {
        let name = written.as_str().or(written["propertyName"].as_str())?;
        let mut converted = json!({"propertyName": name});
        for (value, target) in members(&written["mapping"]) {
            let pointer = pointer_of(text(target));
            let pointer = pointer.unwrap_or_else(|| self.pointer_to(text(target)));
            if let Some(name) = self.name_of(&pointer) {
                converted["mapping"][value] = format!("{COMPONENTS}{name}").into();
            }
        }
        Some(converted)
    }

    /// Writes out the implicit mapping of a base type, because nothing else reaches its subtypes.
    fn list_subtypes(&mut self, name: &str, schema: &mut Value) {
        let is_implicit = schema.get("discriminator").is_some_and(|it| it.get("mapping").is_none());
        if !is_implicit || schema.get("oneOf").or(schema.get("anyOf")).is_some() {
            return;
        }
        let reference = format!("#{}", self.pointer_to(name));
        for subtype in self.subtypes.get(reference.as_str()).cloned().unwrap_or_default() {
            if let Some(target) = self.name_of(&self.pointer_to(subtype)) {
                schema["discriminator"]["mapping"][subtype] =
                    format!("{COMPONENTS}{target}").into();
            }
        }
    }

    fn reference(&mut self, reference: &str, depth: usize) -> Value {
        let pointer = match Reference::parse(reference) {
            Reference::Model { name, .. } => Some(self.pointer_to(name)),
            Reference::Inside(_) | Reference::Foreign(_) => pointer_of(reference),
        };
        let Some(pointer) = pointer else { return json!({}) };
        // Half of the limit is left for the schemas that cannot do without a copy.
        let may_inline = self.copied < MAX_COPIED / 2 && !self.inlining.contains(&pointer);
        if may_inline
            && self.top_name(&pointer).is_some_and(is_invented)
            && let Some(target) = self.root.pointer(&pointer)
        {
            let target = self.count(target);
            self.inlining.push(pointer);
            let inlined = self.convert(target, depth + 1);
            self.inlining.pop();
            return inlined;
        }
        let name = self.name_of(&pointer);
        name.map_or_else(|| json!({}), |name| json!({"$ref": format!("{COMPONENTS}{name}")}))
    }

    /// The component's name for a schema. A name that the document lacks can be one of the API's
    /// existing models.
    fn name_of(&mut self, pointer: &str) -> Option<String> {
        if let Some(name) = self.top_name(pointer).filter(|name| keeps_name(name)) {
            return Some(name.to_owned());
        }
        if let Some(name) = self.given.get(pointer) {
            return Some(name.clone());
        }
        let target = self.root.pointer(pointer)?;
        let mut name = readable_name(pointer);
        if self.taken.contains(&name) {
            name += &(self.given.len() + 1).to_string();
        }
        while !self.taken.insert(name.clone()) {
            name.push('_');
        }
        self.given.insert(pointer.to_owned(), name.clone());
        self.pending.push((name.clone(), target));
        Some(name)
    }

    fn top_name<'p>(&self, pointer: &'p str) -> Option<&'p str> {
        pointer.strip_prefix(self.home)?.strip_prefix('/').filter(|name| !name.contains('/'))
    }

    fn pointer_to(&self, name: &str) -> String {
        format!("{}/{}", self.home, pointer_segment(name))
    }
}

/// The JSON pointer of a local reference. A location in another model has a second `#`.
fn pointer_of(reference: &str) -> Option<String> {
    Some(local_pointer(reference)?.replace("#/", "/"))
}

/// Returns `true` for the name that an import gives to a schema without one, here or at AWS.
fn is_invented(name: &str) -> bool {
    let suffix = name.strip_prefix("MODEL").unwrap_or_default();
    matches!(suffix.len(), 6 | 12) && suffix.bytes().all(|byte| byte.is_ascii_hexdigit())
}

fn keeps_name(name: &str) -> bool {
    !name.is_empty() && name.chars().all(is_name_character) && !is_invented(name)
}

/// Joins the meaningful words of a location: `/definitions/Pet/properties/owner` is `PetOwner`.
fn readable_name(pointer: &str) -> String {
    const STRUCTURE: &str = "components schemas definitions defs properties paths content schema \
        application json";
    let pointer = pointer.replace("~1", "/");
    let words = pointer.split(|character: char| !character.is_ascii_alphanumeric());
    let words = words.filter(|word| {
        !word.is_empty() && !is_invented(word) && STRUCTURE.split(' ').all(|it| it != *word)
    });
    let mut name: String = words.map(capitalized).collect();
    name.truncate(MAX_NAME);
    if name.is_empty() { "Schema".to_owned() } else { name }
}
