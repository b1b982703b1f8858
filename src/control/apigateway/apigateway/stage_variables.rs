//! What stage variables may be.

use crate::counts::check_count;
use turnpike_control::wire::Error;
use turnpike_model::rest::Strings;
use turnpike_model::text::is_alphanumeric_or;

const MAX_VARIABLES: usize = 100;

/// Refuses names, values and numbers of variables that AWS doesn't take.
pub fn check(variables: &Strings) -> Result<(), Error> {
    let name_is_legal =
        |name: &str| (1..=64).contains(&name.len()) && is_alphanumeric_or(name, "_");
    let value_is_legal =
        |value: &str| (1..=512).contains(&value.len()) && is_alphanumeric_or(value, "-._~:/?#&=,");
    check_count("A stage", variables.len(), MAX_VARIABLES, "variables")?;
    for (name, value) in variables {
        if !name_is_legal(name) {
            return Err(Error::bad_request(format!(
                "Stage variable name '{name}' is invalid. Please use values with alphanumeric characters and underscores only."
            )));
        }
        if !value_is_legal(value) {
            return Err(Error::bad_request(format!(
                "Stage variable value '{value}' is invalid. Please use values with alphanumeric characters and the symbols ' ', -', '.', '_', ':', '/', '?', '&', '=', and ','."
            )));
        }
    }
    Ok(())
}
