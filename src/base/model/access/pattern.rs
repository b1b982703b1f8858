//! The requests that a route matches.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::http::RouteKey;
use crate::rest::{PathPart, Verb};

/// A segment of a request's path that no route has as a literal.
const UNKNOWN_SEGMENT: &str = "{";

/// A route's method and path, in the form of [`RouteKey::as_method`].
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct RoutePattern {
    /// The method, or `ANY`.
    pub verb: Verb,
    /// The path, such as `/pets/{id}`.
    pub path: String,
}

/// A segment without its variable's name.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Segment<'a> {
    /// The route `$default`, which also matches the path `/`.
    All,
    Rest,
    One,
    /// A variable that this text follows.
    Suffixed(&'a str),
    Literal(&'a str),
}

impl<'a> Segment<'a> {
    fn of(part: &'a str) -> Self {
        match PathPart::parse(part) {
            PathPart::Greedy(_) => Self::Rest,
            PathPart::Variable(_) => Self::One,
            PathPart::Literal(_) => {
                PathPart::suffixed(part).map_or(Self::Literal(part), |it| Self::Suffixed(it.1))
            }
        }
    }

    /// How specific the segment is.
    fn rank(self) -> Option<usize> {
        match self {
            Self::All => None,
            Self::Rest => Some(0),
            Self::One => Some(1),
            Self::Suffixed(suffix) => Some(1 + suffix.len()),
            Self::Literal(_) => Some(usize::MAX),
        }
    }

    /// Whether this one has a suffix, and matches all that another one does.
    fn has_suffix_of(self, other: Self) -> bool {
        match (self, other) {
            (Self::Suffixed(own), Self::Suffixed(other)) => other.ends_with(own),
            (Self::Suffixed(own), Self::Literal(text)) => text.ends_with(own) && text != own,
            _ => false,
        }
    }
}

impl RoutePattern {
    /// Reads the key of an HTTP API's route, such as `GET /pets`. Any other string is `$default`.
    pub fn of_key(key: &str) -> Self {
        let (verb, path) = RouteKey::parse(key).unwrap_or(RouteKey::Default).as_method();
        Self { verb, path: path.to_owned() }
    }

    pub(super) fn segments(&self) -> Vec<Segment<'_>> {
        if (self.verb, self.path.as_str()) == RouteKey::Default.as_method() {
            return vec![Segment::All];
        }
        self.path.split('/').skip(1).map(Segment::of).collect()
    }

    /// The two patterns that together match all requests.
    pub fn all_paths() -> [Self; 2] {
        ["ANY /", "ANY /{proxy+}"].map(Self::of_key)
    }

    /// Whether the path ends with a variable that takes any number of segments.
    pub fn is_greedy(&self) -> bool {
        matches!(self.segments().last(), Some(Segment::All | Segment::Rest))
    }

    /// The key without the names of its variables. It is equal for patterns that [are the same](Self::is_same).
    pub fn shape(&self) -> String {
        crate::cost::shape(self.verb, &self.path)
    }

    /// The pattern of the requests that match both of two overlapping patterns.
    pub fn intersection(&self, other: &Self) -> Self {
        let [own, others] = [self, other].map(|it| Vec::from_iter(it.path.split('/').skip(1)));
        let mut names = BTreeSet::new();
        let part = |at: usize| {
            let both = [&others, &own].map(|parts| parts.get(at).copied());
            let part = both.into_iter().flatten().max_by_key(|it| Segment::of(it).rank())?;
            Some(match PathPart::name_in(part).filter(|name| !names.insert(*name)) {
                Some(name) => format!("/{}", part.replacen(name, &format!("{name}{at}"), 1)),
                None => format!("/{part}"),
            })
        };
        let verb = if self.verb == Verb::Any { other.verb } else { self.verb };
        Self { verb, path: (0..).map_while(part).collect() }
    }

    /// Whether two patterns differ at most in the names of their variables.
    pub fn is_same(&self, other: &Self) -> bool {
        self.verb == other.verb && self.has_path_of(other)
    }

    /// Whether the paths of two patterns differ at most in the names of their variables.
    pub fn has_path_of(&self, other: &Self) -> bool {
        PathPart::is_same_path(&self.path, &other.path)
    }

    /// Whether this pattern is meant for another one too: it has the same path, or ends with
    /// `{name+}`. `/users/{id}` covers `/users/export`, but is not meant for it.
    pub fn includes(&self, other: &Self) -> bool {
        self.covers(other) && (self.is_greedy() || self.has_path_of(other))
    }

    /// Whether this pattern matches all requests that another one matches.
    pub fn covers(&self, other: &Self) -> bool {
        (self.verb == Verb::Any || self.verb == other.verb) && self.fits(other, false)
    }

    /// Whether a request can match both patterns.
    pub fn overlaps(&self, other: &Self) -> bool {
        self.shares_method(other) && self.fits(other, true)
    }

    /// Whether a method matches both patterns.
    pub fn shares_method(&self, other: &Self) -> bool {
        self.verb == other.verb || [self.verb, other.verb].contains(&Verb::Any)
    }

    fn fits(&self, other: &Self, is_mutual: bool) -> bool {
        let (own, others) = (self.segments(), other.segments());
        for pair in own.iter().zip(&others) {
            match pair {
                (Segment::All, _) => return true,
                (_, Segment::All) => return is_mutual,
                (one, other) if one == other && *one != Segment::Rest => {}
                // A variable needs at least one character.
                (Segment::Literal(""), _) | (_, Segment::Literal("")) => return false,
                (Segment::Rest, _) => return true,
                (_, Segment::Rest) => return is_mutual,
                (Segment::One, _) => {}
                (_, Segment::One) if is_mutual => {}
                (one, other)
                    if one.has_suffix_of(*other) || is_mutual && other.has_suffix_of(*one) => {}
                _ => return false,
            }
        }
        own.len() == others.len()
    }

    /// An HTTP API gives a request to the matching route with the highest precedence. The parts are
    /// whether the route has no greedy variable, how specific each segment is, and whether the route
    /// names a method.
    pub fn precedence(&self) -> (bool, Vec<usize>, bool) {
        let ranks = self.segments().into_iter().filter_map(Segment::rank);
        (!self.is_greedy(), ranks.collect(), self.verb != Verb::Any)
    }

    /// The least specific requests that match two overlapping patterns, one for each length of path.
    /// If other routes take all of these, they take all that the patterns share. `depth` is the
    /// highest number of segments of any route.
    pub(super) fn shared_requests(&self, other: &Self, depth: usize) -> Vec<Self> {
        let both = [self.segments(), other.segments()];
        let segment = |at: usize| match both
            .iter()
            .filter_map(|segments| segments.get(at))
            .max_by_key(|it| it.rank())
        {
            Some(Segment::Literal(text)) => (*text).to_owned(),
            Some(Segment::Suffixed(suffix)) => [UNKNOWN_SEGMENT, suffix].concat(),
            _ => UNKNOWN_SEGMENT.to_owned(),
        };
        let needed = both.iter().filter(|segments| segments[..] != [Segment::All]).map(Vec::len);
        let shortest = needed.max().unwrap_or(0);
        let longest = if self.is_greedy() && other.is_greedy() { depth + 1 } else { shortest };
        let verb = if self.verb == Verb::Any { other.verb } else { self.verb };
        let request = |length: usize| {
            let segments: Vec<_> = (0..length).map(segment).collect();
            Self { verb, path: format!("/{}", segments.join("/")) }
        };
        (shortest..=longest).map(request).collect()
    }

    /// Converts a text with this pattern's variables for a pattern that this one covers.
    pub fn narrow(&self, template: &str, narrower: &Self) -> String {
        let theirs = Vec::from_iter(narrower.backend_path().split('/').map(str::to_owned));
        let value = |name: &str| {
            let mut parts = self.path.split('/').enumerate();
            let (at, part) = parts.find(|(_, it)| PathPart::name_in(it) == Some(name))?;
            Some(match Segment::of(part) {
                Segment::Rest => theirs.get(at..)?.join("/"),
                Segment::Suffixed(suffix) => theirs.get(at)?.strip_suffix(suffix)?.to_owned(),
                _ => theirs.get(at)?.clone(),
            })
        };
        let mut pieces = template.split('{');
        let start = pieces.next().unwrap_or_default().to_owned();
        pieces.filter_map(|it| it.split_once('}')).fold(start, |mut all, (name, rest)| {
            let value = value(name).unwrap_or_default();
            // For `/a` itself, `/b/{rest}` is `/b`. The request's own trailing slash is added later.
            let is_below_root =
                all.rsplit("://").next().is_some_and(|it| it.matches('/').count() > 1);
            if value.is_empty()
                && narrower.path != "/"
                && is_below_root
                && !all.contains('?')
                && (rest.is_empty() || rest.starts_with(['/', '?', '#']))
            {
                all.truncate(all.trim_end_matches('/').len());
            }
            all + &value + rest
        })
    }

    /// The path as it follows the backend's URL in an integration.
    pub fn backend_path(&self) -> String {
        self.path.replace("+}", "}")
    }
}

/// Adds a copy of each route for `GET` as the route for `HEAD`, unless its path has one.
pub fn with_head<T: Clone>(routes: &BTreeMap<RoutePattern, T>) -> BTreeMap<RoutePattern, T> {
    let known: BTreeSet<_> =
        routes.keys().filter(|it| it.verb == Verb::Head).map(RoutePattern::shape).collect();
    let copies = routes.iter().filter(|(it, _)| it.verb == Verb::Get).map(|(pattern, route)| {
        (RoutePattern { verb: Verb::Head, path: pattern.path.clone() }, route.clone())
    });
    copies.filter(|(it, _)| !known.contains(&it.shape())).chain(routes.clone()).collect()
}

impl From<String> for RoutePattern {
    fn from(key: String) -> Self {
        Self::of_key(&key)
    }
}

impl From<RoutePattern> for String {
    fn from(pattern: RoutePattern) -> Self {
        pattern.to_string()
    }
}

/// Patterns are ordered as their keys are, which is the order of previews and generated documents.
impl Ord for RoutePattern {
    fn cmp(&self, other: &Self) -> Ordering {
        (self.verb.as_str(), &self.path).cmp(&(other.verb.as_str(), &other.path))
    }
}

impl PartialOrd for RoutePattern {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl fmt::Display for RoutePattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&RouteKey::of_method(self.verb, &self.path))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_template_follows_a_narrower_pattern() {
        for (pattern, template, narrower, expected) in [
            ("ANY /v1/{rest+}", "/api/{rest}", "GET /v1/a/{id}", "/api/a/{id}"),
            ("ANY /v1/{rest+}", "/api/{rest}?b", "ANY /v1/a/{more+}", "/api/a/{more}?b"),
            ("ANY /{a}/{b}", "/{b}/{a}", "ANY /{b}/{a}:count", "/{a}:count/{b}"),
            ("ANY /{a}:count", "/count/{a}", "ANY /b:count", "/count/b"),
        ] {
            let [pattern, narrower] = [pattern, narrower].map(RoutePattern::of_key);
            assert_eq!(pattern.narrow(template, &narrower), expected);
        }
    }

    #[test]
    fn patterns_cover_and_overlap() {
        for (one, other, covers, overlaps) in [
            ("ANY /{all+}", "GET /a/b", true, true),
            ("ANY /{all+}", "GET /", false, false),
            ("GET /a/b", "ANY /{all+}", false, true),
            ("ANY /a/{rest+}", "ANY /a", false, false),
            ("ANY /a/{rest+}", "ANY /a/{x}/{y+}", true, true),
            ("ANY /a/{id}", "ANY /a/{rest+}", false, true),
            ("GET /{x}/b", "GET /a/{y}", false, true),
            ("GET /a/{x}", "GET /a/{y}", true, true),
            ("GET /a", "POST /a", false, false),
            ("GET /a", "ANY /a", false, true),
            ("ANY /", "GET /", true, true),
            ("$default", "GET /", true, true),
            ("ANY /{all+}", "$default", false, true),
            ("ANY /{a}", "ANY /{b}:count", true, true),
            ("ANY /{a}:count", "ANY /{b}", false, true),
            ("ANY /{a}:count", "ANY /b:count", true, true),
            ("ANY /{a}:count", "ANY /:count", false, false),
            ("ANY /{a}:count", "ANY /{a}:list", false, false),
            ("ANY /{a}.tar.gz", "ANY /{a}.gz", false, true),
        ] {
            let [one, other] = [one, other].map(RoutePattern::of_key);
            let found = (one.covers(&other), one.overlaps(&other), other.overlaps(&one));
            assert_eq!(found, (covers, overlaps, overlaps), "{one} and {other}");
        }
    }
}
