//! Rewrites schemas in JSON Schema draft 4, which models use.
//!
//! A constraint that draft 4 cannot express is removed, so the gateway does not reject a body that
//! the document allows. The backend still has to validate its input.

use std::collections::HashSet;

use serde_json::{Map, Number, Value, json};

use super::{Log, dialect};
use crate::openapi::extensions::ANY_METHOD;
use crate::openapi::import::DROPPED;
use turnpike_mapping::schema::{Schema, check_patterns};
use turnpike_model::json::{items, members};

/// Keywords of later drafts that draft 4 has no equivalent for.
const UNSUPPORTED: &str = "if then else contains minContains maxContains propertyNames \
    dependentSchemas unevaluatedItems unevaluatedProperties $dynamicRef";
/// Keywords whose values contain no schemas, and that the import checks.
const SIMPLE: &str = "type enum required format pattern minimum maximum exclusiveMaximum \
    multipleOf minLength maxLength minItems maxItems uniqueItems minProperties maxProperties \
    title description";

/// Which rewrites apply in addition to the removal of invalid keywords.
#[derive(Clone, Copy)]
pub(super) struct Goal {
    /// The document uses JSON Schema 2020-12.
    pub(super) is_newer: bool,
    /// The models will validate requests.
    pub(super) validate: bool,
    /// The API is an HTTP API.
    pub(super) is_http: bool,
}

type Keywords = Map<String, Value>;

struct Rewriter<'a> {
    goal: Goal,
    log: &'a mut Log,
}

/// Rewrites all schemas that become models.
pub(super) fn repair(root: &mut Value, goal: Goal, log: &mut Log) {
    let mut rewriter = Rewriter { goal, log };
    let pointer = dialect(root).schemas();
    if let Some(Value::Object(schemas)) = root.pointer_mut(pointer) {
        if goal.validate {
            rewriter.remove_subtype_cycles(schemas, pointer);
        }
        for (name, schema) in schemas {
            rewriter.model(schema, &format!("schema {name}"));
        }
    }
    let parts = "paths components/pathItems components/requestBodies components/responses \
        parameters responses";
    for part in parts.split_whitespace() {
        if let Some(Value::Object(named)) = root.pointer_mut(&format!("/{part}")) {
            for (name, value) in named {
                rewriter.find_bodies(value, &format!("{}.{name}", part.replace('/', ".")));
            }
        }
    }
}

impl Rewriter<'_> {
    /// Visits the schemas of bodies. The parser limits the depth of this recursion.
    fn find_bodies(&mut self, value: &mut Value, place: &str) {
        match value {
            Value::Array(all) => all.iter_mut().for_each(|item| self.find_bodies(item, place)),
            Value::Object(all) if all.get("in").is_none_or(|location| location == "body") => {
                for (name, inner) in all {
                    match name.as_str() {
                        // The import handles Swagger's files itself.
                        "schema" if inner["type"] == "file" => {}
                        "schema" => self.model(inner, place),
                        "example" | "examples" | "headers" | "callbacks" | "links" => {}
                        _ if name.starts_with("x-") && name != ANY_METHOD => {}
                        _ => self.find_bodies(inner, &format!("{place}.{name}")),
                    }
                }
            }
            _ => {}
        }
    }

    /// Java generators list the subtypes in a base type that each subtype includes with `allOf`.
    /// A validator would follow that cycle forever.
    fn remove_subtype_cycles(&mut self, schemas: &mut Keywords, pointer: &str) {
        let prefix = format!("#{pointer}/");
        let name_of = |it: &Value| Some(it["$ref"].as_str()?.strip_prefix(&prefix)?.to_owned());
        let bases = schemas.iter().flat_map(|(name, schema)| {
            items(&schema["allOf"]).iter().filter_map(name_of).map(|base| (name.clone(), base))
        });
        let bases: HashSet<(String, String)> = bases.collect();
        for (name, schema) in schemas {
            for keyword in ["oneOf", "anyOf"] {
                let mut subtypes = items(&schema[keyword]).iter().filter_map(name_of);
                if subtypes.any(|subtype| bases.contains(&(subtype, name.clone()))) {
                    schema.as_object_mut().map(|keywords| keywords.shift_remove(keyword));
                    let change = format!("removed {keyword} to break a circular reference");
                    self.log.add(format!("schema {name}"), change);
                }
            }
        }
    }

    /// Rewrites a schema that becomes a model of its own.
    fn model(&mut self, schema: &mut Value, place: &str) {
        self.schema(schema, place);
        let is_dropped = |name: &String| name.starts_with("x-") || DROPPED.contains(&name.as_str());
        if self.goal.is_http
            && self.goal.validate
            && schema.as_object().is_some_and(|keywords| keywords.keys().all(is_dropped))
        {
            schema["description"] = "Any value".into();
            self.log.add(place, "added a description, because a model must not be empty");
        }
    }

    fn schema(&mut self, schema: &mut Value, place: &str) {
        if let Value::Bool(allows) = *schema {
            *schema = if allows { json!({}) } else { json!({"not": {}}) };
            self.log.add(place, format!("replaced the schema {allows} with {schema}"));
        }
        let Value::Object(keywords) = schema else { return };
        let mut changes = Vec::new();
        if self.goal.is_newer {
            convert_newer(keywords, &mut changes);
        }
        convert_bounds(keywords, self.goal.is_newer || self.goal.validate, &mut changes);
        remove_invalid(keywords, &mut changes);
        if self.goal.validate {
            relax(keywords, &mut changes);
        }
        changes.into_iter().for_each(|change| self.log.add(place, change));
        self.subschemas(keywords, place);
        // The import drops `nullable`, and validation would then reject null.
        if self.goal.validate && keywords.shift_remove("nullable") == Some(true.into()) {
            allow_null(schema);
            self.log.add(place, "replaced nullable with the type null");
        }
    }

    fn subschemas(&mut self, keywords: &mut Keywords, place: &str) {
        for (keyword, value) in keywords {
            match (keyword.as_str(), value) {
                (
                    "properties" | "patternProperties" | "definitions" | "$defs",
                    Value::Object(all),
                ) => {
                    for (name, schema) in all {
                        self.schema(schema, &format!("{place}.{name}"));
                    }
                }
                ("allOf" | "anyOf" | "oneOf" | "items", Value::Array(all)) => {
                    for (index, schema) in all.iter_mut().enumerate() {
                        self.schema(schema, &format!("{place}.{keyword}[{index}]"));
                    }
                }
                ("additionalProperties" | "additionalItems", Value::Bool(_)) => {}
                ("additionalProperties" | "additionalItems" | "items" | "not", schema) => {
                    self.schema(schema, &format!("{place}.{keyword}"));
                }
                _ => {}
            }
        }
    }
}

/// Converts the keywords of JSON Schema 2020-12.
fn convert_newer(keywords: &mut Keywords, changes: &mut Vec<String>) {
    if let Some(value) = keywords.shift_remove("const") {
        keywords.insert("enum".to_owned(), json!([value]));
        changes.push("replaced const with enum".to_owned());
    }
    if let Some(first) = keywords.shift_remove("prefixItems") {
        if let Some(rest) = keywords.insert("items".to_owned(), first) {
            keywords.insert("additionalItems".to_owned(), rest);
        }
        changes.push("replaced prefixItems with a list of items".to_owned());
    }
    if let Some(names) = keywords.shift_remove("dependentRequired") {
        let named = members(&names).filter(|(_, names)| !items(names).is_empty());
        let named = named.map(|(name, names)| (name.clone(), names.clone()));
        keywords.insert("dependencies".to_owned(), Value::Object(named.collect()));
        changes.push("replaced dependentRequired with dependencies".to_owned());
    }
    for keyword in UNSUPPORTED.split_whitespace().chain(["$schema"]) {
        if keywords.shift_remove(keyword).is_some() {
            changes.push(format!("removed {keyword}, which models do not support"));
        }
    }
}

/// Converts exclusive bounds. The import drops `exclusiveMinimum`, so `not` excludes that value.
fn convert_bounds(keywords: &mut Keywords, keep_minimum: bool, changes: &mut Vec<String>) {
    for name in ["minimum", "maximum", "exclusiveMinimum", "exclusiveMaximum"] {
        // Without `keep_minimum`, the import accepts and drops any `exclusiveMinimum`.
        let is_needed = keep_minimum || name != "exclusiveMinimum";
        if let Some(bound) =
            keywords.get(name).filter(|it| is_needed && it.is_string()).and_then(as_number)
        {
            changes.push(format!("converted {name} to the number {bound}"));
            keywords[name] = bound;
        }
    }
    let number = |keywords: &Keywords, name: &str| keywords.get(name).and_then(Value::as_f64);
    if let Some(limit) = number(keywords, "exclusiveMaximum") {
        let is_tighter = number(keywords, "maximum").is_none_or(|maximum| limit <= maximum);
        let bound = keywords.insert("exclusiveMaximum".to_owned(), is_tighter.into());
        keywords.extend(bound.filter(|_| is_tighter).map(|bound| ("maximum".to_owned(), bound)));
        changes.push("converted `exclusiveMaximum` to its boolean form".to_owned());
    }
    let bound = match keywords.get("exclusiveMinimum").filter(|_| keep_minimum) {
        Some(Value::Bool(true)) => keywords.get("minimum").cloned(),
        other => other.cloned(),
    };
    let Some((limit, bound)) = bound.and_then(|it| Some((it.as_f64()?, it))) else { return };
    keywords.shift_remove("exclusiveMinimum");
    if number(keywords, "minimum").is_none_or(|minimum| limit >= minimum) {
        keywords.entry("not").or_insert_with(|| json!({"enum": [bound]}));
        keywords.insert("minimum".to_owned(), bound);
    }
    changes.push("replaced `exclusiveMinimum` with `minimum` and `not`".to_owned());
}

/// Removes keywords whose values the import would reject.
fn remove_invalid(keywords: &mut Keywords, changes: &mut Vec<String>) {
    // The import ignores the siblings of a reference.
    if keywords.contains_key("$ref") {
        return;
    }
    for keyword in ["allOf", "anyOf", "oneOf", "items"] {
        if keywords.get(keyword).is_some_and(|list| *list == json!([]) || list.is_null()) {
            keywords.shift_remove(keyword);
            changes.push(format!("removed the empty {keyword}"));
        }
    }
    let present = SIMPLE.split_whitespace().filter(|keyword| keywords.contains_key(*keyword));
    let present: Vec<&str> = present.collect();
    if are_valid(keywords, &present) {
        return;
    }
    for keyword in present {
        if let Value::Array(all) = &mut keywords[keyword] {
            let (count, mut seen) = (all.len(), HashSet::new());
            all.retain(|item| seen.insert(item.to_string()));
            changes.extend((all.len() < count).then(|| format!("removed duplicates in {keyword}")));
        }
        if !are_valid(keywords, &[keyword])
            && let Some(number) = as_number(&keywords[keyword])
        {
            keywords[keyword] = number;
            if are_valid(keywords, &[keyword]) {
                changes.push(format!("converted {keyword} to the number {}", keywords[keyword]));
            }
        }
        let companion = if keyword == "exclusiveMaximum" { "maximum" } else { keyword };
        if !are_valid(keywords, &[keyword, companion]) {
            keywords.shift_remove(keyword);
            changes.push(format!("removed {keyword}, whose value is not valid in a model"));
        }
    }
}

/// Converts a limit that is written as `"1200"` or `1200.0`.
fn as_number(value: &Value) -> Option<Value> {
    let number: Number =
        value.as_number().cloned().or_else(|| value.as_str()?.trim().parse().ok())?;
    let whole =
        number.as_f64().filter(|it| number.is_f64() && it.fract() == 0.0 && it.abs() < 9e18);
    Some(whole.map_or(number.into(), |whole| (whole as i64).into()))
}

fn are_valid(keywords: &Keywords, names: &[&str]) -> bool {
    let chosen = names.iter().filter_map(|name| Some((*name, keywords.get(*name)?.clone())));
    let schema: Value = chosen.collect();
    check_patterns(&schema).is_ok() && Schema::compile("", &|_| Some(schema.to_string())).is_ok()
}

/// Removes constraints that would reject valid requests without `readOnly` and `discriminator`,
/// which the import drops.
fn relax(keywords: &mut Keywords, changes: &mut Vec<String>) {
    let properties = keywords.get("properties").into_iter().flat_map(members);
    let read_only = properties.filter(|(_, schema)| schema["readOnly"] == true);
    let read_only: HashSet<String> = read_only.map(|(name, _)| name.clone()).collect();
    if let Some(Value::Array(required)) = keywords.get_mut("required") {
        required.retain(|name| {
            let name = name.as_str().filter(|name| read_only.contains(*name));
            changes.extend(name.map(|name| format!("made the read-only property {name} optional")));
            name.is_none()
        });
        if required.is_empty() {
            keywords.shift_remove("required");
        }
    }
    if !keywords.contains_key("anyOf")
        && let Some(choices) = keywords.shift_remove("oneOf")
    {
        keywords.insert("anyOf".to_owned(), choices);
        changes.push(
            "replaced oneOf with anyOf, because a value may match several schemas".to_owned(),
        );
    }
}

fn allow_null(schema: &mut Value) {
    let has = |keyword: &str| schema.get(keyword).is_some();
    let is_composed = ["$ref", "allOf", "anyOf", "oneOf", "enum", "not"].into_iter().any(has);
    match schema["type"].as_str() {
        Some(name) if !is_composed && name != "null" => schema["type"] = json!([name, "null"]),
        _ => *schema = json!({"anyOf": [schema.take(), {"type": "null"}]}),
    }
}
