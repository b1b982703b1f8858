//! Rewrites paths that cannot be resources or routes.
//!
//! A path that has an integration is left as it is, because its mappings may name its variables.

use std::collections::HashMap;

use serde_json::{Map, Value, json};

use super::security::guards;
use super::{Log, Options, keep_original, method, operations_of, resolved};
use crate::apigateway::resources::check_part;
use crate::openapi::extensions::{ANY_METHOD, INTEGRATION};
use turnpike_mapping::http_parameters::is_name;
use turnpike_model::json::{items, members, take, text};
use turnpike_model::rest::PathPart;

/// Whether the backend expects a trailing slash, by an operation's path at the gateway and its verb.
pub(super) type Slashes = HashMap<(String, String), bool>;

/// Names variables. A resource has at most one variable child, so paths must agree on its name.
struct Variables {
    /// The variable below each path.
    known: HashMap<String, String>,
    /// Whether only invalid segments change, as in an HTTP API that is imported without a backend.
    is_lenient: bool,
}

/// Rewrites `paths`. The operations of a path that changes take its shared parameters along.
pub(super) fn repair(
    root: &mut Value,
    options: &Options,
    log: &mut Log,
) -> Result<Slashes, String> {
    let Some(paths) = root["paths"].as_object() else { return Ok(Slashes::new()) };
    let is_proxied = options.backend.is_some();
    let is_http = options.http_features.is_some();
    let mut variables = Variables { known: HashMap::new(), is_lenient: is_http && !is_proxied };
    let is_fixed = |path: &str, item: &Value| {
        let has_integration = |(_, it): (_, &Value)| it.get(INTEGRATION).is_some();
        !path.starts_with('/') || operations_of(resolved(root, item)).any(has_integration)
    };
    for (path, _) in paths.iter().filter(|(path, item)| is_fixed(path, item)) {
        variables.rewrite(path);
    }
    let (mut repaired, mut slashes, mut widened) = (Map::new(), Slashes::new(), Vec::new());
    for (path, item) in paths.iter().filter(|(path, _)| !path.starts_with("x-")) {
        let new = if is_fixed(path, item) { path.clone() } else { variables.rewrite(path) };
        let mut item = log.copy(resolved(root, item))?;
        let reason = if shape(path) != shape(&new) {
            widened.push((path, new.clone()));
            "which matches more requests; a segment must be a plain name or a single variable"
        } else if new != path.trim_end_matches('/') {
            "because a path variable needs a valid name that is the same in all paths"
        } else if is_http {
            "because routes have no trailing slash; the backend still receives one"
        } else {
            ""
        };
        if new != *path && !reason.is_empty() {
            log.add(format!("path {path}"), format!("changed to {new}, {reason}"));
        }
        if new != *path || repaired.contains_key(&new) {
            share_parameters(&mut item, log)?;
        }
        let shown = Some(for_callers(path, &new)).filter(|it| it != new.trim_end_matches('/'));
        for verb in verbs_of(&item) {
            if let Some(shown) = shown.as_deref().filter(|_| new != *path) {
                keep_original(&mut item[&verb], "path", shown.into());
            }
            slashes.entry((new.clone(), verb)).or_insert(path.ends_with('/'));
        }
        match repaired.get_mut(&new) {
            Some(known) => merge(known, &item, (path, &new), log)?,
            None => drop(repaired.insert(new, item)),
        }
    }
    check_widened(root, &repaired, &widened)?;
    root["paths"] = repaired.into();
    Ok(slashes)
}

/// The path that callers should see: the original, except for wildcards and patterns, which are
/// not OpenAPI, and a trailing slash.
fn for_callers(original: &str, gateway: &str) -> String {
    let segments = |path| without_query(path).split('/').filter(|part| !part.is_empty());
    let pairs = segments(original).zip(segments(gateway));
    let chosen = pairs.map(|(original, gateway)| {
        let mut variables = original.split('{').skip(1).filter_map(|rest| rest.split('}').next());
        let is_pattern = original.contains('*') || variables.any(|name| name.contains(':'));
        if is_pattern { gateway } else { original }
    });
    chosen.flat_map(|segment| ["/", segment]).collect()
}

fn verbs_of(item: &Value) -> Vec<String> {
    operations_of(item).map(|(verb, _)| verb.clone()).collect()
}

/// The segments of a path, without the names of variables.
fn shape(path: &str) -> Vec<&str> {
    let parts = without_query(path).split('/').filter(|part| !part.is_empty());
    let unnamed = parts.map(|part| match PathPart::parse(part) {
        PathPart::Variable(name) if !name.contains(['{', '*']) => "{}",
        PathPart::Greedy(_) => "{+}",
        _ => part,
    });
    unnamed.collect()
}

fn without_query(path: &str) -> &str {
    path.split(['?', '#']).next().unwrap_or_default()
}

/// Rejects a widened path that could reach a better protected one. A variable also matches another
/// spelling of a literal, such as `%61dmin`, which the backend decodes.
fn check_widened(
    root: &Value,
    paths: &Map<String, Value>,
    widened: &[(&String, String)],
) -> Result<(), String> {
    if widened.is_empty() {
        return Ok(());
    }
    let described = paths.iter().flat_map(|(path, item)| {
        operations_of(item).map(move |(verb, it)| (path, shape(path), verb, guards(root, it)))
    });
    let all: Vec<_> = described.collect();
    for (original, new) in widened {
        for (_, wide, verb, checks) in all.iter().filter(|(path, ..)| *path == new) {
            let covers = |other: &[&str]| {
                (wide.len() == other.len()
                    || wide.last() == Some(&"{+}") && wide.len() < other.len())
                    && wide
                        .iter()
                        .zip(other)
                        .all(|(a, b)| a == b || [a, b].iter().any(|it| it.starts_with('{')))
            };
            let exposed = all.iter().find(|(_, other, other_verb, required)| {
                (verb == other_verb || [verb, other_verb].iter().any(|it| **it == ANY_METHOD))
                    && !required.is_subset(checks)
                    && covers(other)
            });
            if let Some((other, ..)) = exposed {
                return Err(format!(
                    "the path {original} would become {new}, which would let callers bypass the \
                     security of {other}; change the path, or give both the same security"
                ));
            }
        }
    }
    Ok(())
}

impl Variables {
    fn rewrite(&mut self, path: &str) -> String {
        let parts: Vec<&str> = without_query(path).split('/').filter(|it| !it.is_empty()).collect();
        let mut new = String::new();
        for (index, part) in parts.iter().enumerate() {
            let is_variable = PathPart::parse(part).is_variable();
            if check_part(part).is_ok() && (!is_variable || self.is_lenient) {
                new += &format!("/{part}");
                continue;
            }
            let is_greedy = part.ends_with("+}") || *part == "**" || part.starts_with("{*");
            let plus = if is_greedy && index + 1 == parts.len() { "+" } else { "" };
            let name = self.name(&new, part);
            new += &format!("/{{{name}{plus}}}");
        }
        if parts.is_empty() || (self.is_lenient && path.ends_with('/')) {
            new.push('/');
        }
        new
    }

    /// The name of the variable that stands for `part` below `parent`.
    fn name(&mut self, parent: &str, part: &str) -> String {
        let own = part.split_once('{').map_or("", |(_, rest)| rest.trim_start_matches('*'));
        let own = own.split(['}', ':', '+']).next().unwrap_or_default();
        let mut name = if is_name(own) && own.len() < 100 { own } else { "segment" }.to_owned();
        let is_taken = |name: &str| parent.contains(&format!("{{{name}}}"));
        if is_taken(&format!("{name}___")) {
            // Otherwise, names would grow with their number.
            name += &parent.len().to_string();
        }
        while is_taken(&name) {
            name.push('_');
        }
        self.known.entry(parent.to_owned()).or_insert(name).clone()
    }
}

/// Moves a path item's parameters into its operations, so that items can be merged.
pub(super) fn share_parameters(item: &mut Value, log: &mut Log) -> Result<(), String> {
    let shared = item.as_object_mut().and_then(|item| item.shift_remove("parameters"));
    let Some(shared) = shared.filter(Value::is_array) else { return Ok(()) };
    for verb in verbs_of(item) {
        let copy = log.copy(&shared)?;
        let all = items(&copy).iter().chain(items(&item[&verb]["parameters"]));
        item[&verb]["parameters"] = all.cloned().collect();
    }
    Ok(())
}

/// Removes all that would be validated from an operation. Its reference page still shows it.
pub(super) fn leave_unvalidated(operation: &mut Value) {
    let (body, parameters) = (take(operation, "requestBody"), take(operation, "parameters"));
    let in_path = items(&parameters).iter().filter(|parameter| text(&parameter["in"]) == "path");
    operation["parameters"] = json!(in_path.collect::<Vec<_>>());
    for (field, original) in [("requestBody", body), ("parameters", parameters)] {
        if !original.is_null() {
            keep_original(operation, field, original);
        }
    }
}

/// Merges `item` into `known`, after both paths were rewritten to the same path.
fn merge(
    known: &mut Value,
    item: &Value,
    (path, gateway): (&str, &str),
    log: &mut Log,
) -> Result<(), String> {
    share_parameters(known, log)?;
    let Some(known) = known.as_object_mut() else { return Ok(()) };
    for (verb, operation) in operations_of(item) {
        let Some(first) = known.get_mut(verb).filter(|first| first.is_object()) else {
            known.insert(verb.clone(), operation.clone());
            continue;
        };
        let access = |it: &Value| -> Value {
            let names =
                members(it).filter(|(name, _)| *name == "security" || name.starts_with("x-am"));
            names.map(|(name, value)| (name.clone(), value.clone())).collect()
        };
        if access(first) != access(operation) {
            return Err(format!(
                "{} {path} and another operation both become {gateway}, but their security or \
                 extensions differ; change one of the two paths",
                method(verb)
            ));
        }
        leave_unvalidated(first);
        let change = format!("merged into {gateway}; the gateway does not validate these requests");
        log.add(format!("{} {path}", method(verb)), change);
    }
    Ok(())
}
