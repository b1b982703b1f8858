//! Renders API reference pages from an OpenAPI 3.0 document, without I/O.
//!
//! [`Reference`] reads a document, [`Operation::render`] renders one operation, and
//! [`document_page`] renders a complete page. [`request::build`] serializes requests for code
//! samples and for try-it forms. The document is untrusted: its text is escaped, and `budget.rs`
//! limits how far its references expand. The markup has no scripts and no `style` attributes.

pub mod request;
mod view;

mod document;
mod example;
mod markdown;
mod samples;

mod budget;
mod highlight;
mod schema;

pub use document::{
    Body, Credential, Group, Location, Operation, Parameter, Reference, Scheme, Shape,
};
pub use highlight::text_block;
pub use markdown::{
    markdown, markdown_page, plain_text, summary, unresolved_targets, without_front_matter,
};
pub use schema::resolve;
pub use view::{Options, badge, document_page, models};

/// The style sheet for [`markdown()`], [`badge`] and [`Operation::render`].
///
/// All its classes start with `ref-`. A page can set the colors `--accent`, `--background`,
/// `--error`, `--header`, `--navigation` and `--text` on `:root`.
pub const STYLE: &str = include_str!("view/style.css");
