//! Lines about WebSocket connections.

use std::fmt::{self, Display, Formatter};

use super::Entry;

/// A line about a WebSocket connection.
pub enum ConnectionLine<'a> {
    /// A client asks for a connection.
    Connecting {
        /// The client's user agent.
        agent: &'a str,
        /// The client's address.
        source: &'a str,
        /// The API's ID.
        api: &'a str,
    },
    /// The connection is accepted.
    Connected {
        /// The connection's ID.
        connection: &'a str,
        /// The API's ID.
        api: &'a str,
    },
    /// The client sent a message.
    Sent {
        /// The connection's ID.
        connection: &'a str,
        /// The API's ID.
        api: &'a str,
    },
    /// The connection has ended.
    Disconnected {
        /// The connection's ID.
        connection: &'a str,
        /// The API's ID.
        api: &'a str,
    },
}

impl Entry for ConnectionLine<'_> {
    fn is_data(&self) -> bool {
        false
    }
}

impl Display for ConnectionLine<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        match self {
            Self::Connecting { agent, source, api } => {
                write!(
                    f,
                    "Client [UserAgent: {agent}, SourceIp: {source}] is connecting to WebSocket API [{api}]."
                )
            }
            Self::Connected { connection, api } => {
                write!(
                    f,
                    "Client [Connection Id: {connection}] connected to API [{api}] successfully."
                )
            }
            Self::Sent { connection, api } => {
                write!(
                    f,
                    "Client [Connection Id: {connection}] sent message to [{api}] WebSocket API."
                )
            }
            Self::Disconnected { connection, api } => {
                write!(f, "Client [Connection Id: {connection}] disconnected from API [{api}].")
            }
        }
    }
}
