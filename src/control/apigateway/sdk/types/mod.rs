//! Types from schemas: JSON Schema (draft 4) and OpenAPI 3.0 as the declarations that typed languages have in
//! common.
//!
//! Objects and enumerations get a name of their own, however deep they are in a schema; references
//! between models, to `definitions` and in circles stay references. What a type can't say (`not`,
//! patterns, tuples) is any value.

mod circles;
mod reader;

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::names::{self, Scope};
pub(super) use reader::Reader;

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
}

impl Types {
    /// Returns a unique name for each declaration. No name is `reserved`.
    pub(super) fn names(&self, reserved: &[&'static str]) -> Vec<String> {
        let mut scope = Scope::new(reserved);
        self.declarations.iter().map(|it| scope.name(&names::pascal(&it.words))).collect()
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
