//! Reads the members of enumerations from their names on the wire.

use serde::de::DeserializeOwned;

use turnpike_control::wire::Error;

/// The value that `text` names, if `text` is one of `names`.
pub(crate) fn named<T: DeserializeOwned>(text: &str, names: &[&str]) -> Option<T> {
    serde_json::from_value(text.into()).ok().filter(|_| names.contains(&text))
}

/// Like [`named`], with the error that API Gateway V1 reports for the member `what`.
pub(crate) fn option<T: DeserializeOwned>(
    what: &str,
    text: &str,
    names: &[&str],
) -> Result<T, Error> {
    named(text, names).ok_or_else(|| {
        let options = names.join(",");
        Error::bad_request(format!("Invalid {what} specified. Valid options are {options}"))
    })
}
