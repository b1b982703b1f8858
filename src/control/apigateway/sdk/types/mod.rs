//! Types from schemas: JSON Schema (draft 4) and OpenAPI 3.0 as the declarations that typed languages have in
//! common.
//!
//! Objects and enumerations get a name of their own, however deep they are in a schema; references
//! between models, to `definitions` and in circles stay references. What a type can't say (`not`,
//! patterns, tuples) is any value.

mod aliases;
mod circles;
mod reader;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::names::{self, Scope};
pub(super) use reader::Reader;
use turnpike_model::rest::Model;

/// The type of a value.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Type {
    Any,
    Null,
    Boolean,
    Integer,
    Number,
    Text,
    /// One of these values, none of which is an object or a list.
    Literals(Vec<Value>),
    List(Box<Type>),
    /// An object whose members have any names.
    Map(Box<Type>),
    /// A declaration, by its number.
    Named(usize),
    Union(Vec<Type>),
}

impl Type {
    /// Returns `T` if this type is `T` or null.
    pub(super) fn nullable(&self) -> Option<&Self> {
        let Self::Union(options) = self else { return None };
        match options.as_slice() {
            [Self::Null, inner] | [inner, Self::Null] => Some(inner),
            _ => None,
        }
    }
}

/// A type with a name.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Declaration {
    /// The words of its name; two declarations may have the same.
    pub(super) words: Vec<String>,
    pub(super) description: Option<String>,
    pub(super) shape: Shape,
}

/// What a declaration declares.
#[derive(Clone, Debug, PartialEq)]
pub(super) enum Shape {
    /// An object; an open one says itself that it may have further members.
    Object { fields: Vec<Field>, open: bool },
    /// One of these texts.
    Choice(Vec<String>),
    /// Another name for a type.
    Alias(Type),
}

/// A member of an object.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Field {
    pub(super) name: String,
    pub(super) value: Type,
    pub(super) required: bool,
    pub(super) description: Option<String>,
}

/// The declarations of an API's schemas.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Types {
    pub(super) declarations: Vec<Declaration>,
    models: BTreeMap<String, usize>,
    /// The declarations that choose their names before all others, in this order.
    named_first: Vec<usize>,
}

impl Types {
    /// Reads a deployment's models. A schema that is not JSON allows any value.
    pub(super) fn read(models: &[Model]) -> Self {
        let schema = |model: &Model| {
            model.schema.as_deref().and_then(|text| serde_json::from_str(text).ok())
        };
        let schemas: Vec<Value> =
            models.iter().map(|model| schema(model).unwrap_or_default()).collect();
        let named = models.iter().map(|model| model.name.as_str()).zip(&schemas);
        let mut reader = Reader::new(named);
        reader.keeps_required = true;
        let mut types = reader.finish();
        for (declaration, model) in types.declarations.iter_mut().zip(models) {
            if model.description.is_some() {
                declaration.description.clone_from(&model.description);
            }
        }
        types
    }

    /// The type that is a model.
    pub(super) fn model(&self, name: &str) -> Type {
        self.models.get(name).map_or(Type::Any, |index| Type::Named(*index))
    }

    /// Returns a unique name for each declaration. No name is `reserved`.
    pub(super) fn names(&self, reserved: &[&'static str]) -> Vec<String> {
        let mut scope = Scope::new(reserved);
        let mut given = vec![String::new(); self.declarations.len()];
        for index in self.named_first.iter().copied().chain(0..self.declarations.len()) {
            if given[index].is_empty() {
                given[index] = scope.name(&names::pascal(&self.declarations[index].words));
            }
        }
        given
    }

    /// Other names that are only names of each other are any value: no language has such types.
    fn break_circles(&mut self) {
        for index in 0..self.declarations.len() {
            let Shape::Alias(alias) = &self.declarations[index].shape else { continue };
            let (mut seen, mut next) = (BTreeSet::new(), named(alias));
            while let Some(other) = next.pop() {
                if let (true, Shape::Alias(alias)) =
                    (seen.insert(other), &self.declarations[other].shape)
                {
                    next.extend(named(alias));
                }
            }
            if seen.contains(&index) {
                self.declarations[index].shape = Shape::Alias(Type::Any);
            }
        }
    }
}

fn named(value: &Type) -> Vec<usize> {
    match value {
        Type::Named(index) => vec![*index],
        Type::List(inner) | Type::Map(inner) => named(inner),
        Type::Union(options) => options.iter().flat_map(named).collect(),
        _ => Vec::new(),
    }
}

#[cfg(test)]
mod tests;
