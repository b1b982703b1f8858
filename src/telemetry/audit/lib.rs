//! The audit trail, as AWS CloudTrail has it.
//!
//! The [`Event`] of a change is a document in the commit that makes the change, so neither exists
//! without the other. The same commit puts a copy into the outbox of each [`Trail`] that is logging.
//! The response is added to both afterwards (`responses`).
//! The leader empties outboxes into files whose signed digests form a [`Chain`] (`delivery`), and
//! [`verify`] follows that back.

mod chain;
mod delivery;
mod event;
mod history;
mod responses;
mod signer;
mod trail;
mod verification;

pub use chain::{Chain, Destination, File};
pub use delivery::{Bucket, Delivery};
pub use event::{Event, Resource};
pub use history::{Audit, Lookup};
pub use signer::PublicKey;
pub use trail::Trail;
pub use verification::{Expected, Report, files_in, verify};
