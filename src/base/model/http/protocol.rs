//! The kinds of API of V2.

use crate::rest::spelled;

spelled!(
    /// The protocol of an API.
    Protocol {
        /// WebSocket.
        WebSocket = "WEBSOCKET",
        /// HTTP.
        Http = "HTTP",
    }
);
