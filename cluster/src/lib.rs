//! A replicated document store: nodes agree by Raft on documents under keys, notify each other of
//! changes, and exchange messages.
//!
//! [`Cluster`] is the entry point. A [`Transaction`] checks conditions and changes documents, all
//! or nothing, on every node in the same order. [`Cluster::read`] reads this node's copy;
//! [`Cluster::fresh`] makes that read linearizable. [`Cluster::watch`] follows the changes, and
//! [`Cluster::settled`] waits for the other nodes. [`Cluster::roster`] shows which members are
//! serving, and [`Cluster::send`] carries typed messages to them.
//! [`Cluster::keep_blob`] stores what is too large for a document, and [`Cluster::backup`] and
//! [`Cluster::restore`] export all documents and blobs and import them again.
//! [`Cluster::fork`] makes a private copy on which transactions can be tried.
//!
//! The crate does not interpret documents. Keys that start with `cluster/` are reserved for its
//! own.

#![warn(missing_docs)]

pub mod backup;

mod admission;
mod announcements;
mod blobs;
mod catching_up;
mod cluster;
mod compaction;
mod config;
mod documents;
mod election;
mod ephemeral;
mod feed;
mod groups;
mod health;
mod identity;
mod leadership;
mod leaving;
mod level;
mod member_records;
mod membership;
mod messages;
mod metrics;
mod pace;
mod probes;
mod proposal;
mod read;
mod release;
mod removal_check;
mod repair;
mod replacement;
#[cfg(feature = "test-util")]
mod replica;
mod roster;
mod rotation;
mod rpc_handlers;
mod secret;
mod secrets;
mod settled;
mod space;
mod start;
mod start_error;
mod state;
mod token;
mod transaction;
mod upgrade;
mod view;
mod whereabouts;

mod blob_store;
mod network;
mod node;
mod older_copy;
mod raft;
mod store;

mod clock;
mod codec;
mod disk;
mod fork;
mod frames;
mod samples;
mod shelf;
mod state_lock;
mod tasks;

#[cfg(test)]
mod simulation;

pub use blob_store::{BlobError, BlobId, BlobIdError, MAX_BLOB};
pub use blobs::Blob;
pub use cluster::Cluster;
pub use config::{Config, RESERVE, Start, Timing, Tuning};
pub use documents::Document;
pub use feed::{Changed, ChangedKey, Kind, Watch, WatchError};
pub use fork::Fork;
pub use health::Health;
pub use level::{LEVEL as RELEASE_LEVEL, level_of_data};
pub use membership::{MemberStatus, MembershipError};
pub use messages::Replies;
pub use metrics::{Metrics, Presence, Role};
pub use network::{Message, SendError};
pub use read::ReadError;
pub use release::ReleaseNumber;
pub use repair::{RepairError, Repaired, repair};
#[cfg(feature = "test-util")]
pub use replica::Replica;
pub use roster::{MemberState, Roster, RosterEntry};
pub use rotation::{HeldSecrets, SecretState, WrongSecret};
pub use secret::{Secret, SecretError};
pub use settled::Settled;
pub use start_error::StartError;
pub use token::{JoinToken, JoinTokenError, MAX_VALIDITY};
pub use transaction::{Change, Committed, Condition, NoSpace, TransactError, Transaction};
pub use view::View;

/// The id of a member. It is assigned once and never reused for another node.
pub type NodeId = u64;

/// A position in the replicated log. A document's revision is the index of the commit that wrote
/// it.
pub type Index = u64;

/// The example of the README, as a test.
#[cfg(doctest)]
#[doc = include_str!("../README.md")]
struct Readme;
