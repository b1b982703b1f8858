//! A request validator: which parts of a request are validated.

use serde::{Deserialize, Serialize};

use crate::id::RequestValidatorId;

/// A request validator of a REST API.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RequestValidator {
    /// The ID.
    pub id: RequestValidatorId,
    /// Its name; empty where none was given.
    pub name: String,
    /// Whether bodies are validated with their models.
    pub validate_body: bool,
    /// Whether required parameters must be present.
    pub validate_parameters: bool,
}
