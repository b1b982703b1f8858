//! The languages of API Gateway mappings: URIs with placeholders, parameter expressions, templates,
//! schemas.
//!
//! Everything is compiled when a stage is deployed; requests only evaluate.

pub mod brief;
pub mod cost_scanner;
mod depth;
pub mod detached;
pub mod document;
pub mod guards;
pub mod http_parameters;
pub mod input;
pub mod jsonpath;
pub mod parameters;
pub mod path;
pub mod path_template;
pub mod pattern;
pub mod query;
mod scan;
pub mod schema;
pub mod selection;
pub mod substitution;
pub mod template;
pub mod template_test;

pub mod uri;
pub mod util;
pub mod vtl;

#[cfg(test)]
mod fuzz;
