//! Identifies the connections of trusted proxies on one worker thread of a listener.

use std::cell::Cell;
use std::io;
use std::time::{Duration, Instant};

use tokio::net::TcpStream;

use super::config::Proxies;
use turnpike_http::server::{Proxied, ProxyProtocol, TrustedProxies};

/// Minimum time between two warnings of one worker about PROXY headers.
const WARNING_INTERVAL: Duration = Duration::from_secs(60);

/// The first step for a new connection, before TLS.
pub(super) struct ProxyCheck {
    trusted: TrustedProxies,
    protocol: ProxyProtocol,
    warned: Cell<Option<Instant>>,
}

impl ProxyCheck {
    /// `None` if no proxy is trusted.
    pub(super) fn new(proxies: Proxies, serves_apis: bool) -> Option<Self> {
        let protocol = match (proxies.use_protocol, serves_apis) {
            (false, _) => ProxyProtocol::Off,
            // A load balancer that omitted the header would let callers write their own.
            (true, true) => ProxyProtocol::Required,
            // Probes and operators connect directly, often from the load balancer's network.
            (true, false) => ProxyProtocol::Optional,
        };
        let trusted = Some(proxies.trusted).filter(|trusted| !trusted.is_empty())?;
        Some(Self { trusted, protocol, warned: Cell::default() })
    }

    /// Returns `None` if the peer is not a trusted proxy.
    pub(super) async fn accept(&self, socket: &mut TcpStream) -> io::Result<Option<Box<Proxied>>> {
        let accepted = Proxied::accept(socket, &self.trusted, self.protocol).await;
        if let Err(error) = &accepted
            && error.kind() == io::ErrorKind::InvalidData
            && self.warned.get().is_none_or(|last| last.elapsed() >= WARNING_INTERVAL)
            && let Ok(peer) = socket.peer_addr()
        {
            self.warned.set(Some(Instant::now()));
            tracing::warn!(
                %peer,
                %error,
                "closed a connection from a trusted proxy; enable the PROXY protocol on that \
                 proxy, or remove its address from --trusted-proxies"
            );
        }
        accepted
    }
}
