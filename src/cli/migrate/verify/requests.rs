//! The requests to send, and those that were skipped. Every request passes the checks here.

use std::collections::{BTreeMap, HashMap};
use std::fmt;

use indexmap::IndexSet;
use reqwest::Method;
use reqwest::header::{HeaderName, HeaderValue};
use serde::Serialize;

use crate::remote::encoded;

/// Maximum number of distinct requests that are kept for selection.
pub(super) const MAX_DISTINCT: usize = 100_000;
/// Maximum length of a path with its query, in bytes.
const MAX_TARGET: usize = 8192;
/// Maximum number of examples for one reason to skip requests, and the length of each.
const MAX_EXAMPLES: usize = 20;
const MAX_EXAMPLE: usize = 200;

const TOO_MANY: &str = "the number of requests exceeds --max-requests";
pub(super) const NO_VALUE: &str = "a parameter has no value; add --parameter NAME=VALUE";
pub(super) const NO_PATH: &str = "the path is unknown or invalid";
const LEAVES: &str = "the path could leave the base path";

/// A request without side effects.
#[derive(PartialEq, Eq, Hash)]
pub(super) struct Request {
    pub(super) method: Method,
    /// The path below the base path, and the query.
    pub(super) target: String,
    pub(super) headers: Vec<(HeaderName, HeaderValue)>,
}

impl fmt::Display for Request {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&label(self.method.as_str(), &self.target))
    }
}

/// Names a request without its query, which may contain a token.
fn label(method: &str, target: &str) -> String {
    match target.split_once('?') {
        Some((path, _)) => format!("{method} {path}?..."),
        None => format!("{method} {target}"),
    }
}

/// The requests that were not sent, by reason.
#[derive(Default, Serialize)]
pub(super) struct Skipped(pub(super) BTreeMap<&'static str, Examples>);

/// The requests that were skipped for one reason.
#[derive(Default, Serialize)]
pub(super) struct Examples {
    pub(super) count: u64,
    pub(super) examples: Vec<String>,
}

impl Skipped {
    /// Counts a request. An empty example is not listed.
    pub(super) fn add(&mut self, reason: &'static str, example: impl fmt::Display) {
        let Examples { count, examples } = self.0.entry(reason).or_default();
        *count += 1;
        let example = format!("{example:.MAX_EXAMPLE$}");
        if examples.len() < MAX_EXAMPLES && !example.is_empty() && !examples.contains(&example) {
            examples.push(example);
        }
    }
}

/// Collects distinct requests.
pub(super) struct Requests {
    /// The values of `--parameter`.
    pub(super) parameters: HashMap<String, String>,
    pub(super) skipped: Skipped,
    distinct: IndexSet<Request>,
}

impl Requests {
    pub(super) fn new(parameters: HashMap<String, String>) -> Self {
        Self { parameters, skipped: Skipped::default(), distinct: IndexSet::new() }
    }

    /// Returns the method if it is safe, and otherwise counts the request as skipped.
    pub(super) fn safe(&mut self, method: &str, target: &str) -> Option<Method> {
        let safe = [Method::GET, Method::HEAD, Method::OPTIONS].into_iter().find(|it| it == method);
        if safe.is_none() {
            self.skipped.add("the method is not GET, HEAD or OPTIONS", label(method, target));
        }
        safe
    }

    /// Adds a request whose path may have parameters, such as `/pets/{id}`. `example` gives the
    /// value of a parameter that the user has not set.
    pub(super) fn add(&mut self, request: Request, example: impl Fn(&str) -> Option<String>) {
        let value = |name: &str| self.parameters.get(name).cloned().or_else(|| example(name));
        match filled(&request.target, value).ok_or(NO_VALUE).and_then(checked) {
            Ok(target) if self.distinct.len() < MAX_DISTINCT => {
                self.distinct.insert(Request { target, ..request });
            }
            Ok(_) => self.skipped.add(TOO_MANY, request.to_string()),
            Err(reason) => self.skipped.add(reason, request.to_string()),
        }
    }

    /// Selects at most `limit` requests. Routes take turns, so that a busy one does not displace
    /// the others. Paths that differ only in segments with digits count as one route.
    pub(super) fn select(mut self, limit: usize) -> (Vec<Request>, Skipped) {
        let (mut all, mut turns) = (Vec::new(), HashMap::<String, usize>::new());
        for request in self.distinct {
            let name = request.to_string();
            let route = name.split('/').filter(|it| !it.contains(|c: char| c.is_ascii_digit()));
            let turn = turns.entry(route.collect()).or_default();
            *turn += 1;
            all.push((*turn, request));
        }
        all.sort_by_key(|(turn, _)| *turn);
        for (_, request) in all.split_off(limit.min(all.len())) {
            self.skipped.add(TOO_MANY, request.to_string());
        }
        (all.into_iter().map(|(_, request)| request).collect(), self.skipped)
    }
}

/// Replaces the parameters in a path; none if one has no value.
fn filled(target: &str, value: impl Fn(&str) -> Option<String>) -> Option<String> {
    let (path, query) = target.split_at(target.find('?').unwrap_or(target.len()));
    let segment = |segment: &str| {
        let Some(name) = segment.strip_prefix('{').and_then(|it| it.strip_suffix('}')) else {
            return Some(segment.to_owned());
        };
        Some(match name.strip_suffix('+') {
            Some(name) => value(name)?.split('/').map(encoded).collect::<Vec<_>>().join("/"),
            None => encoded(&value(name)?),
        })
    };
    Some(path.split('/').map(segment).collect::<Option<Vec<_>>>()?.join("/") + query)
}

/// Accepts a target that stays below any base URL to which it is appended.
fn checked(target: String) -> Result<String, &'static str> {
    let is_invalid = |c: char| c.is_control() || c == '#';
    if !target.starts_with('/') || target.len() > MAX_TARGET || target.contains(is_invalid) {
        return Err(NO_PATH);
    }
    // Servers and proxies differ in how often they decode a path, and in what ends a segment.
    let mut path = target.split('?').next().unwrap_or_default().to_ascii_lowercase();
    while path.contains("%25") {
        path = path.replace("%25", "%");
    }
    let path = [("%2e", "."), ("%2f", "/"), ("%5c", "/"), ("%3b", "/")]
        .iter()
        .fold(path, |path, (from, to)| path.replace(from, to));
    let has_dots = path.split(['/', '\\', ';']).any(|segment| segment.trim() == "..");
    if has_dots { Err(LEAVES) } else { Ok(target) }
}
