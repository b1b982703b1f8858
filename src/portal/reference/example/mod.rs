//! Examples: those that a document gives, or values generated from a schema.

mod scalar;
#[cfg(test)]
mod tests;
mod xml;

use serde_json::{Map, Value};

use crate::budget::{Budget, deepest};
use crate::schema::{Direction, Schema, resolve};
use turnpike_model::json::{items, members};
use turnpike_model::work::Meter;
pub(crate) use xml::xml;

/// Maximum number of named examples that are shown for one body.
const MAX_EXAMPLES: usize = 8;
/// The approximate size of a value's punctuation and indentation, in bytes.
const VALUE_BYTES: usize = 16;

/// The examples of a media type or a parameter, each with its title, if they fit in `bytes`.
pub(crate) fn given<'a>(
    document: &'a Value,
    holder: &'a Value,
    bytes: usize,
) -> Vec<(&'a str, &'a Value)> {
    let named = members(&holder["examples"]).take(MAX_EXAMPLES).filter_map(|(name, example)| {
        let example = resolve(document, example);
        Some((example["summary"].as_str().unwrap_or(name), example.get("value")?))
    });
    let all = holder.get("example").map(|value| ("Example", value)).into_iter().chain(named);
    all.filter(|(_, value)| fits(value, &Budget::new(bytes))).collect()
}

/// The first given example of a media type or a parameter, or else a generated one.
pub(crate) fn first(
    document: &Value,
    holder: &Value,
    direction: Direction,
    bytes: usize,
) -> Option<Value> {
    match given(document, holder, bytes).first() {
        Some((_, value)) => Some((*value).clone()),
        None => generate(&Schema::new(document, holder.get("schema")?), direction, bytes),
    }
}

/// Generates a value for a schema, of about `bytes` at most.
pub(crate) fn generate(schema: &Schema<'_>, direction: Direction, bytes: usize) -> Option<Value> {
    Meter::default().run(|| {
        deepest(bytes, |budget, depth| {
            Generator { budget, direction, depth, ancestors: Vec::new() }.value(schema, 0, 0)
        })
    })
}

/// Charges a value's size to the budget. Returns `false` as soon as the budget is exceeded.
pub(crate) fn fits(value: &Value, budget: &Budget) -> bool {
    budget.spend(VALUE_BYTES)
        && match value {
            Value::String(text) => budget.spend(text.len()),
            Value::Array(items) => items.iter().all(|item| fits(item, budget)),
            Value::Object(members) => {
                members.iter().all(|(name, value)| budget.spend(name.len()) && fits(value, budget))
            }
            _ => true,
        }
}

struct Generator<'a, 'b> {
    budget: &'b Budget,
    direction: Direction,
    /// The level from which only required properties and items are generated.
    depth: usize,
    ancestors: Vec<&'a Value>,
}

impl<'a> Generator<'a, '_> {
    /// Required values continue below `depth`, down to this level.
    const MAX_LEVEL: usize = 16;

    /// Generates a value. `index` varies the items of an array, which may have to be unique.
    fn value(&mut self, schema: &Schema<'a>, level: usize, index: usize) -> Option<Value> {
        if !self.budget.spend(VALUE_BYTES) || level > Self::MAX_LEVEL {
            return None;
        }
        let preferred = schema.example().or(schema.all("default").next()).filter(|_| index == 0);
        let allowed = schema.all("const").next().or(items(schema.get("enum")).get(index));
        if let Some(value) = preferred.or(allowed) {
            return fits(value, self.budget).then(|| value.clone());
        }
        if schema.repeats(&self.ancestors) {
            return None;
        }
        let known = self.ancestors.len();
        self.ancestors.extend(schema.identity());
        let value = match (schema.variants(), schema.kind()) {
            (Some((_, variants)), _) => {
                variants.iter().find_map(|it| self.value(&schema.with(it), level + 1, index))
            }
            (None, "object") => Some(self.object(schema, level, index)),
            (None, "array") => Some(self.array(schema, level)),
            (None, "") => Some(Value::Object(Map::new())),
            (None, _) => Some(scalar::generate(schema, index)).filter(|it| fits(it, self.budget)),
        };
        self.ancestors.truncate(known);
        value
    }

    fn object(&mut self, schema: &Schema<'a>, level: usize, index: usize) -> Value {
        let mut object = Map::new();
        for (name, property, required) in schema.properties(self.direction) {
            if self.budget.spend(name.len() + 1)
                && (required || (level < self.depth && property.get("deprecated") != true))
                && let Some(value) = self.value(&property, level + 1, index)
            {
                object.insert(name.to_owned(), value);
            }
        }
        if object.is_empty()
            && let Some(values) = schema.child("additionalProperties")
            && let Some(value) = self.value(&values, level + 1, index)
        {
            object.insert("key".to_owned(), value);
        }
        if let Some((property, value)) = schema.discriminator()
            && self.budget.spend(property.len() + value.len())
        {
            object.insert(property.to_owned(), value.into());
        }
        Value::Object(object)
    }

    fn array(&mut self, schema: &Schema<'a>, level: usize) -> Value {
        let Some(item) = schema.child("items") else { return Value::Array(Vec::new()) };
        let count = schema.bound("minItems").unwrap_or(0.0).max(1.0);
        let count = count.min(schema.bound("maxItems").unwrap_or(count)) as usize;
        let unique = schema.get("uniqueItems") == true;
        let indexes = (0..count).map(|index| if unique { index } else { 0 });
        indexes.map_while(|index| self.value(&item, level + 1, index)).collect()
    }
}
