//! Three upstreams, which a node reaches by their host name or as a target group.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Duration;

use tokio::net::UdpSocket;

use super::signature::{element, query};
use crate::upstream::Upstream;

/// The pool's addresses. The fixture's upstream has the first.
const HOSTS: [Ipv4Addr; 3] =
    [Ipv4Addr::LOCALHOST, Ipv4Addr::new(127, 0, 0, 2), Ipv4Addr::new(127, 0, 0, 3)];
/// Interval at which the targets' health is polled.
const POLL: Duration = Duration::from_millis(500);

/// The upstreams that the fixture lacks, and a DNS server that resolves every name to all of them.
pub(crate) struct Pool {
    /// The DNS server's address.
    pub(crate) dns: SocketAddr,
    port: u16,
    _upstreams: Vec<Upstream>,
}

impl Pool {
    /// Starts the DNS server, and the other upstreams on the port of the first one.
    pub(super) async fn start(port: u16, cores: &str, directory: &Path) -> anyhow::Result<Pool> {
        let mut upstreams = Vec::new();
        for host in &HOSTS[1..] {
            upstreams.push(Upstream::start_at((*host, port).into(), cores, directory).await?);
        }
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let dns = socket.local_addr()?;
        tokio::spawn(async move {
            let mut query = [0; 512];
            while let Ok((length, peer)) = socket.recv_from(&mut query).await {
                if let Some(response) = dns_response(&query[..length]) {
                    // The resolver repeats a query whose response is lost.
                    let _ = socket.send_to(&response, peer).await;
                }
            }
        });
        Ok(Pool { dns, port, _upstreams: upstreams })
    }

    /// The host name and port of the upstreams.
    pub(crate) fn named(&self) -> String {
        format!("pool.test:{}", self.port)
    }

    /// Creates a load balancer on the node with this admin address. Returns its host name when all
    /// upstreams are healthy.
    pub(crate) async fn declared(&self, node: SocketAddr) -> anyhow::Result<String> {
        Self::declare(node, "bench", &HOSTS, self.port, &[]).await
    }

    /// Like [`declared`](Self::declared), for any name and targets, and with further members of their group.
    pub(crate) async fn declare(
        node: SocketAddr,
        name: &str,
        hosts: &[Ipv4Addr],
        port: u16,
        more: &[(&str, &str)],
    ) -> anyhow::Result<String> {
        let elb = async |action: &str, members: &[(&str, &str)]| {
            let service = ("elasticloadbalancing", "2015-12-01");
            query(node, service, action, members).await
        };
        let port = port.to_string();
        let (name, http, port) = (("Name", name), ("Protocol", "HTTP"), ("Port", &*port));
        let members = [name, http, port, ("TargetType", "ip"), ("VpcId", "vpc-1")];
        let created = elb("CreateTargetGroup", &[&members, more].concat()).await?;
        let group = ("TargetGroupArn", element(&created, "TargetGroupArn")?);
        for host in hosts {
            elb("RegisterTargets", &[group, ("Targets.member.1.Id", &host.to_string())]).await?;
        }
        let balancer = elb("CreateLoadBalancer", &[name]).await?;
        let listener = [
            ("LoadBalancerArn", element(&balancer, "LoadBalancerArn")?),
            http,
            ("Port", "80"),
            ("DefaultActions.member.1.Type", "forward"),
            ("DefaultActions.member.1.TargetGroupArn", group.1),
        ];
        elb("CreateListener", &listener).await?;
        while elb("DescribeTargetHealth", &[group]).await?.matches(">healthy<").count()
            < hosts.len()
        {
            tokio::time::sleep(POLL).await;
        }
        Ok(element(&balancer, "DNSName")?.to_owned())
    }
}

/// The response to a DNS query (RFC 1035, 4.1): [`HOSTS`] for type A, and no records otherwise.
fn dns_response(query: &[u8]) -> Option<Vec<u8>> {
    let name = query.get(12..)?.iter().position(|&byte| byte == 0)? + 1;
    let question = query.get(12..12 + name + 4)?;
    let hosts = if question[name..].starts_with(&[0, 1]) { &HOSTS[..] } else { &[] };
    let head = [0x85, 0x80, 0, 1, 0, hosts.len() as u8, 0, 0, 0, 0];
    let mut response = [&query[..2], &head, question].concat();
    for host in hosts {
        // A pointer to the name, type A, class IN, a TTL of 3,600 s, and the address's length.
        response.extend([0xc0, 12, 0, 1, 0, 1, 0, 0, 0x0e, 0x10, 0, 4]);
        response.extend(host.octets());
    }
    Some(response)
}
