//! Transformations of parameters, headers and bodies, on the way to an integration and back.

pub(super) mod body_search;
pub(super) mod compression;
pub(super) mod content;
pub(super) mod decompression;
mod encoder;
#[cfg(test)]
mod fuzz;
pub(super) mod http_mapping;
pub(super) mod inspected_body;
pub(super) mod selecting;
pub(super) mod sources;
pub(super) mod templates;
