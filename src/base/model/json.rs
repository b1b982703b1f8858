//! Accessors for JSON values of unknown shape. None of them panics.

use serde_json::Value;

/// The members of an object. Other values have none.
pub fn members(value: &Value) -> impl Iterator<Item = (&String, &Value)> {
    value.as_object().into_iter().flatten()
}

/// The items of a list. A single value is a list of one, and null is an empty list.
pub fn items(value: &Value) -> &[Value] {
    match value {
        Value::Array(items) => items,
        Value::Null => &[],
        single => std::slice::from_ref(single),
    }
}

/// The mutable form of [`items`].
pub fn items_mut(value: &mut Value) -> &mut [Value] {
    match value {
        Value::Array(items) => items,
        Value::Null => &mut [],
        single => std::slice::from_mut(single),
    }
}

/// The items of a list, or the values of an object. Other values have none.
pub fn children(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten().chain(members(value).map(|(_, member)| member))
}

/// The bytes of all names and strings, plus `per_value` for each value at any depth.
pub fn weight(value: &Value, per_value: usize) -> usize {
    let member = |(name, member): (&String, &Value)| name.len() + weight(member, per_value);
    let content = match value {
        Value::Array(items) => items.iter().map(|item| weight(item, per_value)).sum(),
        Value::Object(members) => members.iter().map(member).sum(),
        other => text(other).len(),
    };
    per_value + content
}

/// The string, or `""` for any other value.
pub fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// A string, number or boolean as a string.
pub fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

/// Converts numbers and booleans to strings, at any depth.
pub fn with_strings(value: &Value) -> Value {
    match value {
        Value::Array(items) => items.iter().map(with_strings).collect(),
        Value::Object(all) => all.iter().map(|(name, it)| (name, with_strings(it))).collect(),
        other => scalar(other).into(),
    }
}

/// A string as it is, and any other value as JSON.
pub fn written(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// Escapes a name as one segment of a JSON pointer or of a patch operation's path.
pub fn pointer_segment(name: &str) -> String {
    name.replace('~', "~0").replace('/', "~1")
}

/// Reverses [`pointer_segment`].
pub fn segment_name(segment: &str) -> String {
    segment.replace("~1", "/").replace("~0", "~")
}

/// Removes a member from an object, and keeps the order of the others. Null if it is absent.
pub fn take(object: &mut Value, name: &str) -> Value {
    object.as_object_mut().and_then(|members| members.shift_remove(name)).unwrap_or_default()
}

/// Removes the members that are null, at any depth.
pub fn without_nulls(value: Value) -> Value {
    match value {
        Value::Object(members) => members
            .into_iter()
            .filter(|(_, value)| !value.is_null())
            .map(|(name, value)| (name, without_nulls(value)))
            .collect(),
        Value::Array(items) => items.into_iter().map(without_nulls).collect(),
        other => other,
    }
}
