//! The HTML of operations, schemas and complete pages.

mod page;

mod websocket;

mod operation;

mod examples;
mod security;
mod tree;

mod facts;
mod parts;
#[cfg(test)]
mod tests;

pub use page::{document_page, models};
pub use parts::{Options, badge};
