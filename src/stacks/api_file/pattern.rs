//! The requests that a route matches.

use std::fmt;

use turnpike_model::rest::{PathPart, Verb};
use turnpike_model::text::is_alphanumeric_or;

/// A route's method and path.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct RoutePattern {
    pub(crate) verb: &'static str,
    pub(crate) path: String,
}

/// A segment without its variable's name. A later variant is more specific.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Segment<'a> {
    Rest,
    One,
    Literal(&'a str),
}

const ANY: &str = "ANY";

impl RoutePattern {
    /// Reads a key of `routes`.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let (verb, path) = match text.split_whitespace().collect::<Vec<_>>()[..] {
            [path] => (Some(Verb::Any), path),
            [verb, path] => (Verb::parse(&verb.to_ascii_uppercase()), path),
            _ => (None, ""),
        };
        let verb = verb.filter(|_| path.starts_with('/'));
        let verb = verb.ok_or("expected a method or ANY, and a path, such as GET /pets/{id}")?;
        let mut parts = path.split('/').skip(1).filter(|_| path != "/").peekable();
        while let Some(part) = parts.next() {
            let problem = match PathPart::parse(part) {
                PathPart::Greedy(_) if parts.peek().is_some() => "only the last one can be {name+}",
                PathPart::Variable(name) | PathPart::Greedy(name) => {
                    if !name.is_empty() && is_alphanumeric_or(name, "-._") {
                        continue;
                    }
                    "a variable's name can have letters, digits and - . _"
                }
                _ if part.is_empty() => "remove the extra slash",
                _ if part.contains('*') => "for all paths below one, end it with /{rest+}",
                _ if part.starts_with(':') => "write a variable as {name}",
                _ if is_alphanumeric_or(part, "-._~!$&'()+,;=:@") && !part.starts_with("..") => {
                    continue;
                }
                PathPart::Literal(_) => "expected a name or a whole {variable}, without a query",
            };
            return Err(format!("invalid segment of the path: {problem}"));
        }
        Ok(Self { verb: verb.as_str(), path: path.to_owned() })
    }

    /// Reads the key of a route in the cluster.
    pub(crate) fn of_key(key: &str) -> Self {
        let (verb, path) = key.split_once(' ').unwrap_or((ANY, "/{default+}"));
        Self { verb: Verb::parse(verb).map_or(ANY, Verb::as_str), path: path.to_owned() }
    }

    fn segments(&self) -> Vec<Segment<'_>> {
        let segments = self.path.split('/').skip(1).map(|part| match PathPart::parse(part) {
            PathPart::Greedy(_) => Segment::Rest,
            PathPart::Variable(_) => Segment::One,
            PathPart::Literal(_) => Segment::Literal(part),
        });
        segments.collect()
    }

    /// Whether two patterns differ at most in the names of their variables.
    pub(crate) fn is_same(&self, other: &Self) -> bool {
        self.verb == other.verb && self.segments() == other.segments()
    }

    /// Whether this pattern is meant for another one too: it has the same path, or ends with
    /// `{name+}`. `/users/{id}` covers `/users/export`, but is not meant for it.
    pub(crate) fn includes(&self, other: &Self) -> bool {
        self.covers(other) && (self.path.ends_with("+}") || self.segments() == other.segments())
    }

    /// Whether this pattern matches all requests that another one matches.
    pub(crate) fn covers(&self, other: &Self) -> bool {
        (self.verb == ANY || self.verb == other.verb) && self.fits(other, false)
    }

    /// Whether a request can match both patterns.
    pub(crate) fn overlaps(&self, other: &Self) -> bool {
        self.shares_method(other) && self.fits(other, true)
    }

    /// Whether a method matches both patterns.
    pub(crate) fn shares_method(&self, other: &Self) -> bool {
        self.verb == other.verb || [self.verb, other.verb].contains(&ANY)
    }

    fn fits(&self, other: &Self, is_mutual: bool) -> bool {
        let (own, others) = (self.segments(), other.segments());
        for pair in own.iter().zip(&others) {
            match pair {
                (one, other) if one == other && *one != Segment::Rest => {}
                // A variable needs at least one character.
                (Segment::Literal(""), _) | (_, Segment::Literal("")) => return false,
                (Segment::Rest, _) => return true,
                (_, Segment::Rest) => return is_mutual,
                (Segment::One, _) => {}
                (_, Segment::One) if is_mutual => {}
                _ => return false,
            }
        }
        own.len() == others.len()
    }

    /// The gateway gives a request to the matching route with the highest precedence.
    pub(crate) fn precedence(&self) -> (bool, Vec<u8>, bool) {
        let rank = |segment: &Segment<'_>| match segment {
            Segment::Rest => 0,
            Segment::One => 1,
            Segment::Literal(_) => 2,
        };
        let ranks: Vec<_> = self.segments().iter().map(rank).collect();
        (!ranks.contains(&0), ranks, self.verb != ANY)
    }

    /// The path as it follows the backend's URL in an integration.
    pub(crate) fn backend_path(&self) -> String {
        self.path.replace("+}", "}")
    }
}

impl fmt::Display for RoutePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.verb, self.path)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns_cover_and_overlap() {
        for (one, other, covers, overlaps) in [
            ("/{all+}", "GET /a/b", true, true),
            ("/{all+}", "GET /", false, false),
            ("GET /a/b", "/{all+}", false, true),
            ("/a/{rest+}", "/a", false, false),
            ("/a/{rest+}", "/a/{x}/{y+}", true, true),
            ("/a/{id}", "/a/{rest+}", false, true),
            ("GET /{x}/b", "GET /a/{y}", false, true),
            ("GET /a/{x}", "GET /a/{y}", true, true),
            ("GET /a", "POST /a", false, false),
            ("GET /a", "ANY /a", false, true),
            ("/", "GET /", true, true),
        ] {
            let [one, other] = [one, other].map(|it| RoutePattern::parse(it).expect("a route"));
            let found = (one.covers(&other), one.overlaps(&other), other.overlaps(&one));
            assert_eq!(found, (covers, overlaps, overlaps), "{one} and {other}");
        }
    }
}
