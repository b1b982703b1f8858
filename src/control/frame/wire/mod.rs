//! What the planes share: calls and answers, AWS's error bodies, JSON bodies, patches, pages.

mod answer;
pub mod aws_json;
mod call;
mod constraint;
mod error;
mod gzip;
mod json;
mod page;
mod patch;
pub mod query;
pub mod typed;

/// Maximum size of a call's body, in bytes: AWS's limit for an imported file
/// (docs/internals/aws/openapi.md#imports).
pub const MAX_BODY: usize = 6 * 1024 * 1024;

pub use answer::{Answer, BodyStream, Members};
pub use call::Call;
pub use constraint::Violations;
pub use error::{Error, ErrorKind, if_found};
pub use gzip::decompressed;
pub use json::Input;
pub use page::Page;
pub use patch::{Op, Operation, operations};
pub use patch::{any_of, as_boolean, as_number, invalid_value, patched};
pub use typed::tag_list;
