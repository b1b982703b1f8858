//! The flags of `turnpike serve` that say what WebSocket connections may do.

use std::time::Duration;

use clap::{Args, ValueEnum};

use crate::durations;
use crate::headings::WEBSOCKET;
use turnpike_node::{Connections, ResumeSettings};

/// The limits of WebSocket connections. Where AWS has a limit, it is the default.
#[derive(Args)]
pub(crate) struct WebSocket {
    /// Maximum size of a frame from a client.
    ///
    /// A larger frame closes the connection with code 1009.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_FRAME_KIB", value_name = "KIB",
        default_value_t = 32, value_parser = clap::value_parser!(u32).range(1..=1 << 20))]
    websocket_frame_kib: u32,
    /// Maximum size of a message from a client, or of the response to it.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_MESSAGE_KIB",
        value_name = "KIB", default_value_t = 128,
        value_parser = clap::value_parser!(u32).range(1..=1 << 20))]
    websocket_message_kib: u32,
    /// Time after which an idle connection is closed.
    ///
    /// A connection is idle while no message is sent in either direction. The close code is 1001.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_IDLE_SECONDS",
        value_name = "SECONDS", default_value_t = 600,
        value_parser = durations::seconds(clap::value_parser!(u32).range(1..)))]
    websocket_idle_seconds: u32,
    /// Whether a client's pings reset the idle timeout.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_PINGS_COUNT",
        value_name = "BOOLEAN", default_value = "true", action = clap::ArgAction::Set)]
    websocket_pings_count: bool,
    /// Maximum lifetime of a connection.
    ///
    /// After this time, the connection is closed with code 1001 even if it is active.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_LIFETIME_SECONDS",
        value_name = "SECONDS", default_value_t = 7200,
        value_parser = durations::seconds(clap::value_parser!(u32).range(1..)))]
    websocket_lifetime_seconds: u32,
    /// How to handle binary messages.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_BINARY", value_name = "MODE",
        value_enum, default_value = "refuse")]
    websocket_binary: Binary,
    /// Maximum size of the messages queued for a slow client.
    ///
    /// When the queue is full, senders get an error.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_QUEUE_KIB", value_name = "KIB",
        default_value_t = kib(Connections::QUEUE),
        value_parser = clap::value_parser!(u32).range(1..=1 << 20))]
    websocket_queue_kib: u32,
    /// Time for which a resumable connection waits for its client.
    ///
    /// After this time, $disconnect runs. It applies to stages with the tag
    /// turnpike:websocket-resume=on.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_RESUME_SECONDS",
        value_name = "SECONDS", default_value_t = ResumeSettings::WINDOW_SECONDS,
        value_parser = durations::seconds(clap::value_parser!(u32).range(1..=3600)))]
    websocket_resume_seconds: u32,
    /// Maximum size of a resumable connection's unacknowledged messages.
    ///
    /// When the queue is full, PostToConnection gets 429. A broadcast or a route response ends the
    /// connection with code 1008.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_RESUME_QUEUE_KIB",
        value_name = "KIB", default_value_t = ResumeSettings::QUEUE_KIB,
        value_parser = clap::value_parser!(u32).range(1..=1 << 20))]
    websocket_resume_queue_kib: u32,
    /// Maximum number of connections on the node.
    ///
    /// Additional connection requests get 503.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_CONNECTIONS", value_name = "N",
        default_value_t = Connections::CONNECTIONS)]
    websocket_connections: usize,
    /// Maximum number of connections waiting for $connect to finish.
    ///
    /// Additional connection requests get 429.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_PENDING", value_name = "N",
        default_value_t = Connections::PENDING)]
    websocket_pending: usize,
    /// Maximum number of new connections per second.
    ///
    /// Additional connection requests get 429. By default, there is no limit. AWS allows 500 per
    /// account. `turnpike cluster throttles` shows whether all nodes share the limit.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_CONNECTS_PER_SECOND",
        value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    websocket_connects_per_second: Option<u32>,
    /// Maximum number of @connections calls per second.
    ///
    /// The burst size is half of this value. Additional calls get 429. By default, there is no
    /// limit. AWS allows 10000 per account. `turnpike cluster throttles` shows whether all nodes
    /// share the limit.
    #[arg(long, help_heading = WEBSOCKET, env = "TURNPIKE_WEBSOCKET_CALLS_PER_SECOND",
        value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    websocket_calls_per_second: Option<u32>,
}

/// How binary messages are handled.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Binary {
    /// Close the connection with code 1003, as AWS does.
    Refuse,
    /// Forward the message as base64. Functions see isBase64Encoded, and other integrations see
    /// $context.isBase64Encoded. A response is sent as a binary message if a function sets
    /// isBase64Encoded, if an HTTP_PROXY backend returns application/octet-stream, or if another
    /// integration uses CONVERT_TO_BINARY.
    Base64,
}

impl WebSocket {
    /// The first flag whose value is not AWS's, with that value.
    pub(crate) fn beyond_aws(&self) -> Option<String> {
        let numbers = [
            ("--websocket-frame-kib", self.websocket_frame_kib, 32),
            ("--websocket-message-kib", self.websocket_message_kib, 128),
            ("--websocket-idle-seconds", self.websocket_idle_seconds, 600),
            ("--websocket-lifetime-seconds", self.websocket_lifetime_seconds, 7200),
        ];
        let number = numbers.into_iter().find(|(_, value, at_aws)| value != at_aws);
        let number = number.map(|(flag, value, _)| format!("{flag} {value}"));
        number.or_else(|| {
            (self.websocket_binary == Binary::Base64)
                .then(|| "--websocket-binary base64".to_owned())
        })
    }

    /// The limits of resumable connections.
    pub(crate) fn resume(&self) -> ResumeSettings {
        let window = Duration::from_secs(self.websocket_resume_seconds.into());
        ResumeSettings { window, queue: bytes(self.websocket_resume_queue_kib) }
    }

    /// The same as limits.
    pub(crate) fn limits(&self) -> Connections {
        let mut limits = Connections::default();
        limits.wire.frame = bytes(self.websocket_frame_kib);
        limits.wire.message = bytes(self.websocket_message_kib);
        limits.wire.takes_binary = self.websocket_binary == Binary::Base64;
        limits.idle = Duration::from_secs(self.websocket_idle_seconds.into());
        limits.pings_count = self.websocket_pings_count;
        limits.lifetime = Duration::from_secs(self.websocket_lifetime_seconds.into());
        limits.queue = bytes(self.websocket_queue_kib);
        limits.connections = self.websocket_connections;
        limits.pending = self.websocket_pending;
        limits.connects_per_second = self.websocket_connects_per_second;
        limits.calls_per_second = self.websocket_calls_per_second;
        limits
    }
}

const fn kib(bytes: usize) -> u32 {
    (bytes / 1024) as u32
}

const fn bytes(kib: u32) -> usize {
    kib as usize * 1024
}
