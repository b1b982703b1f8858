//! The members of a call, read into Rust's types by serde.

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::Error;
use turnpike_model::rest::Strings;

/// The members of a call. What does not fit its type is a `ValidationException`.
#[derive(Debug)]
pub struct Typed(pub Value);

impl Typed {
    /// All members.
    pub fn whole<T: DeserializeOwned>(&self) -> Result<T, Error> {
        T::deserialize(&self.0)
            .map_err(|error| Error::validation(format!("Invalid request: {error}.")))
    }

    /// A member that may be absent.
    pub fn get<T: DeserializeOwned>(&self, name: &str) -> Result<Option<T>, Error> {
        Option::deserialize(&self.0[name])
            .map_err(|error| Error::validation(format!("Invalid {name}: {error}.")))
    }

    /// A member that must be there.
    pub fn required<T: DeserializeOwned>(&self, name: &str) -> Result<T, Error> {
        self.get(name)?
            .ok_or_else(|| Error::validation(format!("The parameter {name} is required.")))
    }

    /// A list, which is empty if it is absent.
    pub fn list<T: DeserializeOwned>(&self, name: &str) -> Result<Vec<T>, Error> {
        Ok(self.get(name)?.unwrap_or_default())
    }

    /// Tags that are a list of `Key` and `Value`.
    pub fn tags(&self, name: &str) -> Result<Strings, Error> {
        let pair = |tag: Self| Ok((tag.required("Key")?, tag.get("Value")?.unwrap_or_default()));
        self.list(name)?.into_iter().map(Self).map(pair).collect()
    }
}

/// Tags as a list of `Key` and `Value`.
pub fn tag_list(tags: &Strings) -> Value {
    tags.iter().map(|(key, value)| json!({"Key": key, "Value": value})).collect()
}
