//! A schema as a tree of fields, nested with `<details>`.

use maud::{Markup, html};
use serde_json::Value;

use super::facts::{constraints, flags, type_name};
use super::parts::{ROW_BYTES, Section, label, omitted, prose};
use crate::budget::{Budget, SCHEMA_BYTES, deepest};
use crate::schema::{Direction, Schema};
use turnpike_model::json::text;

/// A parameter, a header or a property.
pub(super) struct Field<'a> {
    pub(super) name: &'a str,
    pub(super) schema: Schema<'a>,
    pub(super) required: bool,
    /// The parameter or header object, whose description takes precedence over the schema's.
    pub(super) definition: &'a Value,
    /// Additional facts to show with the schema's constraints.
    pub(super) facts: Vec<(&'static str, Markup)>,
}

impl<'a> Field<'a> {
    pub(super) fn new(name: &'a str, schema: Schema<'a>, required: bool) -> Self {
        Self { name, schema, required, definition: &Value::Null, facts: Vec::new() }
    }
}

impl<'a> Section<'a> {
    /// The schema of a body: its type, its description and its fields.
    pub(super) fn schema(&self, schema: &Schema<'a>, direction: Direction) -> Markup {
        self.tree(direction, |tree| html! { (tree.summary(schema)) (tree.members(schema, 0)) })
    }

    /// A list of parameters or headers.
    pub(super) fn fields(&self, fields: &[Field<'a>], direction: Direction) -> Markup {
        self.tree(direction, |tree| tree.list(fields, 0))
    }

    /// Renders a tree with at most half of the remaining budget, so that later trees get a share.
    fn tree(&self, direction: Direction, render: impl Fn(&mut Tree<'a, '_>) -> Markup) -> Markup {
        let markup = deepest(SCHEMA_BYTES.min(self.budget.left() / 2), |budget, depth| {
            let heading = self.level + 2;
            let mut tree = Tree { budget, depth, direction, heading, ancestors: Vec::new() };
            html! { (render(&mut tree)) @if budget.exceeded() { (omitted()) } }
        });
        self.budget.spend(markup.0.len().min(self.budget.left()));
        markup
    }
}

struct Tree<'a, 'b> {
    budget: &'b Budget,
    /// The number of levels to show.
    depth: usize,
    direction: Direction,
    /// The level of headings in descriptions.
    heading: u8,
    ancestors: Vec<&'a Value>,
}

impl<'a> Tree<'a, '_> {
    fn charged(&self, markup: Markup) -> Markup {
        if self.budget.spend(markup.0.len()) {
            markup
        } else {
            html! {}
        }
    }

    fn summary(&self, schema: &Schema<'a>) -> Markup {
        html! {
            (prose(text(schema.get("description")), self.heading, self.budget))
            (self.charged(constraints(schema, Vec::new())))
        }
    }

    fn list(&mut self, fields: &[Field<'a>], level: usize) -> Markup {
        let budget = self.budget;
        html! {
            @if !fields.is_empty() {
                ul.ref-fields {
                    @for field in fields.iter().take_while(|_| budget.spend(ROW_BYTES)) {
                        li { (self.field(field, level)) }
                    }
                }
            }
        }
    }

    fn field(&mut self, field: &Field<'a>, level: usize) -> Markup {
        let schema = &field.schema;
        let description = field.definition.get("description").unwrap_or(schema.get("description"));
        html! {
            (self.charged(html! {
                p.ref-field {
                    code.ref-name { (label(field.name)) } " " (type_name(schema))
                    (flags(schema, field.required, field.definition["deprecated"] == true))
                }
            }))
            (prose(text(description), self.heading, self.budget))
            (self.charged(constraints(schema, field.facts.clone())))
            (self.nested(schema, level + 1))
        }
    }

    /// The members of a field, collapsed.
    fn nested(&mut self, schema: &Schema<'a>, level: usize) -> Markup {
        let inner = self.element(schema);
        let has = |keyword| inner.get(keyword).is_object() || inner.get(keyword).is_array();
        let choice = has("oneOf") || has("anyOf");
        if !choice && !["properties", "additionalProperties", "not"].into_iter().any(has) {
            return html! {};
        }
        if inner.repeats(&self.ancestors) {
            let name = label(inner.name().unwrap_or_default());
            return self.charged(html! { p.ref-note { "Recursive: see " (name) " above." } });
        }
        if level >= self.depth {
            return self.charged(html! { p.ref-note { "Deeper levels are not shown." } });
        }
        let members = self.members(&inner, level);
        html! {
            @if !members.0.is_empty() {
                details.ref-nested {
                    summary { @if choice { "Variants" } @else { "Properties" } }
                    (members)
                }
            }
        }
    }

    /// The innermost item of an array, or the schema itself.
    fn element(&self, schema: &Schema<'a>) -> Schema<'a> {
        let levels = std::iter::successors(Some(schema.clone()), |outer| outer.child("items"));
        levels.take(self.depth + 1).last().unwrap_or_else(|| schema.clone())
    }

    /// The properties and variants of a schema, or of its items.
    fn members(&mut self, schema: &Schema<'a>, level: usize) -> Markup {
        if self.budget.exceeded() {
            return html! {};
        }
        let schema = self.element(schema);
        let known = self.ancestors.len();
        self.ancestors.extend(schema.identity());
        let properties = schema.properties(self.direction).into_iter();
        let mut fields: Vec<_> =
            properties.map(|(name, schema, required)| Field::new(name, schema, required)).collect();
        for (name, keyword) in [("(other keys)", "additionalProperties"), ("(must not be)", "not")]
        {
            fields.extend(schema.child(keyword).map(|child| Field::new(name, child, false)));
        }
        let markup = html! {
            (self.list(&fields, level))
            @if schema.is_too_wide() { (omitted()) }
            (self.variants(&schema, level))
        };
        self.ancestors.truncate(known);
        markup
    }

    fn variants(&mut self, schema: &Schema<'a>, level: usize) -> Markup {
        let Some((keyword, variants)) = schema.variants() else { return html! {} };
        let budget = self.budget;
        html! {
            p.ref-note {
                @if keyword == "oneOf" { "Exactly one of" } @else { "At least one of" }
                @if let Some(property) = schema.get("discriminator")["propertyName"].as_str() {
                    ", selected by " code { (label(property)) }
                }
                ":"
            }
            @for variant in variants.iter().take_while(|_| budget.spend(ROW_BYTES)) {
                details.ref-nested {
                    summary {
                        (self.charged(html! {
                            (type_name(variant))
                            @if let Some((_, value)) = schema.with(variant).discriminator() {
                                " " code { (label(value)) }
                            }
                        }))
                    }
                    (self.summary(variant))
                    @if variant.repeats(&self.ancestors) { p.ref-note { "Recursive: see above." } }
                    @else if level < self.depth { (self.members(variant, level + 1)) }
                    @else { p.ref-note { "Deeper levels are not shown." } }
                }
            }
        }
    }
}
