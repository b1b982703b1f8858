//! Reads single members of a JSON object, such as a function's answer.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};

/// The members with these names, or `None` if the text is not a JSON object. Of several with one
/// name the last one counts. All others are passed over, however deep they are nested.
pub fn members(text: &[u8], names: &[&str]) -> Option<Map<String, Value>> {
    let mut reader = serde_json::Deserializer::from_slice(text);
    let found = Wanted(names).deserialize(&mut reader).ok()?;
    reader.end().ok()?;
    Some(found)
}

/// The names of the wanted members.
struct Wanted<'n>(&'n [&'n str]);

impl<'de> DeserializeSeed<'de> for Wanted<'_> {
    type Value = Map<String, Value>;

    fn deserialize<D: Deserializer<'de>>(self, text: D) -> Result<Self::Value, D::Error> {
        text.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Wanted<'_> {
    type Value = Map<String, Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Self::Value, A::Error> {
        let mut found = Map::new();
        while let Some(name) = object.next_key::<String>()? {
            if self.0.contains(&name.as_str()) {
                found.insert(name, object.next_value()?);
            } else {
                object.next_value::<IgnoredAny>()?;
            }
        }
        Ok(found)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_else_an_object_has_does_not_matter() {
        let deep = "[".repeat(100_000) + &"]".repeat(100_000);
        for (text, expected) in [
            (r#"{"a": 1, "b": [2], "c": 3}"#, Some(r#"{"a":1,"b":[2]}"#)),
            (r#"{"a": 1, "a": 2}"#, Some(r#"{"a":2}"#)),
            (&format!(r#"{{"x": {deep}, "b": "c"}}"#), Some(r#"{"b":"c"}"#)),
            (&format!(r#"{{"b": {deep}}}"#), None),
            ("{}", Some("{}")),
            ("{} {}", None),
            (r#"{"a": 1"#, None),
            ("[1]", None),
            ("", None),
        ] {
            let found = members(text.as_bytes(), &["a", "b"]).map(Value::from);
            let start = &text[..text.len().min(40)];
            assert_eq!(found.map(|found| found.to_string()).as_deref(), expected, "{start}");
        }
    }
}
