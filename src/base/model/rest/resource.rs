//! A resource: one segment in the tree of an API's paths.

use serde::{Deserialize, Serialize};

use crate::id::ResourceId;

/// A resource. Its full path is not stored: it follows from its ancestors.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Resource {
    /// The ID.
    pub id: ResourceId,
    /// The resource above; the root has none.
    pub parent: Option<ResourceId>,
    /// Its segment, for example `pets`, `{petId}` or `{proxy+}`; the root's is empty.
    pub path_part: String,
}

/// What a path part matches.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PathPart<'a> {
    /// Exactly this segment.
    Literal(&'a str),
    /// Any single segment, bound to a name.
    Variable(&'a str),
    /// The rest of the path, at least one segment, bound to a name.
    Greedy(&'a str),
}

impl<'a> PathPart<'a> {
    /// Parses a path part; anything not entirely in braces is literal.
    pub fn parse(text: &'a str) -> Self {
        match text.strip_prefix('{').and_then(|rest| rest.strip_suffix('}')) {
            Some(inner) => match inner.strip_suffix('+') {
                Some(name) => Self::Greedy(name),
                None => Self::Variable(inner),
            },
            None => Self::Literal(text),
        }
    }

    /// The variable's name and the suffix of a part such as `{name}:count`. Only the routes of services
    /// have such parts, which [`parse`](Self::parse) takes for literals.
    pub fn suffixed(text: &'a str) -> Option<(&'a str, &'a str)> {
        text.strip_prefix('{')?.split_once('}').filter(|(_, suffix)| !suffix.is_empty())
    }

    /// The name of the variable in a part, if it has one.
    pub fn name_in(text: &'a str) -> Option<&'a str> {
        Some(text.strip_prefix('{')?.split_once('}')?.0.trim_end_matches('+'))
    }

    /// Whether it matches more than one segment text.
    pub fn is_variable(self) -> bool {
        !matches!(self, Self::Literal(_))
    }

    /// Whether two paths differ at most in the names of their variables.
    pub fn is_same_path(one: &'a str, other: &'a str) -> bool {
        let unnamed = |part| match Self::parse(part) {
            Self::Variable(_) => Self::Variable(""),
            Self::Greedy(_) => Self::Greedy(""),
            Self::Literal(text) => {
                Self::suffixed(text).map_or(Self::Literal(text), |it| Self::Variable(it.1))
            }
        };
        one.split('/').map(unnamed).eq(other.split('/').map(unnamed))
    }
}
