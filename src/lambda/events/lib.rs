//! Delivers events from queues and streams to functions, with one node per source.
//!
//! [`assignment`] gives each job to one live node, which holds a [`Lease`] on it. The jobs of event
//! source mappings are in [`pollers`]. They call the outside services through [`Remote`].

pub mod assignment;
pub mod destination;
mod lease;
pub mod letters;
pub mod mapping;
pub mod pattern;
pub mod permissions;
pub mod pollers;
mod remote;
pub mod source;
pub mod sqs;
mod streams;
pub mod triggers;

use turnpike_aws::client::Aws;
use turnpike_catalog::Catalog;
use turnpike_functions::Functions;
use turnpike_iam::Iam;
use turnpike_observe::clock::Clock;
use turnpike_observe::log_event::LogEvent;
use turnpike_observe::queue::Queue;

pub use assignment::{Job, Work};
pub use lease::Lease;
pub use remote::{Failure, Remote};
pub use turnpike_observe::backoff::Backoff;

/// The parts of a node that jobs use.
#[derive(Clone)]
pub struct Services {
    /// The catalog.
    pub catalog: Catalog,
    /// The time of day.
    pub clock: Clock,
    /// The endpoints and credentials for outside services.
    pub aws: Aws,
    /// The cluster's roles.
    pub iam: Iam,
    /// The queue of this node's log events.
    pub logs: Queue<LogEvent>,
    /// The node's functions.
    pub functions: Functions,
}
