//! The operations on services: apply, diff, export and delete (docs/internals/services.md).
//!
//! An apply makes all of its changes on a fork of the catalog, with AWS's operations where those exist.
//! It then compares the fork with the cluster, and commits the changes as one transaction. A diff is the
//! same without the commit. [`completion`] has the steps that wait for a rollout or an authority.

mod operations;

mod review;

mod completion;

mod credentials;
mod deployment;
mod domain;
mod plans;
mod portal;

mod found;

mod messages;
mod staged;

pub use completion::complete_on_leader;
pub use messages::{Applied, ApplyRequest, CertificateChain, MISSING_FEATURE, Review, Secrets};
pub use operations::ServiceCall;
