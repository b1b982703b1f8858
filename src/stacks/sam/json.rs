//! Reading and writing JSON of unknown shape without panics, and CloudFormation's functions.
//!
//! `value["key"]` is safe to read. To write, use [`Json::at`]: `IndexMut` panics on other shapes.

use serde_json::{Map, Value, json};

use turnpike_model::json;

/// What the transform does with values. Null stands for what is absent.
pub(crate) trait Json {
    /// The string, or "" for any other value.
    fn text(&self) -> &str;
    /// False for null, false, 0 and what is empty, which SAM treats as not set.
    fn is_set(&self) -> bool;
    /// This value, or `other` in place of null.
    fn or<'a>(&'a self, other: &'a Value) -> &'a Value;
    /// The items of a list; any other value but null is a list of one.
    fn items(&self) -> &[Value];
    /// The members of a map; none for any other value.
    fn members(&self) -> impl Iterator<Item = (&String, &Value)>;
    /// Whether this is an intrinsic function.
    fn is_function(&self) -> bool;
    /// The member `key`, made null if it is absent. What is no map becomes one.
    fn at(&mut self, key: &str) -> &mut Value;
    /// Sets a member, unless the value is null.
    fn put(&mut self, key: &str, value: impl Into<Value>);
    /// Removes a member, and keeps the order of the others.
    fn remove(&mut self, key: &str) -> Value;
    /// Appends to a list, as [`Json::items`] sees it.
    fn push(&mut self, item: Value);
    /// Copies the members that `names` lists, apart by spaces; `From>To` renames one.
    fn copy(&mut self, from: &Value, names: &str);
    /// About the bytes of its JSON text.
    fn size(&self) -> usize;
}

impl Json for Value {
    fn text(&self) -> &str {
        json::text(self)
    }

    fn is_set(&self) -> bool {
        match self {
            Value::Null => false,
            Value::Bool(flag) => *flag,
            Value::Number(number) => number.as_f64() != Some(0.0),
            Value::String(text) => !text.is_empty(),
            Value::Array(items) => !items.is_empty(),
            Value::Object(members) => !members.is_empty(),
        }
    }

    fn or<'a>(&'a self, other: &'a Value) -> &'a Value {
        if self.is_null() { other } else { self }
    }

    fn items(&self) -> &[Value] {
        json::items(self)
    }

    fn members(&self) -> impl Iterator<Item = (&String, &Value)> {
        json::members(self)
    }

    fn is_function(&self) -> bool {
        let named = |key: &String| key == "Ref" || key == "Condition" || key.starts_with("Fn::");
        self.as_object().is_some_and(|map| map.len() == 1 && map.keys().all(named))
    }

    fn at(&mut self, key: &str) -> &mut Value {
        if !self.is_object() {
            *self = Map::new().into();
        }
        &mut self[key]
    }

    fn put(&mut self, key: &str, value: impl Into<Value>) {
        let value = value.into();
        if !value.is_null() {
            *self.at(key) = value;
        }
    }

    fn remove(&mut self, key: &str) -> Value {
        json::take(self, key)
    }

    fn push(&mut self, item: Value) {
        match self {
            Value::Array(items) => items.push(item),
            Value::Null => *self = vec![item].into(),
            one => *one = vec![one.take(), item].into(),
        }
    }

    fn copy(&mut self, from: &Value, names: &str) {
        for name in names.split_whitespace() {
            let (source, target) = name.split_once('>').unwrap_or((name, name));
            self.put(target, from[source].clone());
        }
    }

    fn size(&self) -> usize {
        json::weight(self, 4)
    }
}

/// The items of a list, or the values of a map.
pub(crate) fn children(value: &mut Value) -> impl Iterator<Item = &mut Value> {
    let (items, map) = match value {
        Value::Array(items) => (Some(items), None),
        Value::Object(map) => (None, Some(map.values_mut())),
        _ => (None, None),
    };
    items.into_iter().flatten().chain(map.into_iter().flatten())
}

/// `Ref`.
pub(crate) fn reference(id: &str) -> Value {
    json!({"Ref": id})
}

/// `Fn::GetAtt`.
pub(crate) fn attribute(id: &str, name: &str) -> Value {
    json!({"Fn::GetAtt": [id, name]})
}

/// The logical ID in a `Ref` or `Fn::GetAtt`.
pub(crate) fn named(value: &Value) -> Option<&str> {
    value["Ref"].or(&value["Fn::GetAtt"]).items().first()?.as_str()?.split('.').next()
}

/// Whether this is a reference to `AWS::NoValue`.
pub(crate) fn is_no_value(value: &Value) -> bool {
    value["Ref"] == "AWS::NoValue"
}

/// The value where the condition holds, and no value elsewhere. A null condition always holds.
pub(crate) fn only_if(condition: &Value, value: Value) -> Value {
    match condition {
        Value::Null => value,
        _ => json!({"Fn::If": [condition, value, reference("AWS::NoValue")]}),
    }
}

/// Tags as a list of `Key` and `Value`.
pub(crate) fn tag_list<'a>(tags: impl IntoIterator<Item = (&'a String, &'a Value)>) -> Value {
    tags.into_iter()
        .map(|(key, value)| json!({"Key": key, "Value": value.or(&json!(""))}))
        .collect()
}

/// Whether the text may be a logical ID.
pub(crate) fn is_alphanumeric(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric())
}
