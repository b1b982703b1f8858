//! The limits and the properties of documentation parts.

use serde_json::Value;

use turnpike_control::wire::Error;

/// Maximum number of documentation parts of an API.
pub(crate) const MAX_PARTS: usize = 20_000;
/// Maximum size of a part's properties, in bytes.
const MAX_PROPERTIES: usize = 64 * 1024;

/// Checks that properties are a serialized JSON object.
pub(crate) fn check_properties(text: &str) -> Result<(), Error> {
    if text.trim().is_empty() {
        return Err(Error::bad_request("Documentation part properties must be non-empty"));
    }
    if text.len() > MAX_PROPERTIES {
        return Err(Error::bad_request(format!(
            "Documentation part properties can be at most {MAX_PROPERTIES} bytes"
        )));
    }
    match serde_json::from_str(text) {
        Ok(Value::Object(_)) => Ok(()),
        _ => Err(Error::bad_request("Documentation part properties must be a valid JSON object")),
    }
}
