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

    /// The part of a URI that precedes the route's path. Returns `None` if the URI has another path.
    pub fn base_in(self, uri: &str) -> Option<&str> {
        let Self::Path(_, path) = self else { return Some(uri) };
        let whole = uri.strip_suffix('/').unwrap_or(uri);
        let base = match path {
            // Without a trailing slash, a URI with a path names one resource.
            "/" => (uri.ends_with('/') || uri.matches('/').count() == 2).then_some(whole),
            _ => [path, &path.replace("+}", "}")]
                .into_iter()
                .find_map(|path| whole.strip_suffix(path.trim_end_matches('/'))),
        };
        base.filter(|base| base.contains("://") && !base.contains('?'))
    }

    /// The key of a route or a method. This reverses [`RouteKey::as_method`].
    pub fn of_method(verb: Verb, path: &str) -> String {
        match RouteKey::Default.as_method() == (verb, path) {
            true => DEFAULT.to_owned(),
            false => format!("{verb} {path}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_uri_that_ends_with_the_routes_path_has_a_base() {
        for (route, uri, expected) in [
            ("$default", "http://b/v1", Some("http://b/v1")),
            ("ANY /", "http://b", Some("http://b")),
            ("ANY /", "http://b/v1/", Some("http://b/v1")),
            ("ANY /", "http://b/index.html", None),
            ("ANY /{proxy+}", "http://b/v1/{proxy}", Some("http://b/v1")),
            ("ANY /{proxy+}", "http://b/{proxy+}", Some("http://b")),
            ("GET /items/{id}", "http://b/items/{id}/", Some("http://b")),
            ("GET /items/{id}", "http://b/things/{id}", None),
            ("GET /items", "http://b/?path=/items", None),
            ("GET /b", "http://b", None),
        ] {
            assert_eq!(RouteKey::parse(route).unwrap().base_in(uri), expected, "{route} {uri}");
        }
    }
}
