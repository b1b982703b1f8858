//! The account and region of the gateway, and the networks whose callers reach private APIs
//! (docs/internals/aws/authorization.md#private-apis).

use std::net::IpAddr;
use std::str::FromStr;
use std::time::Duration;

use ipnet::IpNet;

use crate::message::{Head, Peer};
use turnpike_http::client::{Destinations, Origin};

/// The account and region that this gateway stands for, as `$context` and ARNs show them, and its
/// private networks.
#[derive(Debug)]
pub struct Owner {
    /// The account's ID, twelve digits.
    pub account: String,
    /// The region's name.
    pub region: String,
    /// The networks whose callers reach private APIs. The first that has a caller counts.
    pub private_networks: Vec<PrivateNetwork>,
    /// The nodes' addresses, unless their integrations may call private APIs.
    pub nodes: Option<Destinations>,
    /// The public URL, if the operator has stated one.
    pub public_site: Option<PublicSite>,
    /// The limits that the operator has set on the node.
    pub caps: NodeCaps,
}

/// The parts of a node's public URL.
#[derive(Debug)]
pub struct PublicSite {
    /// The scheme, the host and the port.
    pub origin: Origin,
    /// Whether each API has a name below the host.
    pub is_by_api: bool,
    /// The path that a proxy in front of the node removes, without a trailing slash.
    pub path: String,
}

/// The limits that an operator has set explicitly on a node. They cap transparent APIs, to which
/// the node's defaults do not apply.
#[derive(Clone, Copy, Debug, Default)]
pub struct NodeCaps {
    /// `--max-request-mib`, in bytes.
    pub request: Option<u64>,
    /// `--max-integration-timeout-ms`.
    pub timeout: Option<Duration>,
    /// `--grpc-idle-seconds`.
    pub grpc_idle: Option<Duration>,
    /// `--websocket-idle-seconds`.
    pub tunnel_idle: Option<Duration>,
    /// `--websocket-lifetime-seconds`.
    pub tunnel_lifetime: Option<Duration>,
}

impl Owner {
    /// The ID of the VPC endpoint of the private network that contains an address.
    pub fn endpoint_of(&self, address: IpAddr) -> Option<&str> {
        self.private_networks.iter().find(|network| network.has(address))?.endpoint.as_deref()
    }

    /// Returns `true` if a request comes from an integration of this cluster, and private APIs are
    /// closed to those.
    pub(crate) fn excludes(&self, request: &Head) -> bool {
        let (Some(nodes), Peer::Address(address)) = (&self.nodes, request.peer) else {
            return false;
        };
        request.is_from_gateway() && nodes.is_node(address)
    }
}

/// A network whose callers reach private APIs, as they would through a VPC endpoint.
#[derive(Clone, Debug, PartialEq)]
pub struct PrivateNetwork {
    network: IpNet,
    /// The ID of the VPC endpoint that policies know it by.
    pub endpoint: Option<String>,
    /// The ID of the VPC that policies know it by.
    pub vpc: Option<String>,
}

impl PrivateNetwork {
    /// This machine, and the addresses that no router of the internet forwards (RFC 1918, RFC 4193).
    pub const DEFAULT: &str =
        "127.0.0.0/8,::1/128,10.0.0.0/8,172.16.0.0/12,192.168.0.0/16,fc00::/7";

    /// The networks of [`PrivateNetwork::DEFAULT`].
    pub fn defaults() -> Vec<Self> {
        Self::DEFAULT.split(',').filter_map(|text| text.parse().ok()).collect()
    }

    /// Whether a caller with this address is in the network.
    pub(crate) fn has(&self, address: IpAddr) -> bool {
        self.network.contains(&address.to_canonical())
    }
}

impl FromStr for PrivateNetwork {
    type Err = String;

    /// Parses `NETWORK`, `NETWORK=VPCE` or `NETWORK=VPCE@VPC`.
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let (network, ids) = text.split_once('=').unwrap_or((text, ""));
        let (endpoint, vpc) = ids.split_once('@').unwrap_or((ids, ""));
        let network = network
            .parse()
            .or_else(|_| network.parse::<IpAddr>().map(IpNet::from))
            .map_err(|_| {
                format!("invalid network {network:?}: expected a CIDR block such as 10.0.0.0/8")
            })?;
        for (id, kind) in [(endpoint, "vpce-"), (vpc, "vpc-")] {
            if !id.is_empty() && !id.starts_with(kind) {
                return Err(format!("{id:?} must start with {kind}"));
            }
        }
        let id = |id: &str| Some(id.to_owned()).filter(|id| !id.is_empty());
        Ok(Self { network, endpoint: id(endpoint), vpc: id(vpc) })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_network_has_its_addresses_and_ids() {
        for (text, address, expected) in [
            ("10.0.0.0/8", "10.1.2.3", true),
            ("10.0.0.0/8", "::ffff:10.1.2.3", true),
            ("10.0.0.0/8", "11.1.2.3", false),
            ("10.0.0.1=vpce-1@vpc-2", "10.0.0.1", true),
            ("fc00::/7=vpce-1", "fd00::1", true),
            ("fc00::/7=vpce-1", "10.0.0.1", false),
        ] {
            let network: PrivateNetwork = text.parse().expect(text);
            assert_eq!(network.has(address.parse().expect("an address")), expected, "{text}");
        }
        let network: PrivateNetwork = "10.0.0.1=vpce-1@vpc-2".parse().expect("a network");
        assert_eq!(network.endpoint.as_deref(), Some("vpce-1"));
        assert_eq!(network.vpc.as_deref(), Some("vpc-2"));
    }

    #[test]
    fn what_is_no_network_is_refused() {
        for text in ["", "10.0.0.0/33", "vpce-1", "10.0.0.0/8=vpc-1", "10.0.0.0/8=vpce-1@vpce-1"] {
            assert!(text.parse::<PrivateNetwork>().is_err(), "{text}");
        }
        assert_eq!(PrivateNetwork::defaults().len(), 6);
    }
}
