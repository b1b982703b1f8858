//! For `#[serde(default, with = "json_only")]`: a field that binary messages leave out.
//!
//! Nodes of earlier releases exchange a rollout's measurements in bincode, whose shape cannot change.
//! Newer nodes exchange the same types in JSON.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

/// Writes the value to JSON, and no bytes to bincode.
pub fn serialize<T: Serialize, S: Serializer>(value: &T, to: S) -> Result<S::Ok, S::Error> {
    if to.is_human_readable() { value.serialize(to) } else { to.serialize_unit() }
}

/// Reads the value from JSON. In bincode, the value is the default.
pub fn deserialize<'de, T, D>(from: D) -> Result<T, D::Error>
where
    T: Deserialize<'de> + Default,
    D: Deserializer<'de>,
{
    if from.is_human_readable() { T::deserialize(from) } else { Ok(T::default()) }
}
