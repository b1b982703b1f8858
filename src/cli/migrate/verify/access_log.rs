//! Finds requests in access logs: AWS's four formats, alone or inside the output of CloudWatch Logs
//! or `turnpike logs`.

use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;

use anyhow::{Context, Result, ensure};
use flate2::bufread::MultiGzDecoder;
use serde_json::{Deserializer, Map, Value};

use super::requests::{Request, Requests};
use turnpike_control::text_file::{self, NotText};

/// Maximum size of a log after decompression, in bytes.
const MAX_SIZE: u64 = 128 << 20;
/// Maximum depth of the JSON values and messages that enclose an entry.
const MAX_DEPTH: usize = 8;
const GZIP: &[u8] = b"\x1f\x8b";

const METHODS: [&str; 7] = ["GET", "HEAD", "OPTIONS", "POST", "PUT", "PATCH", "DELETE"];
/// The names of the method, of the path with the stage, and of the route, which has no stage.
const METHOD: [&str; 4] = ["httpMethod", "http_method", "method", "requestMethod"];
const PATH: [&str; 3] = ["path", "requestPath", "request_path"];
const ROUTE: [&str; 4] = ["resourcePath", "resource_path", "routeKey", "route_key"];
/// The members in which CloudWatch Logs and `turnpike logs` enclose entries.
const ENVELOPES: [&str; 5] = ["events", "logEvents", "results", "message", "@message"];

/// Reads a file, which may be compressed.
pub(super) fn read(path: &Path) -> Result<String> {
    let read = || {
        let mut file = BufReader::new(File::open(path)?);
        let is_compressed = file.fill_buf()?.starts_with(GZIP);
        let reader: Box<dyn Read> =
            if is_compressed { Box::new(MultiGzDecoder::new(file)) } else { Box::new(file) };
        let mut bytes = Vec::new();
        let size = reader.take(MAX_SIZE + 1).read_to_end(&mut bytes)?;
        ensure!(size as u64 <= MAX_SIZE, "it exceeds {} MiB; use a part of it", MAX_SIZE >> 20);
        match text_file::decode(&bytes) {
            // One caller's user agent must not make the whole log unreadable.
            Err(NotText::Encoding { .. }) if !bytes.contains(&0) => {
                Ok(String::from_utf8_lossy(&bytes).into_owned())
            }
            text => Ok(text?.into_owned()),
        }
    };
    read().with_context(|| format!("can't read the access log {}", path.display()))
}

/// Adds the requests of a log. The first of `prefixes` that a path starts with is removed.
pub(super) fn collect(text: &str, prefixes: &[&str], requests: &mut Requests) {
    let (mut log, mut rest) = (Log { prefixes, requests }, text.trim_start());
    if log.table(rest) {
        return;
    }
    while !rest.is_empty() {
        // A JSON document can span many lines, and several can share a line.
        let length = if let Some((value, length)) = leading_json(rest) {
            log.value(&value, 0);
            length
        } else {
            let line = rest.split('\n').next().unwrap_or(rest);
            log.line(line.trim_end(), 0);
            line.len()
        };
        rest = rest[length..].trim_start();
    }
}

/// The object or array at the start of a text, and its length.
fn leading_json(text: &str) -> Option<(Value, usize)> {
    let mut values = Deserializer::from_str(text).into_iter::<Value>();
    let value = text.starts_with(['{', '[']).then(|| values.next())??.ok()?;
    Some((value, values.byte_offset()))
}

struct Log<'a> {
    prefixes: &'a [&'a str],
    requests: &'a mut Requests,
}

impl Log<'_> {
    /// Reads a CSV export of CloudWatch Logs, whose columns the user chooses. Returns `false` if the
    /// first line does not name a column with messages, or columns with methods and paths.
    fn table(&mut self, text: &str) -> bool {
        let first = text.lines().next().unwrap_or_default();
        // Spreadsheets save with the separator of their locale.
        let separator = first.bytes().find(|byte| b",;\t".contains(byte)).unwrap_or(b',');
        let mut reader = csv::ReaderBuilder::new()
            .delimiter(separator)
            .flexible(true)
            .from_reader(text.as_bytes());
        let names = reader.headers().cloned().unwrap_or_default();
        let column = |name: &str| names.iter().position(|it| it.trim().eq_ignore_ascii_case(name));
        let message = column("@message").or_else(|| column("message"));
        let has_fields = METHOD.iter().chain(&ROUTE).any(|name| column(name).is_some());
        if first.starts_with(['{', '[']) || (message.is_none() && !has_fields) {
            return false;
        }
        for row in reader.records().flatten() {
            if !self.named(|name| row.get(column(name)?).filter(|cell| !cell.is_empty())) {
                self.line(message.and_then(|at| row.get(at)).unwrap_or_default().trim(), 1);
            }
        }
        true
    }

    fn value(&mut self, value: &Value, depth: usize) {
        match value {
            _ if depth > MAX_DEPTH => self.unknown(),
            Value::String(line) => self.line(line.trim(), depth + 1),
            Value::Array(items) => items.iter().for_each(|item| self.value(item, depth + 1)),
            Value::Object(members) => self.object(members, depth),
            _ => self.unknown(),
        }
    }

    fn object(&mut self, members: &Map<String, Value>, depth: usize) {
        let text = |name: &str| members.get(name)?.as_str();
        if self.named(text) {
            return;
        }
        // GetQueryResults lists each event as pairs of `field` and `value`.
        let inner = match text("field") {
            Some("@message") => members.get("value"),
            Some(_) => return,
            None => ENVELOPES.iter().find_map(|name| members.get(*name)),
        };
        match inner {
            Some(inner) => self.value(inner, depth + 1),
            None => self.unknown(),
        }
    }

    fn line(&mut self, line: &str, depth: usize) {
        // An execution log starts with the request's ID in parentheses, and may quote bodies.
        let mut words = line.split([' ', '\t', ',', '"']).filter(|word| !word.is_empty()).take(2);
        if words.any(|word| word.starts_with('(')) {
            return self.unknown();
        }
        // A CSV file from the CloudWatch console doubles the quotation marks of a message.
        let is_quoted = line.ends_with('"') && line.contains(",\"") && line.contains("\"\"");
        let line = if is_quoted { &line.replace("\"\"", "\"") } else { line };
        if let Some((value, _)) = line.find('{').and_then(|start| leading_json(&line[start..])) {
            self.value(&value, depth + 1);
        } else if !self.named(|name| field(line, name)) {
            match positional(line) {
                Some((method, path, is_route)) => self.add(method, path, is_route),
                None => self.unknown(),
            }
        }
    }

    /// Adds the request of an entry with named fields. Returns whether the entry has one.
    fn named<'t>(&mut self, field: impl Fn(&str) -> Option<&'t str>) -> bool {
        let first = |names: &[&str]| names.iter().find_map(|it| field(it).filter(|it| *it != "-"));
        let (verb, route) = first(&ROUTE).map(split_route).unzip();
        let path = first(&PATH);
        let Some((method, target)) = first(&METHOD).or(verb.flatten()).zip(path.or(route)) else {
            return false;
        };
        self.add(method, target, path.is_none());
        true
    }

    fn add(&mut self, method: &str, path: &str, is_route: bool) {
        let below = |prefix: &&str| {
            let rest = path.strip_prefix('/')?.strip_prefix(prefix.trim_matches('/'))?;
            let is_whole = !prefix.trim_matches('/').is_empty()
                && (rest.is_empty() || rest.starts_with(['/', '?']));
            is_whole.then(|| format!("/{}", rest.strip_prefix('/').unwrap_or(rest)))
        };
        let target = self.prefixes.iter().filter(|_| !is_route).find_map(below);
        let target = target.unwrap_or_else(|| path.to_owned());
        if let Some(method) = self.requests.safe(method, &target) {
            self.requests.add(Request { method, target, headers: Vec::new() }, |_| None);
        }
    }

    /// Counts an entry without quoting it, because it may contain anything.
    fn unknown(&mut self) {
        self.requests.skipped.add("the log entry has no method and path", "");
    }
}

/// Splits a route key, such as `GET /pets`, into its method and its path.
fn split_route(route: &str) -> (Option<&str>, &str) {
    match route.split_once(' ') {
        Some((verb, path)) if verb == "ANY" || METHODS.contains(&verb) => (Some(verb), path),
        _ => (None, route),
    }
}

/// The value of an XML element, or of a member of JSON that is invalid. Logs do not escape values,
/// so a quotation mark from a caller invalidates an entry.
fn field<'t>(line: &'t str, name: &str) -> Option<&'t str> {
    line.match_indices(name).find_map(|(start, _)| {
        let rest = &line[start + name.len()..];
        match line[..start].chars().next_back()? {
            '<' => rest.strip_prefix('>')?.split('<').next(),
            quote @ ('"' | '\'') => {
                let value = rest.strip_prefix(quote)?.trim_start().strip_prefix(':')?;
                value.trim_start().strip_prefix(quote)?.split(quote).next()
            }
            _ => None,
        }
    })
}

/// The method and the path that follows it in CLF or CSV, and whether the path is a route key's.
fn positional(line: &str) -> Option<(&str, &str, bool)> {
    const SEPARATORS: [char; 4] = [' ', '\t', ',', '"'];
    let method = line.split(SEPARATORS).find(|word| METHODS.contains(word))?;
    let start = method.as_ptr().addr() - line.as_ptr().addr();
    let rest = line[start + method.len()..].trim_start_matches('"');
    let separator = rest.chars().next()?;
    let (verb, rest) = split_route(rest.trim_start_matches(SEPARATORS));
    let path = rest.split([separator, ' ', '"']).next()?;
    (path.contains('/') || path == "$default").then_some((method, path, verb.is_some()))
}
