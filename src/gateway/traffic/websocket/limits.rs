//! The configurable limits of connections.

use std::time::Duration;

use turnpike_http::websocket;

/// The limits of one connection and of all connections of a node. The defaults are AWS's where AWS
/// has a limit.
#[derive(Clone, Copy, Debug)]
pub struct Limits {
    /// Limits of the frames and messages that clients send.
    pub wire: websocket::Limits,
    /// Time without traffic after which a connection is closed.
    pub idle: Duration,
    /// Whether a client's ping counts as traffic.
    pub pings_count: bool,
    /// Age at which a connection is closed.
    pub lifetime: Duration,
    /// Maximum number of bytes that wait for a client that reads slowly, without what is in the
    /// kernel's buffers.
    pub queue: usize,
    /// Maximum number of connections of this node.
    pub connections: usize,
    /// Maximum number of connections of this node that are being opened, whose `$connect` has not
    /// answered.
    pub pending: usize,
    /// Maximum number of requests for connections per second. AWS allows an account 500; there is
    /// no limit by default.
    pub connects_per_second: Option<u32>,
    /// Maximum number of `@connections` calls per second, half of them in one burst. AWS allows an
    /// account 10,000, shared with other requests; there is no limit by default.
    pub calls_per_second: Option<u32>,
}

impl Limits {
    /// AWS's idle timeout.
    pub const IDLE: Duration = Duration::from_secs(10 * 60);
    /// AWS's maximum duration of a connection.
    pub const LIFETIME: Duration = Duration::from_secs(2 * 60 * 60);
    /// Bytes of four messages of AWS's maximum size.
    pub const QUEUE: usize = 512 * 1024;
    /// Number of idle connections that fit into a gigabyte of memory.
    pub const CONNECTIONS: usize = 200_000;
    /// Number of connections being opened. Each takes about ten kilobytes while it waits.
    pub const PENDING: usize = 2000;
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            wire: websocket::Limits::default(),
            idle: Self::IDLE,
            pings_count: true,
            lifetime: Self::LIFETIME,
            queue: Self::QUEUE,
            connections: Self::CONNECTIONS,
            pending: Self::PENDING,
            connects_per_second: None,
            calls_per_second: None,
        }
    }
}
