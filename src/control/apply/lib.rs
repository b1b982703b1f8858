//! The operations on services: apply, diff, export and delete (docs/internals/services.md).
//!
//! An apply makes the changes of all its files on a fork of the catalog, with AWS's operations where those
//! exist. It then compares the fork with the cluster, and commits the changes as one transaction. A diff is
//! the same without the commit. [`completion`] has the steps that wait for a rollout or an authority.

mod operations;

mod batch;
mod reading;

mod removal;
mod review;

mod completion;
mod handover;
mod hosts;
mod shared;

mod addresses;
mod certificates;
mod credentials;
mod deployment;
mod plans;
mod portal;
mod recent;
mod rights;

mod found;

mod messages;
mod staged;

pub use completion::complete_on_leader;
pub use messages::{Applied, ApplyRequest, MAX_REQUEST, MISSING_FEATURE, Preview, Review, Subject};
pub use operations::ServiceCall;
