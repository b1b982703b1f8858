//! APIs as OpenAPI documents, in and out: Swagger 2.0 and OpenAPI 3.0, JSON and YAML, with API
//! Gateway's extensions.
//!
//! An import reads a document into a description, complete with all that is wrong with it, before
//! anything is decided; an export writes what a deployment holds; a page shows an export to people.

pub(crate) mod annotations;
pub(crate) mod dialect;
pub mod export;
pub mod extensions;
pub(crate) mod import;
pub mod page;

pub use annotations::bound;
pub use import::http::{DocumentedService, read_for_service};
pub use import::title;
