//! Decides which addresses a node may connect to on behalf of its users: for integrations, issuers
//! and webhooks (docs/permissions.md#destinations).

use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket};
use std::str::FromStr;
use std::sync::Arc;

use arc_swap::ArcSwap;
use ipnet::{IpNet, Ipv4Net, Ipv6Net};

/// The link-local networks, and the network of AWS's metadata services for IPv6. Cloud providers
/// serve the machine's credentials there.
const LINK_LOCAL: [IpNet; 3] = [
    IpNet::V4(Ipv4Net::new_assert(Ipv4Addr::new(169, 254, 0, 0), 16)),
    IpNet::V6(Ipv6Net::new_assert(Ipv6Addr::new(0xfe80, 0, 0, 0, 0, 0, 0, 0), 10)),
    IpNet::V6(Ipv6Net::new_assert(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0), 32)),
];

/// The rules for outgoing connections. Cheap to clone; clones share the list of own listeners.
#[derive(Clone, Debug)]
pub struct Destinations(Option<Arc<Rules>>);

#[derive(Debug)]
struct Rules {
    allowed: Vec<Network>,
    denied: Vec<Network>,
    own: ArcSwap<Vec<SocketAddr>>,
}

/// An entry of the allowed or denied destinations: a network, optionally with one port.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Network {
    addresses: IpNet,
    port: Option<u16>,
}

/// A connection is not allowed.
#[derive(Clone, Debug, PartialEq, thiserror::Error)]
#[error("connections to {address} are denied: {rule}")]
pub struct Denied {
    address: SocketAddr,
    rule: Rule,
}

#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
enum Rule {
    #[error(
        "it is an internal listener of a Turnpike node; to allow it, add the address with its port to --allowed-destinations"
    )]
    Own,
    #[error(
        "it is a link-local or instance metadata address; to allow it, add it to --allowed-destinations"
    )]
    LinkLocal,
    #[error("it matches {0} in --denied-destinations")]
    Listed(Network),
    #[error("it matches no entry of --allowed-destinations")]
    Unlisted,
}

impl Destinations {
    /// Allows every address.
    pub fn any() -> Self {
        Self(None)
    }

    /// Allows the `allowed` networks, except for `denied` ones, link-local addresses and the nodes'
    /// own listeners. The most specific entry decides, and a denied entry wins a tie.
    pub fn new(allowed: Vec<Network>, denied: Vec<Network>) -> Self {
        Self(Some(Arc::new(Rules { allowed, denied, own: ArcSwap::default() })))
    }

    /// Replaces the list of the nodes' own listeners. An unspecified address stands for every
    /// address of this machine.
    pub fn set_own(&self, listeners: Vec<SocketAddr>) {
        if let Some(rules) = &self.0 {
            rules.own.store(Arc::new(listeners));
        }
    }

    /// Returns `true` if `ip` is an address of this machine, or one on which another node listens.
    pub fn is_node(&self, ip: IpAddr) -> bool {
        let has = |rules: &Rules| rules.own.load().iter().any(|it| it.ip() == ip.to_canonical());
        self.0.as_deref().is_some_and(has) || is_local(ip)
    }

    /// Checks a resolved address before a connection is opened. Sends nothing.
    pub fn check(&self, address: SocketAddr) -> Result<(), Denied> {
        let Some(rules) = &self.0 else { return Ok(()) };
        let reached = SocketAddr::new(reached(address.ip()), address.port());
        rules.check(reached).map_err(|rule| Denied { address, rule })
    }
}

impl Default for Destinations {
    /// Denies only link-local addresses and the nodes' own listeners.
    fn default() -> Self {
        Self::new(Network::ALL.split(',').filter_map(|it| it.parse().ok()).collect(), Vec::new())
    }
}

impl Rules {
    fn check(&self, address: SocketAddr) -> Result<(), Rule> {
        let best = |list: &[Network]| {
            list.iter().filter(|it| it.contains(address)).max_by_key(|it| it.rank()).copied()
        };
        let allowed = best(&self.allowed).map(|it| it.rank());
        if let Some(denied) = best(&self.denied).filter(|it| Some(it.rank()) >= allowed) {
            return Err(Rule::Listed(denied));
        }
        let (prefix, _) = allowed.ok_or(Rule::Unlisted)?;
        if LINK_LOCAL.iter().any(|it| it.contains(&address.ip()) && it.prefix_len() > prefix) {
            return Err(Rule::LinkLocal);
        }
        let is_named = || self.allowed.iter().any(|it| it.port.is_some() && it.contains(address));
        if self.own.load().iter().any(|listener| accepts(*listener, address)) && !is_named() {
            return Err(Rule::Own);
        }
        Ok(())
    }
}

/// The address at which a connection to `ip` arrives: the kernel sends IPv4-mapped addresses over
/// IPv4, and unspecified addresses to loopback.
fn reached(ip: IpAddr) -> IpAddr {
    match ip.to_canonical() {
        IpAddr::V4(Ipv4Addr::UNSPECIFIED) => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(Ipv6Addr::UNSPECIFIED) => Ipv6Addr::LOCALHOST.into(),
        other => other,
    }
}

/// Returns `true` if `listener` would accept a connection to `address`.
fn accepts(listener: SocketAddr, address: SocketAddr) -> bool {
    listener.port() == address.port()
        && match listener.ip().to_canonical() {
            IpAddr::V4(Ipv4Addr::UNSPECIFIED) => address.is_ipv4() && is_local(address.ip()),
            IpAddr::V6(Ipv6Addr::UNSPECIFIED) => is_local(address.ip()),
            ip => ip == address.ip(),
        }
}

/// Returns `true` if `ip` is an address of this machine now. Sends nothing.
pub fn is_local(ip: IpAddr) -> bool {
    let ip = reached(ip);
    if ip.is_loopback() {
        return true;
    }
    match UdpSocket::bind((ip, 0)) {
        // With `ip_nonlocal_bind` any address can be bound, but only a local one has a route.
        Ok(socket) => socket.local_addr().and_then(|own| socket.connect(own)).is_ok(),
        // Without a free descriptor the answer is unknown, and "local" is the safe one.
        Err(error) => error.kind() != std::io::ErrorKind::AddrNotAvailable,
    }
}

impl Network {
    /// Every address: the default of the allowed destinations.
    pub const ALL: &str = "0.0.0.0/0,::/0";

    fn contains(&self, address: SocketAddr) -> bool {
        self.addresses.contains(&address.ip()) && self.port.is_none_or(|it| it == address.port())
    }

    /// Orders entries from the least to the most specific.
    fn rank(&self) -> (u8, bool) {
        (self.addresses.prefix_len(), self.port.is_some())
    }
}

impl FromStr for Network {
    type Err = &'static str;

    /// Parses `NETWORK`, `NETWORK:PORT` or `[NETWORK]:PORT`. A network may be a single address.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let network = |text: &str| {
            let network = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)).ok()?;
            // Addresses are compared in their IPv4 form, so a mapped entry would match nothing.
            match (network, network.addr().to_canonical()) {
                (IpNet::V6(_), ip @ IpAddr::V4(_)) => {
                    IpNet::new(ip, network.prefix_len().checked_sub(96)?).ok()
                }
                _ => Some(network),
            }
        };
        let with_port = || {
            let (host, port) = text.rsplit_once(':')?;
            let bracketed = host.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
            let addresses = network(bracketed.or((!host.contains(':')).then_some(host))?)?;
            Some(Self { addresses, port: Some(port.parse().ok().filter(|port| *port > 0)?) })
        };
        network(text).map(|addresses| Self { addresses, port: None }).or_else(with_port).ok_or(
            "expected an IP address or a CIDR block with an optional port, such as 10.0.0.0/8, 10.0.0.0/8:443 or [fd00::/8]:443",
        )
    }
}

impl fmt::Display for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.addresses, self.port) {
            (addresses, None) => write!(f, "{addresses}"),
            (IpNet::V4(addresses), Some(port)) => write!(f, "{addresses}:{port}"),
            (IpNet::V6(addresses), Some(port)) => write!(f, "[{addresses}]:{port}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The rule that denies `address`. No case opens a socket: wildcard listeners meet only loopback.
    fn rule(allowed: &str, denied: &str, address: &str) -> Option<Rule> {
        let list =
            |text: &str| text.split_terminator(',').map(|it| it.parse().expect(it)).collect();
        let destinations = Destinations::new(list(allowed), list(denied));
        let own = ["127.0.0.1:1", "0.0.0.0:2", "[::]:3", "10.0.0.7:4"];
        destinations.set_own(own.map(|it| it.parse().expect(it)).into());
        destinations.check(address.parse().expect(address)).err().map(|denied| denied.rule)
    }

    #[test]
    fn defaults_deny_link_local_addresses_and_own_listeners() {
        for (address, expected) in [
            ("169.254.169.254:80", Some(Rule::LinkLocal)),
            ("169.254.170.2:80", Some(Rule::LinkLocal)),
            ("[::ffff:169.254.169.254]:80", Some(Rule::LinkLocal)),
            ("[fe80::1]:80", Some(Rule::LinkLocal)),
            ("[febf::1]:80", Some(Rule::LinkLocal)),
            ("[fd00:ec2::254]:80", Some(Rule::LinkLocal)),
            ("[fd00:ec2::23]:80", Some(Rule::LinkLocal)),
            ("169.255.0.1:80", None),
            ("[fd00:ec3::254]:80", None),
            ("127.0.0.1:1", Some(Rule::Own)),
            ("0.0.0.0:1", Some(Rule::Own)),
            ("[::ffff:127.0.0.1]:1", Some(Rule::Own)),
            ("[::ffff:0.0.0.0]:1", Some(Rule::Own)),
            ("127.0.0.2:1", None),
            ("127.0.0.2:2", Some(Rule::Own)),
            ("[::1]:2", None),
            ("[::]:3", Some(Rule::Own)),
            ("127.9.9.9:3", Some(Rule::Own)),
            ("10.0.0.7:4", Some(Rule::Own)),
            ("10.0.0.7:5", None),
            ("10.0.0.8:4", None),
        ] {
            assert_eq!(rule(Network::ALL, "", address), expected, "{address}");
        }
    }

    #[test]
    fn the_most_specific_entry_decides() {
        let listed = |text: &str| Some(Rule::Listed(text.parse().expect(text)));
        for (allowed, denied, address, expected) in [
            ("10.0.0.0/8", "", "10.1.1.1:80", None),
            ("10.0.0.0/8", "", "11.1.1.1:80", Some(Rule::Unlisted)),
            ("10.0.0.0/8:443", "", "10.1.1.1:80", Some(Rule::Unlisted)),
            ("10.0.0.0/8", "10.1.0.0/16", "10.1.1.1:80", listed("10.1.0.0/16")),
            ("10.1.0.0/16", "10.0.0.0/8", "10.1.1.1:80", None),
            ("10.0.0.0/8", "10.0.0.0/8", "10.1.1.1:80", listed("10.0.0.0/8")),
            ("10.0.0.0/8:80", "10.0.0.0/8", "10.1.1.1:80", None),
            (Network::ALL, "127.0.0.0/8", "0.0.0.0:80", listed("127.0.0.0/8")),
            (Network::ALL, "::ffff:10.0.0.0/104", "10.1.1.1:80", listed("10.0.0.0/8")),
            (Network::ALL, "[fd00::/8]:80", "[fd00::1]:80", listed("[fd00::/8]:80")),
            ("0.0.0.0/0:80", "", "169.254.169.254:80", Some(Rule::LinkLocal)),
            ("fc00::/7", "", "[fd00:ec2::254]:80", Some(Rule::LinkLocal)),
            ("169.254.0.0/16", "", "169.254.1.1:80", None),
            ("127.0.0.1", "", "127.0.0.1:1", Some(Rule::Own)),
            ("127.0.0.1,127.0.0.0/8:1", "", "127.0.0.1:1", None),
        ] {
            assert_eq!(rule(allowed, denied, address), expected, "{allowed} {denied} {address}");
        }
    }

    #[test]
    fn invalid_entries_are_rejected() {
        for text in ["", "example.com", "10.0.0.0/33", "10.0.0.1:0", "10.0.0.1:", "fd00::/8:80"] {
            assert!(text.parse::<Network>().is_err(), "{text}");
        }
    }
}
