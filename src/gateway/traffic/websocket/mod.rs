//! WebSocket connections: where they live, and how any node of the cluster reaches them.
//!
//! A connection is an actor on the node that accepted it, and its id names that node. The
//! [`Registry`] holds the connections of its own node; messages reach a connection through its
//! [`ConnectionHandle`](handle::ConnectionHandle). The [`ConnectionRouter`] reaches
//! connections on all nodes, and [`Management`] serves the `@connections` API on top of it. The
//! [`DisconnectCoordinator`] runs `$disconnect` for every connection, even if its node dies.
//! [`Resumable`] connections outlive their sockets and their nodes.

mod batcher;
mod connection;
mod connection_limiter;
mod dedup;
mod disconnects;
mod failure_detector;
pub mod handle;
mod handshake;
mod limits;
mod local;
mod management;
mod messages;
mod registry;
mod replication_log;
mod resume;
mod retry;
mod router;
mod sdk_retries;
mod stage_connections;
mod upgrade;

pub use connection_limiter::ConnectionLimiter;
pub use disconnects::{DisconnectCoordinator, OrphanedConnections};
pub use failure_detector::FailureDetector;
pub use handshake::is_upgrade;
pub use limits::Limits;
pub use management::{Management, Target};
pub use registry::{NewConnection, Registration, Registry};
pub use resume::{Resumable, ResumeSettings};
pub use router::ConnectionRouter;
pub use upgrade::{Opening, Upgrader};
