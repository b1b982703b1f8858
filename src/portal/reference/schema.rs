//! A schema with its `$ref` and `allOf` resolved, one level at a time.

use std::ptr;

use percent_encoding::percent_decode_str;
use serde_json::Value;

use turnpike_model::json::{items, members, text};
use turnpike_model::text::clip;
use turnpike_model::work;

/// Maximum number of `$ref` and `allOf` steps that make up one schema.
const MAX_PARTS: usize = 32;
/// Maximum number of properties or variants that are read from one schema.
const MAX_MEMBERS: usize = 500;
/// Maximum length of a `$ref`, in bytes.
const MAX_REFERENCE: usize = 512;
/// The cost of reading one schema object, in the steps of [`work`].
const PART_STEPS: usize = 40;

/// The target of a reference within the document. Other references have the target null.
fn target<'a>(document: &'a Value, reference: &str) -> &'a Value {
    let pointer = clip(reference, MAX_REFERENCE).strip_prefix('#');
    let pointer = pointer.map(|pointer| percent_decode_str(pointer).decode_utf8_lossy());
    pointer.and_then(|pointer| document.pointer(&pointer)).unwrap_or(&Value::Null)
}

/// Follows the `$ref` of a parameter, a response or another component. A broken one gives null.
pub fn resolve<'a>(document: &'a Value, mut value: &'a Value) -> &'a Value {
    for _ in 0..MAX_PARTS {
        match value["$ref"].as_str() {
            Some(reference) => value = target(document, reference),
            None => return value,
        }
    }
    &Value::Null
}

fn last_segment(reference: &str) -> &str {
    clip(reference, MAX_REFERENCE).rsplit('/').next().unwrap_or_default()
}

/// The direction of a message, which decides whether `readOnly` or `writeOnly` properties appear.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Direction {
    Request,
    Response,
    /// A model outside an operation, with all its properties.
    Both,
}

/// The schema objects that all apply to one value.
#[derive(Clone)]
pub(crate) struct Schema<'a> {
    document: &'a Value,
    parts: Vec<&'a Value>,
    /// The name and definition of the component that this schema refers to.
    component: Option<(&'a str, &'a Value)>,
}

impl<'a> Schema<'a> {
    pub(crate) fn new(document: &'a Value, value: &'a Value) -> Self {
        // OpenAPI 3.0 ignores the siblings of `$ref`, so authors wrap it in `allOf` to describe it.
        let reference = match items(&value["allOf"]) {
            [only] if value["properties"].is_null() => &only["$ref"],
            _ => &value["$ref"],
        };
        let component = reference.as_str().map(|to| (last_segment(to), target(document, to)));
        let mut schema = Self { document, parts: Vec::new(), component };
        schema.add(value);
        schema
    }

    /// The schema of a named component.
    pub(crate) fn component(document: &'a Value, name: &'a str, value: &'a Value) -> Self {
        Self { component: Some((name, value)), ..Self::new(document, value) }
    }

    fn add(&mut self, value: &'a Value) {
        let full = work::spend(PART_STEPS).is_err() || self.parts.len() >= MAX_PARTS;
        if full || !value.is_object() || self.includes(value) {
            return;
        }
        self.parts.push(value);
        if let Some(reference) = value["$ref"].as_str() {
            self.add(target(self.document, reference));
        }
        for part in items(&value["allOf"]).iter().take(MAX_PARTS) {
            self.add(part);
        }
    }

    fn includes(&self, value: &Value) -> bool {
        self.parts.iter().any(|part| ptr::eq(*part, value))
    }

    /// This schema, narrowed to one of its variants.
    pub(crate) fn with(&self, variant: &Self) -> Self {
        let mut both = variant.clone();
        self.parts.iter().for_each(|part| both.add(part));
        both
    }

    /// Every value that the parts have for a keyword.
    pub(crate) fn all(&self, keyword: &str) -> impl Iterator<Item = &'a Value> {
        self.parts.iter().filter_map(move |part| part.get(keyword))
    }

    /// The outermost value of a keyword, or null.
    pub(crate) fn get(&self, keyword: &str) -> &'a Value {
        self.all(keyword).next().unwrap_or(&Value::Null)
    }

    /// The given example. The example of an `allOf` part lacks the properties of the other parts.
    pub(crate) fn example(&self) -> Option<&'a Value> {
        let extended = self.all("properties").count() > 1;
        let own = |part: &Value| {
            ptr::eq(part, self.parts[0]) || self.identity().is_some_and(|it| ptr::eq(it, part))
        };
        let mut parts = self.parts.iter().filter(|part| !extended || own(part));
        parts.find_map(|part| part.get("example").or_else(|| part["examples"].get(0)))
    }

    /// The strictest value of a bound such as `minimum` or `maxLength`.
    pub(crate) fn bound(&self, keyword: &str) -> Option<f64> {
        let lower = keyword.starts_with("min") || keyword == "exclusiveMinimum";
        self.all(keyword).filter_map(Value::as_f64).reduce(if lower { f64::max } else { f64::min })
    }

    /// The lower and upper limit of a number, each with `true` if it is exclusive.
    pub(crate) fn range(&self) -> [Option<(f64, bool)>; 2] {
        [("minimum", "exclusiveMinimum"), ("maximum", "exclusiveMaximum")].map(|(limit, flag)| {
            let flagged = || self.bound(limit).map(|limit| (limit, self.get(flag) == true));
            self.bound(flag).map(|limit| (limit, true)).or_else(flagged)
        })
    }

    /// The schema under a keyword such as `items`.
    pub(crate) fn child(&self, keyword: &str) -> Option<Self> {
        let mut values = self.all(keyword).filter(|value| value.is_object());
        let mut child = Self::new(self.document, values.next()?);
        values.for_each(|value| child.add(value));
        Some(child)
    }

    /// The component's name, or else the title.
    pub(crate) fn name(&self) -> Option<&'a str> {
        let title = || self.parts.first().and_then(|part| part["title"].as_str());
        self.component.map(|(name, _)| name).or_else(title).filter(|name| !name.is_empty())
    }

    /// The referenced definition, whose address identifies a recursion.
    pub(crate) fn identity(&self) -> Option<&'a Value> {
        self.component.map(|(_, definition)| definition)
    }

    /// Returns `true` if this schema refers to one of `ancestors`.
    pub(crate) fn repeats(&self, ancestors: &[&Value]) -> bool {
        self.identity().is_some_and(|own| ancestors.iter().any(|other| ptr::eq(*other, own)))
    }

    /// The declared or implied type. It is empty if the schema allows any type.
    pub(crate) fn kind(&self) -> &'a str {
        let mut declared = items(self.get("type")).iter().take(2).map(text);
        let has = |keyword| !self.get(keyword).is_null();
        match declared.find(|kind| *kind != "null") {
            Some(kind) => kind,
            None if has("properties") || has("additionalProperties") => "object",
            None if has("items") => "array",
            None if self.get("enum")[0].is_string() => "string",
            None => "",
        }
    }

    /// The properties that appear in one direction, each with `true` if it is required.
    pub(crate) fn properties(&self, direction: Direction) -> Vec<(&'a str, Self, bool)> {
        let required: Vec<_> =
            self.all("required").flat_map(items).take(MAX_MEMBERS).map(text).collect();
        let mut found: Vec<(&str, Self, bool)> = Vec::new();
        for (name, value) in self.all("properties").flat_map(members).take(MAX_MEMBERS) {
            work::charge(found.len() + required.len());
            match found.iter_mut().find(|(known, ..)| known == name) {
                Some((_, schema, _)) => *schema = schema.with(&Self::new(self.document, value)),
                None => {
                    let schema = Self::new(self.document, value);
                    found.push((name, schema, required.contains(&name.as_str())));
                }
            }
        }
        found.retain(|(_, schema, _)| match direction {
            Direction::Request => schema.get("readOnly") != true,
            Direction::Response => schema.get("writeOnly") != true,
            Direction::Both => true,
        });
        found
    }

    /// Returns `true` if [`Self::properties`] omits properties because of their number.
    pub(crate) fn is_too_wide(&self) -> bool {
        self.all("properties").flat_map(members).nth(MAX_MEMBERS).is_some()
    }

    /// The first undecided choice: its keyword and its variants.
    ///
    /// A subtype includes its parent through `allOf`, and so inherits a choice that it decides.
    pub(crate) fn variants(&self) -> Option<(&'static str, Vec<Self>)> {
        let listed = ["oneOf", "anyOf"].into_iter().flat_map(|keyword| {
            self.all(keyword).map(move |list| {
                let list = items(list).iter().take(MAX_MEMBERS);
                (keyword, list.map(|variant| Self::new(self.document, variant)).collect())
            })
        });
        let mapped = std::iter::once_with(|| {
            let mapping = members(&self.get("discriminator")["mapping"]).take(MAX_MEMBERS);
            ("oneOf", mapping.map(|(_, to)| self.mapped(text(to))).collect::<Vec<_>>())
        });
        let decides = |variant: &Self| {
            let definition = variant.identity().or(variant.parts.first().copied());
            definition.is_some_and(|definition| self.includes(definition))
        };
        listed.chain(mapped).find(|(_, list)| !list.is_empty() && !list.iter().any(decides))
    }

    /// The target of a discriminator's mapping, which is a reference or a component's name.
    fn mapped(&self, to: &'a str) -> Self {
        let definition = match to.starts_with('#') {
            true => target(self.document, to),
            false => &self.document["components"]["schemas"][to],
        };
        Self::component(self.document, last_segment(to), definition)
    }

    /// The discriminator's property, and the value that selects this subtype.
    pub(crate) fn discriminator(&self) -> Option<(&'a str, &'a str)> {
        let discriminator = self.get("discriminator");
        let (property, (name, definition)) =
            (discriminator["propertyName"].as_str()?, self.component?);
        let mut mapping = members(&discriminator["mapping"]).take(MAX_MEMBERS);
        match mapping.find(|(_, to)| last_segment(text(to)) == name) {
            Some((value, _)) => Some((property, value)),
            None => definition["discriminator"].is_null().then_some((property, name)),
        }
    }
}
