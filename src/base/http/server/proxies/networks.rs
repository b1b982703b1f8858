//! The networks of trusted proxies.

use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;

use ipnet::IpNet;

/// Length of the prefix `::ffff:0:0/96` of IPv4-mapped addresses.
const MAPPED_PREFIX: u8 = 96;

/// A CIDR block or a single address.
#[derive(Clone, Copy, Debug)]
pub struct ProxyNetwork(IpNet);

impl FromStr for ProxyNetwork {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let text = text.trim();
        let network = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
        let network =
            network.map_err(|_| "expected an address or a CIDR block such as 10.0.0.0/8")?;
        // Peers are compared in their IPv4 form, so a mapped network must have that form too.
        let unmapped = match (network, network.addr().to_canonical()) {
            (IpNet::V6(mapped), address @ IpAddr::V4(_)) => {
                let length = mapped.prefix_len().checked_sub(MAPPED_PREFIX);
                length.and_then(|length| IpNet::new(address, length).ok())
            }
            _ => None,
        };
        Ok(Self(unmapped.unwrap_or(network)))
    }
}

/// The peers that may name a caller other than themselves. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct TrustedProxies(Arc<[ProxyNetwork]>);

impl TrustedProxies {
    /// Trusts the peers in these networks.
    pub fn new(networks: Vec<ProxyNetwork>) -> Self {
        Self(networks.into())
    }

    /// Whether no peer is trusted.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether a canonical address is that of a trusted proxy.
    pub(super) fn contains(&self, address: IpAddr) -> bool {
        self.0.iter().any(|network| network.0.contains(&address))
    }
}
