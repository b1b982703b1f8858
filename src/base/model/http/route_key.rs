//! The key of an HTTP API's route: `GET /pets/{id}` or `$default`.

use crate::rest::Verb;

/// The key of the route, and the name of the stage, that get what no other gets.
pub const DEFAULT: &str = "$default";

/// The requests that a route of an HTTP API is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RouteKey<'a> {
    /// Those that no other route is for.
    Default,
    /// Those with a verb and a path, which begins with a slash and may have variables.
    Path(Verb, &'a str),
}

impl<'a> RouteKey<'a> {
    /// Reads a key; the segments of its path are not checked.
    pub fn parse(key: &'a str) -> Option<Self> {
        if key == DEFAULT {
            return Some(Self::Default);
        }
        let (verb, path) = key.split_once(' ').filter(|(_, path)| path.starts_with('/'))?;
        Some(Self::Path(Verb::parse(verb)?, path))
    }

    /// Verb and path as OpenAPI documents have them: the default route is `ANY /$default`.
    pub fn as_method(self) -> (Verb, &'a str) {
        match self {
            Self::Default => (Verb::Any, "/$default"),
            Self::Path(verb, path) => (verb, path),
        }
    }

    /// The key of a route or a method. This reverses [`RouteKey::as_method`].
    pub fn of_method(verb: Verb, path: &str) -> String {
        match RouteKey::Default.as_method() == (verb, path) {
            true => DEFAULT.to_owned(),
            false => format!("{verb} {path}"),
        }
    }
}
