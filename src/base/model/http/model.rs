//! A model: a JSON Schema with a name.

use serde::{Deserialize, Serialize};

use crate::id::ModelId;

/// A model of an API of V2.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Model {
    /// The ID.
    pub id: ModelId,
    /// Its name, by which routes refer to it.
    pub name: String,
    /// The content type that it describes.
    pub content_type: String,
    /// The description.
    pub description: Option<String>,
    /// The schema, a JSON text.
    pub schema: String,
}
