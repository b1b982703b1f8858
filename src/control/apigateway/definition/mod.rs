//! Checks of an API's definition that direct calls and OpenAPI imports share.

pub(crate) mod authorizers;
pub(crate) mod content_types;
pub(crate) mod cors;
pub(crate) mod documentation;
pub(crate) mod expressions;
pub(crate) mod integrations;
pub(crate) mod model_schemas;
