//! The file that describes an API, and its translation into a stack (docs/api-file.md).
//!
//! [`ApiFile::parse`] reads the file, and [`ApiFile::select`] gives the settings of one environment.
//! [`WantedApi::new`] adds the files that they name. [`Proposal::new`] compares the result with what
//! the caller has [`Observed`] in the cluster, and writes the stack's next template. Nothing in this
//! crate does I/O.

mod proposal;

mod omissions;
mod transition;

mod resource_differences;
mod route_differences;
mod template;

mod observed;
mod wanted;

mod warnings;

mod document;
mod record;
mod tags;

mod guards;
mod routes;

mod file;
mod pools;
mod schema;

mod settings;

mod costs;
mod difference;
mod forms;
mod pattern;
mod stage_guard;
mod values;
mod variables;
mod yaml;

#[cfg(test)]
mod tests;

pub use difference::{SettingDifference, Timing};
pub use file::{ApiFile, Environment};
pub use observed::{Observed, PlanUse};
pub use proposal::Proposal;
pub use schema::schema;
pub use settings::{Offer, Portal, Source};
pub use stage_guard::StageGuard;
pub use template::{CREDENTIAL_PARAMETER, KEY_PARAMETER};
pub use wanted::{CertificateChain, WantedApi};
pub use yaml::{FileError, MAX_FILE};
