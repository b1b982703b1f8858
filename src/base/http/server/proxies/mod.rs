//! Finds the caller behind trusted proxies, from `X-Forwarded-` headers or the PROXY protocol.

mod protocol;

mod forwarded;

mod caller;
mod networks;

use std::io;
use std::net::IpAddr;

use tokio::net::TcpStream;

use crate::Headers;
use crate::memory::Holder;

pub use caller::{Caller, Via};
pub use forwarded::InvalidForwardedFor;
pub use networks::{ProxyNetwork, TrustedProxies};
pub use protocol::ProxyProtocol;

/// A connection from a trusted proxy.
#[derive(Debug)]
pub struct Proxied {
    /// The source in the PROXY header, or else the proxy itself.
    source: Caller,
    /// `None` if the source is not a trusted proxy, so that its headers are ignored.
    trusted: Option<TrustedProxies>,
}

impl Proxied {
    /// The address of the client that opened the connection, unless the proxy has withheld it.
    pub fn address(&self) -> Option<IpAddr> {
        (self.source.via != Via::Unnamed).then_some(self.source.address)
    }

    /// Whom the connection is charged to.
    pub fn holder(&self) -> Holder {
        self.address().filter(|_| self.trusted.is_none()).map_or(Holder::TRUSTED, Holder::from)
    }

    /// Examines a new connection, and consumes its PROXY header. `None` if the peer is not trusted;
    /// nothing is read then.
    ///
    /// # Errors
    ///
    /// [`io::ErrorKind::InvalidData`] if the header is invalid, or is required and missing.
    pub async fn accept(
        socket: &mut TcpStream,
        trusted: &TrustedProxies,
        protocol: ProxyProtocol,
    ) -> io::Result<Option<Box<Self>>> {
        let peer = socket.peer_addr()?.ip().to_canonical();
        if !trusted.contains(peer) {
            return Ok(None);
        }
        let direct = Caller { address: peer, via: Via::Direct, is_secure: None, port: None };
        let source = protocol::read(socket, protocol, direct).await?;
        let is_proxy = source.via != Via::Unnamed && trusted.contains(source.address);
        Ok(Some(Box::new(Self { source, trusted: is_proxy.then(|| trusted.clone()) })))
    }

    /// The caller of a request on this connection.
    pub fn caller(&self, headers: &Headers) -> Result<Caller, InvalidForwardedFor> {
        match &self.trusted {
            Some(trusted) => forwarded::caller(self.source, headers, trusted),
            None => Ok(self.source),
        }
    }
}
