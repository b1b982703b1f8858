//! Finding the address at which other nodes can reach this one, if none is configured.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use tokio::net::{UdpSocket, lookup_host};

/// Addresses reserved for documentation (RFC 5737, RFC 3849). The route to them is this machine's
/// default route.
const OUTSIDE: [&str; 2] = ["192.0.2.1:9", "[2001:db8::1]:9"];

/// Whether an address needs DNS.
pub(crate) fn is_host_name(address: &str) -> bool {
    let host = address.rsplit_once(':').map_or(address, |(host, _)| host);
    host.trim_matches(['[', ']']).parse::<IpAddr>().is_err()
}

/// The bound address, or, if that is a wildcard address, the one from which this machine reaches
/// the other nodes.
///
/// The operating system is asked for its route to them; nothing is sent.
pub(crate) async fn reachable(bound: SocketAddr, others: &[String]) -> SocketAddr {
    if !bound.ip().is_unspecified() {
        return bound;
    }
    for other in others.iter().map(String::as_str).chain(OUTSIDE) {
        if let Ok(source) = source_towards(other, bound.is_ipv6()).await
            && !source.is_unspecified()
        {
            return SocketAddr::new(source, bound.port());
        }
    }
    SocketAddr::new(Ipv4Addr::LOCALHOST.into(), bound.port())
}

/// Prefers IPv4, which a listener on the IPv6 wildcard address accepts too.
async fn source_towards(other: &str, accepts_ipv6: bool) -> std::io::Result<IpAddr> {
    let usable = lookup_host(other).await?.filter(|it| it.is_ipv4() || accepts_ipv6);
    let other = usable.min_by_key(SocketAddr::is_ipv6).ok_or(std::io::ErrorKind::NotFound)?;
    let any: IpAddr =
        if other.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(other).await?;
    Ok(socket.local_addr()?.ip())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_names_differ_from_ip_addresses() {
        for (address, expected) in [
            ("node-1.example:9400", true),
            ("10.0.0.1:9400", false),
            ("[fd00::1]:9400", false),
            ("fd00::1:9400", false),
        ] {
            assert_eq!(is_host_name(address), expected, "{address}");
        }
    }

    #[tokio::test]
    async fn all_addresses_become_one_that_others_can_use() {
        let bound = |text: &str| text.parse::<SocketAddr>().expect("an address");
        let towards = |other: &str| vec![other.to_owned()];
        assert_eq!(reachable(bound("127.0.0.5:1"), &[]).await, bound("127.0.0.5:1"));
        assert_eq!(
            reachable(bound("0.0.0.0:7"), &towards("127.0.0.1:9400")).await,
            bound("127.0.0.1:7")
        );
        let anywhere = reachable(bound("0.0.0.0:7"), &[]).await;
        assert!(!anywhere.ip().is_unspecified() && anywhere.port() == 7, "{anywhere}");
    }
}
