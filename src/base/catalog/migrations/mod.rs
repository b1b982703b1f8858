//! The only module that knows the formats of earlier releases.

pub mod quota_tokens;
mod stacks;
mod tags;
pub(crate) mod usage;

pub use stacks::{check_stack_tags, convert_stack_document};

use crate::{Catalog, Error};

/// Stores the results of the migrations. All members must run this release.
pub async fn store(catalog: &Catalog) -> Result<(), Error> {
    usage::store(catalog).await
}
