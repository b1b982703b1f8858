//! The type and the constraints of a schema, in words.

use maud::{Markup, html};
use serde_json::Value;

use super::parts::label;
use crate::budget::{Budget, PARAMETER_EXAMPLE_BYTES};
use crate::example::fits;
use crate::schema::Schema;
use turnpike_model::json::{items, text, written};

/// Maximum number of an enumeration's values that are shown.
const MAX_VALUES: usize = 40;
/// Maximum number of nested arrays in the name of a type.
const MAX_ARRAYS: usize = 3;

/// The type, such as `array of Pet` or `string · date-time`.
pub(super) fn type_name(schema: &Schema<'_>) -> Markup {
    let (mut inner, mut arrays) = (schema.clone(), 0);
    while arrays < MAX_ARRAYS
        && let Some(item) = inner.child("items")
    {
        (inner, arrays) = (item, arrays + 1);
    }
    let choice = ["oneOf", "anyOf"].iter().any(|keyword| inner.get(keyword).is_array());
    let name = match inner.kind() {
        "" if choice => inner.name().unwrap_or("one of several types"),
        "" => inner.name().unwrap_or("any type"),
        "object" => inner.name().unwrap_or("object"),
        kind => kind,
    };
    let nullable = schema.get("nullable") == true
        || items(schema.get("type")).iter().take(2).any(|kind| kind == "null");
    html! {
        span.ref-type {
            ("array of ".repeat(arrays)) (label(name))
            @if let Some(format) = inner.get("format").as_str() { " · " (label(format)) }
            @if nullable { " or null" }
        }
    }
}

/// The flags that follow a field's type.
pub(super) fn flags(schema: &Schema<'_>, required: bool, deprecated: bool) -> Markup {
    html! {
        @if required { " " span.ref-required { "required" } }
        @if deprecated || schema.get("deprecated") == true { " " span.ref-flag { "deprecated" } }
        @if schema.get("readOnly") == true { " " span.ref-flag { "read-only" } }
        @if schema.get("writeOnly") == true { " " span.ref-flag { "write-only" } }
    }
}

/// The bounds, allowed values, default and example of a schema, followed by `more`.
pub(super) fn constraints(schema: &Schema<'_>, more: Vec<(&str, Markup)>) -> Markup {
    let mut facts = of_value(schema);
    let counts =
        [("Items", "minItems", "maxItems"), ("Properties", "minProperties", "maxProperties")];
    for (name, lower, upper) in counts {
        facts.extend(count(schema, lower, upper).map(|range| (name, range)));
    }
    if schema.get("uniqueItems") == true {
        facts.push(("Unique items", html! {}));
    }
    if schema.get("additionalProperties") == false {
        facts.push(("No other properties", html! {}));
    }
    if let Some(item) = schema.child("items") {
        facts.extend(of_value(&item));
    }
    facts.extend(schema.all("default").next().map(|default| ("Default", value(default))));
    if !more.iter().any(|(name, _)| *name == "Example") {
        let example = schema.example().filter(|it| !it.is_object() && !it.is_array());
        facts.extend(example.map(|example| ("Example", value(example))));
    }
    facts.extend(more);
    html! {
        @if !facts.is_empty() {
            p.ref-facts { @for (name, fact) in facts { span { (name) " " (fact) } " " } }
        }
    }
}

/// The constraints of a string or a number.
fn of_value<'a>(schema: &Schema<'_>) -> Vec<(&'a str, Markup)> {
    let mut facts = Vec::new();
    let names = [["Minimum", "Greater than"], ["Maximum", "Less than"]];
    for (limit, names) in schema.range().into_iter().zip(names) {
        if let Some((limit, exclusive)) = limit {
            facts.push((
                names[usize::from(exclusive)],
                html! { code { (label(&limit.to_string())) } },
            ));
        }
    }
    facts.extend(count(schema, "minLength", "maxLength").map(|range| ("Length", range)));
    for (name, keyword) in [("Multiple of", "multipleOf"), ("Value", "const")] {
        facts.extend(schema.all(keyword).next().map(|found| (name, value(found))));
    }
    if let pattern @ Value::String(_) = schema.get("pattern") {
        facts.push(("Pattern", html! { code { (label(text(pattern))) } }));
    }
    let values = items(schema.get("enum"));
    let list = html! {
        @for allowed in values.iter().take(MAX_VALUES) { (value(allowed)) " " }
        @if values.len() > MAX_VALUES { "and " (values.len() - MAX_VALUES) " more" }
    };
    facts.extend((!values.is_empty()).then_some(("Values", list)));
    facts
}

fn count(schema: &Schema<'_>, lower: &str, upper: &str) -> Option<Markup> {
    let range = match [lower, upper].map(|keyword| schema.bound(keyword).map(|it| it as u64)) {
        [Some(lower), Some(upper)] if lower == upper => lower.to_string(),
        [Some(lower), Some(upper)] => format!("{lower} to {upper}"),
        [Some(lower), None] => format!("≥ {lower}"),
        [None, Some(upper)] => format!("≤ {upper}"),
        [None, None] => return None,
    };
    Some(html! { code { (range) } })
}

/// A value of the document, as a short piece of code.
pub(super) fn value(value: &Value) -> Markup {
    html! {
        code {
            @if value == "" { "\"\"" }
            @else if fits(value, &Budget::new(PARAMETER_EXAMPLE_BYTES)) { (label(&written(value))) }
            @else { "…" }
        }
    }
}
