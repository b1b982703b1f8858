//! Compares the structure of two JSON documents: their fields and types, and optionally their
//! values.
//!
//! The elements of an array are compared together, as `[]`. So are the members of an object whose
//! keys look like data, as `*`. Such keys may be secret, and never appear in a difference.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Map, Value};

use turnpike_model::rest::Mirror;
use turnpike_observe::mirror_figures::{Difference, Kind, MAX_DIFFERENCES};

/// Maximum length of a field's path. It also limits the depth of the comparison.
const MAX_PATH: usize = 160;
/// Maximum length of a key that is taken for the name of a field.
const MAX_NAME: usize = 32;
/// An object with more members is a map.
const MAX_FIELDS: usize = 100;
/// An object with this many members is a map if all of them are objects with the same keys.
const MIN_ENTRIES: usize = 3;
/// Maximum number of differences if values are compared. Many of them may be noise, such as times.
const MAX_WITH_VALUES: usize = 256;
/// Stands for keys that are data.
const ANY_KEY: &str = "*";

/// A decoded body.
pub(super) enum Content {
    Json(Value),
    Empty,
    /// Has a hash of the body.
    Other(u64),
}

impl Content {
    /// Parses a body, whatever type it declares.
    pub(super) fn of(body: &[u8]) -> Self {
        let other = || Self::Other(rapidhash::v3::rapidhash_v3(body));
        match body.trim_ascii_start().first() {
            None => Self::Empty,
            Some(b'{' | b'[') => serde_json::from_slice(body).map_or_else(|_| other(), Self::Json),
            Some(_) => other(),
        }
    }

    fn name(&self) -> &'static str {
        match self {
            Self::Json(value) => type_of(value),
            Self::Empty => "an empty body",
            Self::Other(_) => "not JSON",
        }
    }
}

/// Returns the most severe differences.
pub(super) fn differences(base: &Content, canary: &Content, settings: &Mirror) -> Vec<Difference> {
    let mut walk = Walk { settings, found: BTreeSet::new() };
    match (base, canary) {
        (Content::Json(base), Content::Json(canary)) => walk.values("$", &[base], &[canary]),
        (Content::Json(_), _) | (Content::Other(_), Content::Empty) => {
            walk.add(Kind::TypeChanged, "$", base.name(), canary.name());
        }
        (Content::Other(old), Content::Other(new)) if old == new => {}
        (Content::Other(_), _) if settings.compares_values => {
            walk.add(Kind::ValueChanged, "$", "", "")
        }
        _ => {}
    }
    walk.found.into_iter().collect()
}

type Object = Map<String, Value>;

struct Walk<'a> {
    settings: &'a Mirror,
    found: BTreeSet<Difference>,
}

impl Walk<'_> {
    fn add(&mut self, kind: Kind, path: &str, base: &str, canary: &str) {
        if self.is_skipped(path) {
            return;
        }
        let (subject, base, canary) = (path.to_owned(), base.to_owned(), canary.to_owned());
        self.found.insert(Difference { kind, subject, base, canary });
        let limit = if self.settings.compares_values { MAX_WITH_VALUES } else { MAX_DIFFERENCES };
        if self.found.len() > limit {
            self.found.pop_last();
        }
    }

    fn is_skipped(&self, path: &str) -> bool {
        let names = || path.split(['$', '.', '[', ']', '*']).filter(|name| !name.is_empty());
        path.len() > MAX_PATH || self.settings.ignored.iter().any(|it| it.split('.').eq(names()))
    }

    /// Compares all values that each side has at one path.
    fn values(&mut self, path: &str, base: &[&Value], canary: &[&Value]) {
        if base.is_empty() || canary.is_empty() || self.is_skipped(path) {
            return;
        }
        let [old, new] = [base, canary].map(|all| {
            all.iter().filter(|it| !it.is_null()).map(|it| type_of(it)).collect::<BTreeSet<_>>()
        });
        if self.settings.compares_values && contents(base) != contents(canary) {
            self.add(Kind::ValueChanged, path, "", "");
        }
        // A null in the base reveals nothing about the type.
        let Some(usual) = old.first() else { return };
        let is_nulled = new.is_empty() && !base.iter().any(|it| it.is_null());
        if let Some(other) = new.difference(&old).next().copied().or(is_nulled.then_some("null")) {
            self.add(Kind::TypeChanged, path, usual, other);
        }
        let [old, new] = [base, canary]
            .map(|all| all.iter().filter_map(|it| it.as_array()).flatten().collect::<Vec<_>>());
        if !old.is_empty() && new.is_empty() && canary.iter().any(|it| it.is_array()) {
            self.add(Kind::ArrayEmptied, path, "", "");
        }
        self.values(&format!("{path}[]"), &old, &new);
        let [old, new] = [base, canary]
            .map(|all| all.iter().filter_map(|it| it.as_object()).collect::<Vec<_>>());
        if !old.is_empty() && !new.is_empty() {
            self.objects(path, &old, &new);
        }
    }

    fn objects(&mut self, path: &str, base: &[&Object], canary: &[&Object]) {
        let is_map = base.iter().chain(canary).any(|object| is_map(object));
        let [old, new] = [base, canary].map(|objects| {
            let mut members = BTreeMap::<&str, Vec<&Value>>::new();
            for (key, value) in objects.iter().copied().flatten() {
                let name = if is_map || !is_name(key) { ANY_KEY } else { key };
                members.entry(name).or_default().push(value);
            }
            members
        });
        // Several keys without any overlap are either renamed fields or data, so they are masked.
        let is_masked = old.len().min(new.len()) > 1 && !old.keys().any(|it| new.contains_key(it));
        let child = |name: &str| format!("{path}.{}", if is_masked { ANY_KEY } else { name });
        for (name, values) in &old {
            // If the sides list different items, the canary's may all lack an optional field.
            let is_expected = values.len() == base.len() || base.len() == canary.len();
            match new.get(name) {
                Some(others) => self.values(&child(name), values, others),
                None if *name == ANY_KEY || !is_expected => {}
                None => self.add(Kind::FieldRemoved, &child(name), "", ""),
            }
        }
        for name in new.keys().filter(|name| **name != ANY_KEY && !old.contains_key(*name)) {
            self.add(Kind::FieldAdded, &child(name), "", "");
        }
    }
}

/// The scalars and the lengths of the arrays among some values, in no particular order.
fn contents(values: &[&Value]) -> Vec<String> {
    let text = |value: &&Value| match value {
        Value::Object(_) => None,
        Value::Array(elements) => Some(format!("[{}]", elements.len())),
        // Serializers differ in whether they write 1 or 1.0.
        Value::Number(number) if number.is_f64() => number.as_f64().map(|it| it.to_string()),
        scalar => Some(scalar.to_string()),
    };
    let mut all: Vec<_> = values.iter().filter_map(text).collect();
    all.sort_unstable();
    all
}

fn is_map(object: &Object) -> bool {
    let mut entries = object.values().map(Value::as_object);
    let Some(first) = entries.next() else { return false };
    let is_like_first = |entry: Option<&Object>| {
        first.zip(entry).is_some_and(|(first, entry)| first.keys().eq(entry.keys()))
    };
    object.len() > MAX_FIELDS
        || 2 * object.keys().filter(|key| !is_name(key)).count() >= object.len()
        || object.len() >= MIN_ENTRIES && entries.all(is_like_first)
}

/// Whether a key looks like a name that a programmer chose, rather than an ID, an address or a
/// token.
fn is_name(key: &str) -> bool {
    let name = key.trim_start_matches(['_', '$', '@']).as_bytes();
    let count = |is: fn(&u8) -> bool| name.iter().filter(|byte| is(byte)).count();
    let (upper, lower) = (count(u8::is_ascii_uppercase), count(u8::is_ascii_lowercase));
    let is_random_case = name.len() > 12 && lower > 0 && 3 * upper > name.len();
    name.first().is_some_and(u8::is_ascii_alphabetic)
        && key.len() <= MAX_NAME
        && name.iter().all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(byte))
        && count(u8::is_ascii_digit) <= 2
        && !is_random_case
}

fn type_of(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "boolean",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn structures_are_compared_without_values_or_keys_that_are_data() {
        for (base, canary, expected) in [
            (r#"{"a":1,"b":[1,2]}"#, r#"{"b":[3],"a":2.5}"#, ""),
            (r#"{"a":1,"b":1}"#, r#"{"a":1,"c":1}"#, "FieldRemoved $.b, FieldAdded $.c"),
            (r#"[{"p":1},{"p":2}]"#, r#"[{"p":"1"}]"#, "TypeChanged $[].p"),
            (r#"[{"p":1,"q":1},{"p":2}]"#, r#"[{"p":1}]"#, ""),
            (r#"{"a":null,"b":1}"#, r#"{"a":1,"b":null}"#, "TypeChanged $.b"),
            (r#"{"a":[{"b":1}]}"#, r#"{"a":[]}"#, "ArrayEmptied $.a"),
            (r#"{"ann@x.org":{"n":1}}"#, r#"{"bob@x.org":{"n":1}}"#, ""),
            (r#"{"u-12345":{"n":1,"m":1}}"#, r#"{"u-777":{"n":1}}"#, "FieldRemoved $.*.m"),
            (
                r#"{"ann":{"n":1},"bob":{"n":1},"eve":{"n":1}}"#,
                r#"{"joe":{}}"#,
                "FieldRemoved $.*.n",
            ),
            (r#"{"ann":1,"bob":1}"#, r#"{"eve":1,"joe":1}"#, "FieldRemoved $.*, FieldAdded $.*"),
            (r#"{"a":1,"b":1,"kXhQzPwLmNbVcRtY":1}"#, r#"{"a":1,"b":1}"#, ""),
            (r#"{"meta":[{"debug":{"a":1}}]}"#, r#"{"meta":[{}]}"#, ""),
            (r#"{"a":1}"#, "<html>", "TypeChanged $"),
            ("text", "", "TypeChanged $"),
            ("text", "other", ""),
        ] {
            let [old, new] = [base, canary].map(|text| Content::of(text.as_bytes()));
            let settings = Mirror { ignored: vec!["meta.debug".to_owned()], ..Mirror::default() };
            let found = differences(&old, &new, &settings);
            let found: Vec<_> =
                found.iter().map(|it| format!("{:?} {}", it.kind, it.subject)).collect();
            assert_eq!(found.join(", "), expected, "{base} {canary}");
        }
    }
}
