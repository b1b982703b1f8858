//! The costs of routes (docs/units.md).

mod path;

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};

use crate::http::RouteKey;
use crate::rest::{PathPart, Strings, Verb};
use crate::text::is_alphanumeric_or;
pub use path::{CostPath, CostStep};

/// The start of the name of an API's tag that sets a cost. The key of a route follows.
pub const COST_TAG: &str = "turnpike:cost:";
/// The highest cost of one request, which is also the highest quota that AWS's tools can set.
pub const MAX_COST: u64 = i32::MAX as u64;
/// Maximum number of an API's cost tags. They do not count toward the limit on its other tags.
pub const MAX_COSTS: usize = 300;
/// Maximum number of paths in one cost.
pub const MAX_PATHS: usize = 8;

/// The number of units that a request to a route costs.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub enum Cost {
    /// Each request costs this amount.
    Fixed(u64),
    /// The backend reports the cost in its response.
    Reported {
        /// The place of the cost in the response.
        source: CostSource,
        /// The amount that the quota must cover before the call.
        reserve: u64,
    },
}

/// The place of a reported cost.
#[derive(Clone, Debug, PartialEq)]
pub enum CostSource {
    /// A response header, in lowercase.
    Header(String),
    /// The sum of these values in the body.
    Json(Vec<CostPath>),
}

impl Cost {
    /// The cost of a route that has none of its own.
    pub const DEFAULT: &Self = &Self::Fixed(1);

    /// Reads a tag's value, such as `25` or `json=$.usage.input+$.usage.output reserve=4000`.
    pub fn parse(text: &str) -> Result<Self, String> {
        if !text.contains('=') {
            return amount(text.trim(), 0).map(Self::Fixed);
        }
        let (mut source, mut reserve) = (None, None);
        for word in text.split_whitespace() {
            match word.split_once('=') {
                Some(("header", name)) if source.is_none() => {
                    source = Some(CostSource::header(name)?)
                }
                Some(("json", paths)) if source.is_none() => {
                    source = Some(CostSource::json(paths.split('+'))?)
                }
                Some(("reserve", number)) if reserve.is_none() => {
                    reserve = Some(amount(number, 1)?)
                }
                _ => return Err(format!("unexpected '{word}'; {ONE_SOURCE}")),
            }
        }
        Ok(Self::Reported { source: source.ok_or(ONE_SOURCE)?, reserve: reserve.unwrap_or(1) })
    }

    /// The amount that the quota must cover before the call.
    pub fn reserve(&self) -> u64 {
        let (Self::Fixed(amount) | Self::Reported { reserve: amount, .. }) = self;
        *amount
    }

    /// The place of a reported cost.
    pub fn source(&self) -> Option<&CostSource> {
        match self {
            Self::Fixed(_) => None,
            Self::Reported { source, .. } => Some(source),
        }
    }

    /// Whether a caller gains nothing by paying this cost in the place of `other`.
    pub fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Fixed(own), Self::Fixed(others)) => own >= others,
            (Self::Reported { .. }, Self::Fixed(others)) => *others <= 1,
            (_, Self::Reported { .. }) => self == other,
        }
    }
}

const ONE_SOURCE: &str = "expected either header=NAME or json=PATH, and optionally reserve=NUMBER";

fn amount(text: &str, least: u64) -> Result<u64, String> {
    let number = text.parse().ok().filter(|number| (least..=MAX_COST).contains(number));
    number.ok_or_else(|| format!("expected a whole number from {least} to {MAX_COST}"))
}

impl CostSource {
    /// A header with this name.
    pub fn header(name: &str) -> Result<Self, String> {
        if name.is_empty() || !is_alphanumeric_or(name, "-_.") {
            return Err("expected the name of a header, such as x-rows".to_owned());
        }
        Ok(Self::Header(name.to_ascii_lowercase()))
    }

    /// The sum of the values at these paths.
    pub fn json<'t>(written: impl Iterator<Item = &'t str>) -> Result<Self, String> {
        let mut paths = Vec::new();
        for text in written {
            let path = CostPath::parse(text)?;
            if paths.contains(&path) {
                return Err(format!("the path {path} would count twice; remove one"));
            }
            paths.push(path);
        }
        if !(1..=MAX_PATHS).contains(&paths.len()) {
            return Err(format!("expected 1 to {MAX_PATHS} paths"));
        }
        Ok(Self::Json(paths))
    }
}

impl fmt::Display for CostSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Header(name) => write!(f, "header={name}"),
            Self::Json(paths) => {
                write!(
                    f,
                    "json={}",
                    Vec::from_iter(paths.iter().map(ToString::to_string)).join("+")
                )
            }
        }
    }
}

/// Writes the value of a tag.
impl fmt::Display for Cost {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Fixed(amount) => write!(f, "{amount}"),
            Self::Reported { source, reserve: 1 } => write!(f, "{source}"),
            Self::Reported { source, reserve } => write!(f, "{source} reserve={reserve}"),
        }
    }
}

impl TryFrom<String> for Cost {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        Self::parse(&text)
    }
}

impl From<Cost> for String {
    fn from(cost: Cost) -> Self {
        cost.to_string()
    }
}

/// The costs in the tags of an API.
#[derive(Default)]
pub struct Costs(BTreeMap<String, (String, Cost)>);

impl Costs {
    /// Reads the cost tags.
    pub fn of(tags: &Strings) -> Self {
        let entries = cost_tags(tags).filter_map(|(name, value)| {
            let (verb, path) = RouteKey::parse(name.strip_prefix(COST_TAG)?)?.as_method();
            Some((shape(verb, path), (name.to_owned(), Cost::parse(value).ok()?)))
        });
        Self(entries.collect())
    }

    /// Whether no route has a cost.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The cost of a method, or of a route in the form of [`RouteKey::as_method`].
    pub fn get(&self, verb: Verb, path: &str) -> Option<&Cost> {
        if self.is_empty() {
            return None;
        }
        self.0.get(&shape(verb, path)).map(|(_, cost)| cost)
    }

    /// The names of the tags that belong to none of these methods.
    pub fn unmatched<'p>(mut self, methods: impl Iterator<Item = (Verb, &'p str)>) -> Vec<String> {
        for (verb, path) in methods {
            self.0.remove(&shape(verb, path));
        }
        self.0.into_values().map(|(name, _)| name).collect()
    }
}

/// The names and values of an API's cost tags.
pub fn cost_tags(tags: &Strings) -> impl Iterator<Item = (&str, &str)> {
    let own = tags.iter().filter(|(name, _)| name.starts_with(COST_TAG));
    own.map(|(name, value)| (name.as_str(), value.as_str()))
}

/// A route's key without the names of its variables, so that renaming one keeps the cost.
pub(crate) fn shape(verb: Verb, path: &str) -> String {
    let parts = path.split('/').filter(|part| !part.is_empty());
    parts.fold(verb.to_string(), |shape, part| match PathPart::parse(part) {
        PathPart::Literal(_) if let Some((_, suffix)) = PathPart::suffixed(part) => {
            shape + "/{}" + suffix
        }
        PathPart::Literal(text) => shape + "/" + text,
        PathPart::Variable(_) => shape + "/{}",
        PathPart::Greedy(_) => shape + "/{+}",
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cost_is_read_and_written_in_one_form() {
        for (text, expected) in [
            ("25", Ok("25")),
            (" 0 ", Ok("0")),
            ("header=X-Rows", Ok("header=x-rows")),
            (
                "reserve=9  json=usage.in+$['usage'].out",
                Ok("json=$.usage.in+$.usage.out reserve=9"),
            ),
            ("json=$..usage[0].n reserve=1", Ok("json=$..usage[0].n")),
            ("-1", Err("whole number from 0")),
            ("2.5", Err("whole number from 0")),
            ("2147483648", Err("whole number from 0")),
            ("reserve=5", Err("expected either")),
            ("header=a reserve=0", Err("whole number from 1")),
            ("header=a json=b", Err("unexpected 'json=b'")),
            ("header=", Err("name of a header")),
            ("json=a+$.a", Err("count twice")),
            ("json=a+b+c+d+e+f+g+h+i", Err("1 to 8 paths")),
            ("json=$", Err("expected a path")),
            ("json=$.a[*].b", Err("expected a path")),
            ("json=$.a..b", Err("expected a path")),
            ("json=$.a[-1]", Err("expected a path")),
            ("json=$.a.length()", Err("expected a path")),
            ("json=$.a[0]", Err("expected a path")),
            ("json=a.b.c.d.e.f.g.h", Err("expected a path")),
        ] {
            match (Cost::parse(text), expected) {
                (Ok(cost), Ok(written)) => {
                    assert_eq!(cost.to_string(), written);
                    assert_eq!(Cost::parse(written), Ok(cost));
                }
                (Err(error), Err(part)) => assert!(error.contains(part), "{text}: {error}"),
                (found, _) => panic!("{text}: {found:?}"),
            }
        }
    }

    #[test]
    fn a_tag_belongs_to_the_route_of_its_shape() {
        let mut tags = Strings::new();
        for (route, cost) in [("GET /a/{id}", "2"), ("ANY /{rest+}", "3"), ("$default", "4")] {
            tags.insert(format!("{COST_TAG}{route}"), cost.to_owned());
        }
        let costs = Costs::of(&tags);
        for (verb, path, expected) in [
            (Verb::Get, "/a/{name}", Some(2)),
            (Verb::Post, "/a/{id}", None),
            (Verb::Any, "/{proxy+}", Some(3)),
            (Verb::Any, "/{proxy}", None),
            (Verb::Any, "/$default", Some(4)),
            (Verb::Get, "/dormant", None),
        ] {
            assert_eq!(costs.get(verb, path).map(Cost::reserve), expected, "{verb} {path}");
        }
    }
}
