//! The file that describes a service (docs/api-file.md).
//!
//! [`ApiFile::parse`] reads the file, and [`ApiFile::select`] gives the settings of one environment.
//! [`WantedApi::new`] turns those into a service. [`ServiceChange`] compares that with another one, and
//! [`write_file`] goes the other way. A [`Folder`] has the files of one apply.
//! Nothing in this crate does I/O.

mod change;
mod export;

mod file_tests;
mod folder;
mod omissions;

mod wanted;

mod combined;
mod costs;
mod published;
mod warnings;

mod document;
mod hosts;
mod inputs;
mod options;
mod routes;

mod file;
mod pools;
mod schema;

mod short_forms;

mod settings;

mod difference;
mod forms;
mod pattern;
mod quantities;
mod terms;
mod values;
mod variables;
mod yaml;

#[cfg(test)]
mod tests;

pub use change::ServiceChange;
pub use difference::{SettingDifference, SettingValues, Timing};
pub use export::write_file;
pub use file::{ApiFile, Environment};
pub use folder::{FileText, Folder, MAX_FILES, SharedFile};
pub use hosts::{CertificateSource, HostSettings};
pub use inputs::{DocumentSource, FileInput, InputKind};
pub use options::{LOG_FORMAT, PlanLimits, log_format_with_units};
pub use pools::digest;
pub use schema::schema;
pub use settings::{Offer, Portal, Source};
pub use wanted::{DEFAULT_PLAN, MAX_DOCUMENT, SecretUse, WantedApi};
pub use yaml::{FileError, MAX_FILE};
