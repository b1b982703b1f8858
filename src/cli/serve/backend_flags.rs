//! The flags of `turnpike serve` for calls to backends.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use clap::Args;
use rustix::process::{Resource, getrlimit};

use crate::durations;
use crate::headings::BACKENDS;
use turnpike_node::Backends;

/// The default limit of requests in flight to one pool, on a node with enough files.
const MAX_REQUESTS: u32 = 8192;
/// Each request holds two files, so a quarter of them leaves half to all other pools.
const SHARE_OF_FILES: u64 = 4;
/// The port of a name server that is given without one.
const DNS_PORT: u16 = 53;

#[derive(Args)]
pub(crate) struct BackendFlags {
    /// Time after which an idle backend connection is closed.
    ///
    /// A shorter timeout in the backend's `Keep-Alive` header takes precedence. 0 disables
    /// connection reuse.
    #[arg(long, help_heading = BACKENDS, env = "TURNPIKE_BACKEND_IDLE_TIMEOUT",
        value_name = "SECONDS", default_value_t = 50,
        value_parser = durations::seconds(clap::value_parser!(u64).range(..=86_400)))]
    backend_idle_timeout: u64,
    /// Time without a message in either direction after which a gRPC call ends.
    #[arg(long, help_heading = BACKENDS, env = "TURNPIKE_GRPC_IDLE_SECONDS",
        value_name = "SECONDS", default_value_t = 600,
        value_parser = durations::seconds(clap::value_parser!(u64).range(1..=604_800)))]
    grpc_idle_seconds: u64,
    /// Maximum number of requests in flight to one backend pool.
    ///
    /// The limit applies per node. Additional requests get 503. The default is 8192. For HTTP/1.1
    /// backends, it is at most a quarter of the open file limit.
    #[arg(long, help_heading = BACKENDS, env = "TURNPIKE_BACKEND_MAX_REQUESTS", value_name = "N",
        value_parser = clap::value_parser!(u32).range(1..))]
    backend_max_requests: Option<u32>,
    /// DNS servers that resolve the host names of backends.
    ///
    /// By default, the node uses the servers in /etc/resolv.conf.
    #[arg(long, help_heading = BACKENDS, env = "TURNPIKE_DNS_SERVER",
        value_name = "ADDRESS[:PORT]", value_delimiter = ',', value_parser = name_server)]
    dns_server: Vec<SocketAddr>,
}

impl BackendFlags {
    /// The settings of the node's pools.
    pub(crate) fn settings(&self) -> Backends {
        let default = defaults();
        Backends {
            idle_timeout: Duration::from_secs(self.backend_idle_timeout),
            grpc_idle_timeout: Duration::from_secs(self.grpc_idle_seconds),
            max_requests: self.backend_max_requests.unwrap_or(default.max_requests),
            max_streams: self.backend_max_requests.unwrap_or(default.max_streams),
            name_servers: self.dns_server.clone(),
            ..default
        }
    }
}

/// The settings of a node that is given none.
pub(crate) fn defaults() -> Backends {
    let files = getrlimit(Resource::Nofile).maximum.unwrap_or(u64::MAX) / SHARE_OF_FILES;
    let max_requests = u32::try_from(files).map_or(MAX_REQUESTS, |files| files.min(MAX_REQUESTS));
    Backends { max_requests, max_streams: MAX_REQUESTS, ..Backends::default() }
}

fn name_server(text: &str) -> Result<SocketAddr, &'static str> {
    let without_port = |_| text.parse().map(|ip: IpAddr| SocketAddr::new(ip, DNS_PORT));
    text.parse()
        .or_else(without_port)
        .map_err(|_| "expected an IP address, such as 10.0.0.2 or 10.0.0.2:53")
}
