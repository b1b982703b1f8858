//! A caller, as trusted proxies describe it.

use std::net::IpAddr;

/// The caller of a request. A field is `None` if no proxy has reported it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Caller {
    /// The caller's address. An IPv4 address is never in its IPv6-mapped form.
    pub address: IpAddr,
    /// The source of that address.
    pub via: Via,
    /// Whether the caller used TLS.
    pub is_secure: Option<bool>,
    /// The port that the caller connected to.
    pub port: Option<u16>,
}

/// The source of a caller's address.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Via {
    /// It is the address of the connection's peer.
    Direct,
    /// A trusted proxy has reported it.
    Proxy {
        /// The number of entries at the end of `X-Forwarded-For` that are the caller's own and
        /// those of trusted proxies.
        entries: u8,
    },
    /// It is the proxy's address, because the PROXY header names no caller (`LOCAL`, `UNKNOWN`). The
    /// real caller may be anywhere.
    Unnamed,
}
