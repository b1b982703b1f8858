//! JSONPath in the dialect of Jayway's library, which API Gateway uses. Paths are parsed once and
//! evaluated without copying.
//!
//! Supported: `$`, `.name`, `['name']`, `['a','b']`, `[0]`, `[-1]`, `[0,2]`, `[1:3]`, `*`, `..`,
//! filters `[?(@.price < 10 && @.type == 'x')]`, and the functions
//! `length() min() max() avg() sum() keys()` at the end.

mod filter;
#[cfg(test)]
mod fuzz;
mod parser;

use std::borrow::Cow;
use std::cell::Cell;

use serde_json::{Number, Value};

use super::brief;
use super::depth::TooDeep;
use filter::Filter;

/// Maximum length of a path, in bytes.
pub const MAX_PATH: usize = 4096;
/// Maximum number of values that a step of a path finds.
const MAX_RESULTS: usize = 1_000_000;
/// Maximum work of a path, in values visited, compared or copied, or 16 bytes of strings. Without
/// it a nested filter would visit all values for each value, and nested results would each be
/// copied in full.
const MAX_WORK: usize = 4_000_000;
/// The steps of a brief attempt for one such value.
const STEPS_PER_VALUE: u64 = 10;
/// Maximum depth that `..` descends to.
const MAX_DEPTH: usize = 128;

/// A parsed path.
#[derive(Clone, Debug, PartialEq)]
pub struct Path {
    steps: Vec<Step>,
    function: Option<Function>,
}

#[derive(Clone, Debug, PartialEq)]
enum Step {
    /// Members of an object.
    Members(Vec<String>),
    /// Items of an array by index; negative numbers count from its end.
    Items(Vec<i64>),
    /// A range of items; the end is exclusive.
    Slice(Option<i64>, Option<i64>),
    /// All members or items.
    All,
    /// The value and all its descendants.
    Deep,
    /// Items that satisfy a filter, or the value itself if it does.
    Filter(Filter),
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Function {
    Length,
    Min,
    Max,
    Avg,
    Sum,
    Keys,
}

/// A JSON value in any representation, with the operations that definite paths need.
pub(super) trait Tree: Copy {
    /// The member of this name.
    fn member(self, name: &str) -> Option<Self>;

    /// The item with this index; negative numbers count from the end.
    fn item(self, at: i64) -> Option<Self>;
}

impl Tree for &Value {
    fn member(self, name: &str) -> Option<Self> {
        self.as_object()?.get(name)
    }

    fn item(self, at: i64) -> Option<Self> {
        let items = self.as_array()?;
        items.get(from_end(at, items.len())?)
    }
}

/// Why a path can't be parsed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid JSONPath {path}: {message} at character {at}")]
pub struct Error {
    path: String,
    message: &'static str,
    at: usize,
}

/// A limit that the evaluation of a path meets.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Limit {
    /// A step finds too many values.
    #[error("the JSONPath matches more than {MAX_RESULTS} values")]
    Results,
    /// The path visits, compares or copies too much.
    #[error("the JSONPath takes more than {MAX_WORK} steps")]
    Work,
    /// `..` descends too deep.
    #[error("the JSONPath descends more than {MAX_DEPTH} levels")]
    Depth,
    /// The path needs a part of the body that is nested too deep.
    #[error(transparent)]
    Body(#[from] TooDeep),
}

impl Path {
    /// Parses a path; a path without the leading `$` starts at the root as well.
    pub fn parse(text: &str) -> Result<Self, Error> {
        parser::parse(text)
    }

    /// Whether the path finds at most one value. Other paths always return a list.
    pub fn is_definite(&self) -> bool {
        self.steps.iter().all(|step| match step {
            Step::Members(names) => names.len() == 1,
            Step::Items(places) => places.len() == 1,
            Step::Slice(..) | Step::All | Step::Deep | Step::Filter(_) => false,
        })
    }

    /// Evaluates the path. An indefinite path always returns a list; a definite one returns the
    /// value, or nothing.
    pub fn find<'v>(&self, root: &'v Value) -> Result<Option<Cow<'v, Value>>, Limit> {
        brief::within(&mut (MAX_WORK as u64), STEPS_PER_VALUE, |left| {
            let work = Work::new(*left as usize);
            let found = self.find_within(root, root, &work);
            *left = work.left.get() as u64;
            work.met.get().map_or(Ok(found), Err)
        })
    }

    /// The same with the work that is left. What it finds counts only if no limit is met.
    fn find_within<'v>(
        &self,
        start: &'v Value,
        root: &'v Value,
        work: &Work,
    ) -> Option<Cow<'v, Value>> {
        if self.is_plain() {
            work.spend(1 + self.steps.len());
            return self.follow(start).map(Cow::Borrowed);
        }
        let mut found = self.walk(start, root, work);
        if self.function.is_none() && !self.is_definite() {
            found.iter().for_each(|value| work.weigh(value));
        }
        if work.is_over() {
            found.clear();
        }
        if let Some(function) = self.function {
            return function.apply(self.is_definite(), &found).map(Cow::Owned);
        }
        if self.is_definite() {
            return found.first().map(|value| Cow::Borrowed(*value));
        }
        Some(Cow::Owned(Value::Array(found.into_iter().cloned().collect())))
    }

    /// Whether the path is definite and has no function, so that it is followed without a search.
    pub fn is_plain(&self) -> bool {
        self.function.is_none() && self.is_definite()
    }

    /// Number of steps.
    pub(super) fn length(&self) -> usize {
        self.steps.len()
    }

    /// Evaluates a plain path.
    pub(super) fn follow<T: Tree>(&self, root: T) -> Option<T> {
        self.steps.iter().try_fold(root, |value, step| match step {
            Step::Members(names) => value.member(names.first()?),
            Step::Items(places) => value.item(*places.first()?),
            Step::Slice(..) | Step::All | Step::Deep | Step::Filter(_) => None,
        })
    }

    fn walk<'v>(&self, start: &'v Value, root: &'v Value, work: &Work) -> Vec<&'v Value> {
        let mut found = vec![start];
        for step in &self.steps {
            let mut next = Vec::new();
            for value in found {
                let before = next.len();
                step.take(value, root, &mut next, work);
                work.spend(1 + next.len() - before);
                if next.len() > MAX_RESULTS {
                    work.meet(Limit::Results);
                }
                if work.is_over() {
                    return Vec::new();
                }
            }
            found = next;
        }
        found
    }
}

/// The remaining work of a path, and the limit that was met.
struct Work {
    left: Cell<usize>,
    met: Cell<Option<Limit>>,
}

impl Work {
    fn new(left: usize) -> Self {
        Self { left: Cell::new(left), met: Cell::new(None) }
    }

    fn spend(&self, work: usize) {
        match self.left.get().checked_sub(work) {
            Some(left) => self.left.set(left),
            None => self.meet(Limit::Work),
        }
    }

    /// Ends the evaluation. The first limit that is met is the one that is told.
    fn meet(&self, limit: Limit) {
        self.met.set(self.met.get().or(Some(limit)));
    }

    fn is_over(&self) -> bool {
        self.met.get().is_some()
    }

    /// Spends the work for visiting a value and its descendants.
    fn weigh(&self, value: &Value) {
        if self.is_over() {
            return;
        }
        self.spend(1);
        match value {
            Value::String(text) => self.spend(text.len() / 16),
            Value::Array(items) => items.iter().for_each(|item| self.weigh(item)),
            Value::Object(members) => members.iter().for_each(|(name, member)| {
                self.spend(name.len() / 16);
                self.weigh(member);
            }),
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
    }
}

impl Step {
    fn take<'v>(&self, value: &'v Value, root: &'v Value, found: &mut Vec<&'v Value>, work: &Work) {
        match (self, value) {
            (Self::Members(names), Value::Object(members)) => {
                found.extend(names.iter().filter_map(|name| members.get(name)));
            }
            (Self::Items(places), Value::Array(items)) => {
                found.extend(places.iter().filter_map(|at| items.get(from_end(*at, items.len())?)));
            }
            (Self::Slice(from, to), Value::Array(items)) => {
                let clamp = |at: i64| {
                    let length = items.len() as i64;
                    usize::try_from(if at < 0 { at + length } else { at })
                        .unwrap_or(0)
                        .min(items.len())
                };
                let (from, to) = (from.map_or(0, clamp), to.map_or(items.len(), clamp));
                found.extend(items.get(from..to).into_iter().flatten());
            }
            (Self::All, Value::Array(items)) => found.extend(items),
            (Self::All, Value::Object(members)) => found.extend(members.values()),
            (Self::Deep, _) => deep(value, found, 0, work),
            (Self::Filter(filter), Value::Array(items)) => {
                found.extend(items.iter().filter(|item| filter.accepts(item, root, work)));
            }
            (Self::Filter(filter), Value::Object(_)) if filter.accepts(value, root, work) => {
                found.push(value)
            }
            _ => {}
        }
    }
}

fn from_end(at: i64, length: usize) -> Option<usize> {
    usize::try_from(if at < 0 { at + length as i64 } else { at }).ok()
}

/// Collects a value and its descendants, in the order of the text.
fn deep<'v>(value: &'v Value, found: &mut Vec<&'v Value>, depth: usize, work: &Work) {
    found.push(value);
    if found.len() > MAX_RESULTS {
        work.meet(Limit::Results);
    }
    if work.is_over() {
        return;
    }
    let mut descend = |inner: &'v Value| match depth {
        MAX_DEPTH => work.meet(Limit::Depth),
        _ => deep(inner, found, depth + 1, work),
    };
    match value {
        Value::Array(items) => items.iter().for_each(&mut descend),
        Value::Object(members) => members.values().for_each(&mut descend),
        _ => {}
    }
}

impl Function {
    /// Applies the function to the value of a definite path, or to all values of an indefinite one.
    fn apply(self, definite: bool, found: &[&Value]) -> Option<Value> {
        let one = found.first().copied().filter(|_| definite);
        let items: Vec<&Value> = match one {
            Some(Value::Array(items)) => items.iter().collect(),
            Some(other) => vec![other],
            None => found.to_vec(),
        };
        let numbers = || items.iter().filter_map(|item| item.as_f64());
        match self {
            Self::Length => match one {
                Some(Value::Array(items)) => Some(items.len().into()),
                Some(Value::Object(members)) => Some(members.len().into()),
                Some(Value::String(text)) => Some(text.chars().count().into()),
                Some(_) => None,
                None => Some(found.len().into()),
            },
            Self::Keys => match one {
                Some(Value::Object(members)) => Some(Value::Array(
                    members.keys().map(|key| Value::from(key.as_str())).collect(),
                )),
                _ => None,
            },
            Self::Min => number(numbers().reduce(f64::min)?),
            Self::Max => number(numbers().reduce(f64::max)?),
            Self::Sum => number(numbers().reduce(|sum, other| sum + other)?),
            Self::Avg => match numbers().count() {
                0 => None,
                count => number(numbers().sum::<f64>() / count as f64),
            },
        }
    }
}

/// These functions return floating-point numbers even for whole results.
fn number(value: f64) -> Option<Value> {
    Number::from_f64(value).map(Value::Number)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn found(path: &str, json: &str) -> Option<String> {
        let root: Value = serde_json::from_str(json).expect("JSON");
        let found = Path::parse(path).expect("a path").find(&root).expect("no limit is met");
        found.map(|value| value.to_string())
    }

    #[test]
    fn paths_find_what_jayways_do() {
        let store = r#"{"store":{"book":[{"category":"reference","author":"Rees","title":"Sayings","price":8.95},{"category":"fiction","author":"Waugh","title":"Sword","price":12.99},{"category":"fiction","author":"Melville","title":"Moby Dick","isbn":"0-553","price":8.99}],"bicycle":{"color":"red","price":19.95}},"expensive":10,"odd name":[1,2,3],"n":null}"#;
        for (path, expected) in [
            ("$.expensive", Some("10")),
            ("expensive", Some("10")),
            ("$['expensive']", Some("10")),
            ("$[\"odd name\"][1]", Some("2")),
            ("$['odd name'][-1]", Some("3")),
            ("$['odd name'][-1:]", Some("[3]")),
            ("$['odd name'][0,2]", Some("[1,3]")),
            ("$['odd name'][1:3]", Some("[2,3]")),
            ("$['odd name'][:2]", Some("[1,2]")),
            ("$['odd name'][7]", None),
            ("$.nothing", None),
            ("$.n", Some("null")),
            ("$.expensive.deeper", None),
            ("$.store.book[*].author", Some(r#"["Rees","Waugh","Melville"]"#)),
            ("$..author", Some(r#"["Rees","Waugh","Melville"]"#)),
            ("$.store.*.color", Some(r#"["red"]"#)),
            ("$.store..price", Some("[8.95,12.99,8.99,19.95]")),
            ("$..book[2].title", Some(r#"["Moby Dick"]"#)),
            ("$..book[?(@.isbn)].title", Some(r#"["Moby Dick"]"#)),
            ("$.store.book[?(@.price < 10)].title", Some(r#"["Sayings","Moby Dick"]"#)),
            ("$..book[?(@.price <= $['expensive'])].title", Some(r#"["Sayings","Moby Dick"]"#)),
            (
                "$.store.book[?(@.category == 'fiction' && @.price > 10)].title",
                Some(r#"["Sword"]"#),
            ),
            (
                "$.store.book[?(@.author == 'Rees' || @.author == \"Waugh\")].price",
                Some("[8.95,12.99]"),
            ),
            ("$.store.book[?(!(@.isbn))].author", Some(r#"["Rees","Waugh"]"#)),
            ("$.store.book[?(@.author =~ /.*L+E.*/i)].title", Some(r#"["Moby Dick"]"#)),
            ("$.store.book[?(@.category in ['reference', 'x'])].title", Some(r#"["Sayings"]"#)),
            ("$.store.book[?(@.category nin ['reference'])].price", Some("[12.99,8.99]")),
            ("$.store.book[?(@.price == 99)]", Some("[]")),
            ("$.store.book.length()", Some("3")),
            ("$['odd name'].sum()", Some("6.0")),
            ("$.nothing.sum()", None),
            ("$..isbn.sum()", None),
            ("$['odd name'].max()", Some("3.0")),
            ("$['odd name'].min()", Some("1.0")),
            ("$['odd name'].avg()", Some("2.0")),
            ("$.store.bicycle.keys()", Some(r#"["color","price"]"#)),
            ("$.store.bicycle['color','price']", Some(r#"["red",19.95]"#)),
            ("$", Some(store)),
        ] {
            assert_eq!(found(path, store).as_deref(), expected, "{path}");
        }
    }

    #[test]
    fn limits_are_errors() {
        let filters =
            |depth: usize| format!("$..{}x{}", "[?(@..".repeat(depth), ")]".repeat(depth));
        let nested = format!("{}1{}", "[".repeat(100), "]".repeat(100));
        let long: Vec<usize> = (0..100_000).collect();
        let long = serde_json::json!({ "a": long, "b": "x".repeat(1_000_000) }).to_string();
        let large =
            format!("{}\"{}\"{}", "{\"a\":".repeat(100), "x".repeat(1_000_000), "}".repeat(100));
        let many = format!("[{}1]", "1,".repeat(MAX_RESULTS));
        for (path, body, expected) in [
            (filters(20).as_str(), &nested, Limit::Work),
            ("$.a[?(@ in $.a)]", &long, Limit::Work),
            ("$.a[?($.a == $.a)]", &long, Limit::Work),
            ("$.a[?($.a[*] == $.a[*])]", &long, Limit::Work),
            ("$.a[?($.b =~ /.*y/)]", &long, Limit::Work),
            // The result would be a hundred times as large as the body.
            ("$..a", &large, Limit::Work),
            ("$..a", &many, Limit::Results),
            ("$[*].length()", &many, Limit::Results),
        ] {
            let body: Value = serde_json::from_str(body).expect("JSON");
            let path = Path::parse(path).expect("a path");
            assert_eq!(path.find(&body), Err(expected), "{path:?}");
        }
        let items = r#"{"name":"x"},"#.repeat(400_000);
        let names = found("$..name", &format!("[{items}1]")).expect("a list");
        assert_eq!(names.len(), 4 * 400_000 + 1);
        // A large value that is found once is fine.
        assert_eq!(found("$.a.length()", &long).as_deref(), Some("100000"));
        assert!(found("$['b','a']", &long).is_some_and(|found| found.len() > 1_400_000));
    }

    #[test]
    fn bad_paths_are_errors() {
        for path in [
            "",
            "$.",
            "$[",
            "$['a",
            "$[?(@.a",
            "$[?(@.a ==)]",
            "$.a[b]",
            "$.a..",
            "$.a b[",
            "$[1:x]",
        ] {
            assert!(Path::parse(path).is_err(), "{path}");
        }
        assert!(Path::parse(&format!("${}", ".a".repeat(MAX_PATH))).is_err());
    }
}
