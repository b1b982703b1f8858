//! The values of API keys: chosen or made, kept sealed, and what is told where one can't be read.

use super::Target;
use turnpike_catalog::keys;
use turnpike_control::wire::Error;
use turnpike_model::id::ApiKeyId;
use turnpike_model::rest::{ApiKey, HolderValue};

/// Maximum length of an API key's value, in characters.
const MAX_VALUE: usize = 128;

impl Target<'_> {
    /// A key's value, if this cluster has sealed it.
    pub(super) fn value(&self, key: &ApiKey) -> Option<String> {
        let stored = self.control.catalog.unseal_value(&key.value)?;
        Some(HolderValue::shown(&stored).to_owned())
    }

    /// Returns `true` if the key exists, and claims identify it instead of a secret value.
    pub(super) fn is_token_holder(&self, key: &ApiKeyId) -> Result<bool, Error> {
        let catalog = &self.control.catalog;
        let found = catalog.get(&keys::api_key(key))?;
        let stored = found.and_then(|found| catalog.unseal_value(&found.value.value));
        Ok(stored.is_some_and(|stored| HolderValue::is_stored(&stored)))
    }
}

/// What is told instead of a value that can't be opened.
pub(super) fn unreadable(key: &ApiKeyId) -> String {
    format!(
        "The value of API Key {key} cannot be decrypted: it was restored from the backup of a \
         cluster with a different cluster secret or encryption key. Configure the nodes with that \
         secret or key, or replace the API key."
    )
}

/// The stored form of a value that the caller chose. The value must fit into a header field, or name
/// a token holder.
pub(super) fn checked_value(value: String, least: usize) -> Result<String, Error> {
    if let Some(holder) = HolderValue::parse(&value).map_err(Error::bad_request)? {
        return Ok(holder.stored().to_owned());
    }
    let length = value.chars().count();
    if length < least {
        return Err(Error::bad_request(format!(
            "API Key value should be at least {least} characters"
        )));
    }
    if length > MAX_VALUE {
        return Err(Error::bad_request(format!(
            "API Key value exceeds maximum size of {MAX_VALUE} characters"
        )));
    }
    if !value.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(Error::bad_request(
            "API Key value must contain only printable ASCII characters, without spaces",
        ));
    }
    Ok(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_bounded_and_made_ones_are_legal() {
        let short = "API Key value should be at least 20 characters";
        let long = "API Key value exceeds maximum size of 128 characters";
        let message = |result| match result {
            Err(Error::Told { message, .. }) => message,
            other => panic!("expected a refusal, got {other:?}"),
        };
        for (value, expected) in [("x".repeat(19), short), ("x".repeat(129), long)] {
            assert_eq!(message(checked_value(value, 20)), expected);
        }
        assert!(checked_value("with a space in the middle".to_owned(), 20).is_err());
        let made = ApiKey::random_value();
        assert!(made.len() == 40 && made.bytes().all(|byte| byte.is_ascii_alphanumeric()));
        assert!(checked_value(made, 20).is_ok());
    }
}
