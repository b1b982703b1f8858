//! The shapes that settings can have: a mapping with a short form, one value or a list, and `off`.

use std::borrow::Cow;
use std::fmt;
use std::marker::PhantomData;
use std::ops::Deref;

use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::value::{MapAccessDeserializer, SeqAccessDeserializer};
use serde::de::{DeserializeOwned, Error, IntoDeserializer, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer};
use serde_json::Value;

/// A mapping that a string or a list may stand for.
pub(crate) trait Section: DeserializeOwned {
    /// The valid forms, as they follow "expected".
    const EXPECTED: &str;

    /// The mapping that a string or a list stands for.
    fn expand(_short: Value) -> Option<Value> {
        None
    }

    /// The schema of those strings and lists.
    fn short_schema(_: &mut SchemaGenerator) -> Option<Schema> {
        None
    }
}

/// A [`Section`] in any of its forms.
#[derive(Clone, Default, PartialEq)]
pub(crate) struct AnyForm<T>(pub(crate) T);

impl<T> Deref for AnyForm<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<'de, T: Section> Deserialize<'de> for AnyForm<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(SectionVisitor(PhantomData)).map(Self)
    }
}

struct SectionVisitor<T>(PhantomData<T>);

impl<T: Section> SectionVisitor<T> {
    /// The error does not quote the value, which may be a secret.
    fn expand<E: Error>(short: Value) -> Result<T, E> {
        let long =
            T::expand(short).ok_or_else(|| E::custom(format!("expected {}", T::EXPECTED)))?;
        T::deserialize(long).map_err(E::custom)
    }
}

impl<'de, T: Section> Visitor<'de> for SectionVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(T::EXPECTED)
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<T, E> {
        Self::expand(text.into())
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<T, A::Error> {
        Self::expand(Value::deserialize(SeqAccessDeserializer::new(items))?)
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<T, A::Error> {
        T::deserialize(MapAccessDeserializer::new(entries))
    }
}

impl<T: Section + JsonSchema> JsonSchema for AnyForm<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        format!("AnyForm{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let long = generator.subschema_for::<T>();
        match T::short_schema(generator) {
            Some(short) => json_schema!({"anyOf": [short, long]}),
            None => long,
        }
    }
}

/// One value, or a list with at least one.
#[derive(Clone)]
pub(crate) struct Several<T> {
    pub(crate) items: Vec<T>,
    pub(crate) is_list: bool,
}

impl<T> Several<T> {
    /// The values of a setting that may be absent.
    pub(crate) fn of(setting: &Option<Self>) -> &[T] {
        setting.as_ref().map_or(&[], |it| &it.items)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Several<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(SeveralVisitor(PhantomData))
    }
}

struct SeveralVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for SeveralVisitor<T> {
    type Value = Several<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("one value or a list")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        Ok(Several { items: vec![T::deserialize(text.into_deserializer())?], is_list: false })
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Self::Value, A::Error> {
        let items = Vec::deserialize(SeqAccessDeserializer::new(items))?;
        if items.is_empty() {
            return Err(Error::custom("the list is empty; add a value, or remove the key"));
        }
        Ok(Several { items, is_list: true })
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<Self::Value, A::Error> {
        Ok(Several {
            items: vec![T::deserialize(MapAccessDeserializer::new(entries))?],
            is_list: false,
        })
    }
}

impl<T: JsonSchema> JsonSchema for Several<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        format!("Several{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let item = generator.subschema_for::<T>();
        json_schema!({"anyOf": [item, {"type": "array", "items": item, "minItems": 1}]})
    }
}

/// A value, or `None` for `off`, which also undoes what a wider entry of `routes` sets.
#[derive(Clone)]
pub(crate) struct OrOff<T>(pub(crate) Option<T>);

impl<T> OrOff<T> {
    /// The value of a setting that may also be absent.
    pub(crate) fn of(setting: &Option<Self>) -> Option<&T> {
        setting.as_ref()?.0.as_ref()
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for OrOff<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(OrOffVisitor(PhantomData)).map(Self)
    }
}

struct OrOffVisitor<T>(PhantomData<T>);

impl<'de, T: Deserialize<'de>> Visitor<'de> for OrOffVisitor<T> {
    type Value = Option<T>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value or off")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<Self::Value, E> {
        // Helm turns `off` into `false`.
        (!["off", "false"].contains(&text))
            .then(|| T::deserialize(text.into_deserializer()))
            .transpose()
    }

    fn visit_seq<A: SeqAccess<'de>>(self, items: A) -> Result<Self::Value, A::Error> {
        T::deserialize(SeqAccessDeserializer::new(items)).map(Some)
    }

    fn visit_map<A: MapAccess<'de>>(self, entries: A) -> Result<Self::Value, A::Error> {
        T::deserialize(MapAccessDeserializer::new(entries)).map(Some)
    }
}

impl<T: JsonSchema> JsonSchema for OrOff<T> {
    fn inline_schema() -> bool {
        true
    }

    fn schema_name() -> Cow<'static, str> {
        format!("OrOff{}", T::schema_name()).into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        json_schema!({"anyOf": [generator.subschema_for::<T>(), {"enum": ["off", false]}]})
    }
}
