//! Reads the `X-Forwarded-` headers of a trusted proxy. They are read from the right, because each
//! proxy appends to what it has received, and the caller may have written the rest.

use std::net::{IpAddr, Ipv6Addr, SocketAddr};

use super::caller::{Caller, Via};
use super::networks::TrustedProxies;
use crate::{Headers, Known};

/// Maximum number of entries of `X-Forwarded-For` that are examined.
const MAX_ENTRIES: u8 = 32;

/// The caller's entry of `X-Forwarded-For` is not an address, or follows too many proxies.
///
/// The request must be rejected. An entry further left may be forged, and the proxy's own address
/// would evade deny lists and open private APIs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct InvalidForwardedFor;

/// The caller for which `proxy` forwards a request: the last entry that is not a trusted proxy, or
/// else the first entry. Without entries, the request is the proxy's own.
pub(super) fn caller(
    proxy: Caller,
    headers: &Headers,
    trusted: &TrustedProxies,
) -> Result<Caller, InvalidForwardedFor> {
    let mut caller = proxy;
    let mut counts = 1..=MAX_ENTRIES;
    for entry in from_right(headers, Known::ForwardedFor) {
        caller.via = Via::Proxy { entries: counts.next().ok_or(InvalidForwardedFor)? };
        caller.address = address(entry).ok_or(InvalidForwardedFor)?.to_canonical();
        if !trusted.contains(caller.address) {
            break;
        }
    }
    if let Some(scheme) = from_right(headers, Known::ForwardedProto).next() {
        // Traefik reports WebSocket handshakes as `ws` and `wss`.
        let is_secure =
            scheme.eq_ignore_ascii_case(b"https") || scheme.eq_ignore_ascii_case(b"wss");
        let in_host = headers.last_text(Known::Host).and_then(|host| host.rsplit_once(':'));
        let in_host = in_host.and_then(|(_, text)| port(text.as_bytes()));
        caller.port = in_host.or(Some(if is_secure { 443 } else { 80 }));
        caller.is_secure = Some(is_secure);
    }
    caller.port = from_right(headers, Known::ForwardedPort).next().and_then(port).or(caller.port);
    Ok(caller)
}

/// The entries of a list that may span several lines, starting with the last.
fn from_right(headers: &Headers, name: Known) -> impl Iterator<Item = &[u8]> {
    let lines = headers.all(name).rev();
    lines.flat_map(|line| line.as_bytes().rsplit(|byte| *byte == b',')).map(<[u8]>::trim_ascii)
}

/// Parses an address, which some proxies write with a port or in brackets.
fn address(entry: &[u8]) -> Option<IpAddr> {
    let text = str::from_utf8(entry).ok()?;
    if let Some(inner) = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return inner.parse::<Ipv6Addr>().ok().map(IpAddr::V6);
    }
    text.parse().or_else(|_| text.parse::<SocketAddr>().map(|it| it.ip())).ok()
}

fn port(text: &[u8]) -> Option<u16> {
    str::from_utf8(text).ok()?.parse().ok().filter(|port| *port != 0)
}
