//! Texts: out of JSON, into addresses, and for people.

use serde_json::Value;

pub(crate) use turnpike_mapping::query::encoded;
pub(crate) use turnpike_model::json::{pointer_segment, take};
pub(crate) use turnpike_model::text::capitalized;

/// Maximum length of JSON that is indented, in bytes. Indentation can multiply the length.
const MAX_INDENTED: usize = 100_000;

/// Reads answers, in which anything may be missing. A path is a JSON pointer without its first
/// slash; the empty one is the value itself.
pub(crate) trait Json {
    /// The value at a path, or null.
    fn at(&self, path: &str) -> &Value;

    /// The string at a path, or an empty one.
    fn str(&self, path: &str) -> &str {
        self.at(path).as_str().unwrap_or_default()
    }

    /// The number at a path, or zero.
    fn number(&self, path: &str) -> f64 {
        self.at(path).as_f64().unwrap_or_default()
    }

    /// The items of the list at a path.
    fn list(&self, path: &str) -> &[Value] {
        self.at(path).as_array().map(Vec::as_slice).unwrap_or_default()
    }

    /// The members of the object at a path.
    fn entries(&self, path: &str) -> Vec<(&String, &Value)> {
        self.at(path).as_object().into_iter().flatten().collect()
    }

    /// Whatever is at a path, as a text.
    fn text(&self, path: &str) -> String {
        match self.at(path) {
            Value::Null => String::new(),
            Value::String(text) => text.clone(),
            Value::Number(number) => number.to_string().trim_end_matches(".0").to_owned(),
            Value::Array(all) => all.iter().map(|it| it.text("")).collect::<Vec<_>>().join(", "),
            other => other.to_string(),
        }
    }
}

impl Json for Value {
    fn at(&self, path: &str) -> &Value {
        match path {
            "" => self,
            _ if !path.contains('/') => &self[path],
            _ => self.pointer(&format!("/{path}")).unwrap_or(&Value::Null),
        }
    }
}

/// Sets the members that `more` has in an object.
pub(crate) fn extend(object: &mut Value, more: &Value) {
    for (name, value) in more.entries("") {
        object[name] = value.clone();
    }
}

/// The text of a part of a URL's path.
pub(crate) fn decoded(part: &str) -> String {
    turnpike_mapping::path::decoded(part).into_owned()
}

/// The parameters of a query or a form, as an object of strings.
pub(crate) fn parameters(query: &str) -> Value {
    let read = |part: &str| decoded(&part.replace('+', " "));
    let pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    pairs.map(|(name, value)| (read(name), read(value))).collect()
}

/// The query that has the members of an object, but for empty ones.
pub(crate) fn query(members: &Value) -> String {
    let all = members.entries("").into_iter().map(|(name, value)| (name, value.text("")));
    let pairs = all.filter(|(_, value)| !value.is_empty());
    let pairs = pairs.map(|(name, value)| format!("{}={}", encoded(name), encoded(&value)));
    pairs.collect::<Vec<_>>().join("&")
}

/// Replaces each `{name}` of a template.
pub(crate) fn fill(template: &str, value: &mut dyn FnMut(&str) -> String) -> String {
    let parts = template.split(['{', '}']).enumerate();
    parts.map(|(at, part)| if at % 2 == 0 { part.to_owned() } else { value(part) }).collect()
}

/// The first characters of somebody's text. Marks that would turn the text around are spelled out.
pub(crate) fn clipped(text: &str, length: usize) -> String {
    let mut shown = String::new();
    for (at, char) in text.chars().enumerate() {
        match char {
            _ if at == length => return shown + "…",
            '\u{202a}'..='\u{202e}' | '\u{2066}'..='\u{2069}' => {
                shown.extend(char.escape_unicode())
            }
            _ => shown.push(char),
        }
    }
    shown
}

/// Indents a string if it is JSON. Only whitespace changes: numbers, escapes and repeated members
/// stay as the sender wrote them.
pub(crate) fn pretty(text: &str) -> String {
    if text.len() > MAX_INDENTED || serde_json::from_str::<Value>(text).is_err() {
        return text.to_owned();
    }
    let (mut out, mut depth, mut previous) = (String::new(), 0, ' ');
    let mut chars = text.chars();
    while let Some(char) = chars.find(|char| !char.is_ascii_whitespace()) {
        let (opens, closes) = (matches!(previous, '{' | '['), matches!(char, '}' | ']'));
        depth = depth + usize::from(opens) - usize::from(closes);
        if opens != closes || previous == ',' {
            out += &format!("\n{}", "  ".repeat(depth));
        } else if previous == ':' {
            out.push(' ');
        }
        out.push(char);
        let (mut in_string, mut is_escaped) = (char == '"', false);
        while in_string && let Some(inner) = chars.next() {
            out.push(inner);
            in_string = inner != '"' || is_escaped;
            is_escaped = inner == '\\' && !is_escaped;
        }
        previous = char;
    }
    out
}

/// A number in few characters.
pub(crate) fn figure(number: f64) -> String {
    let (number, unit) = match number.abs() {
        1e9.. => (number / 1e9, "G"),
        1e6.. => (number / 1e6, "M"),
        1e4.. => (number / 1e3, "k"),
        _ => (number, ""),
    };
    let scale = if number.abs() < 10.0 { 100.0 } else { 10.0 };
    // The sum of nothing is a negative zero.
    format!("{}{unit}", (number * scale).round() / scale + 0.0)
}
