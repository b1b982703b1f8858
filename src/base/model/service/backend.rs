//! The pools of a service, and the target groups by which nodes serve them.

use serde::{Deserialize, Serialize};

use crate::balancer::{
    GrpcCodes, HealthCheck, Matcher, PoolOwner, Protocol, ProtocolVersion, Stickiness, Target,
    TargetGroup, TargetTrust, TargetType, attribute, dns_name,
};
use crate::id::ApiId;
use crate::rest::{Strings, spelled};

/// The time between two health checks and their timeout, in seconds.
const INTERVAL: u32 = 5;
/// The consecutive checks that change a target's state.
const THRESHOLD: u32 = 2;

spelled! {
    /// The protocol of a pool's targets.
    #[derive(Default)]
    PoolProtocol {
        /// HTTP/1.1.
        #[default]
        Http1 = "http1",
        /// HTTP/2.
        Http2 = "http2",
        /// gRPC.
        Grpc = "grpc",
    }
}

spelled! {
    /// What keeps a caller on one target.
    PoolSticky {
        /// A cookie of the gateway.
        Cookie = "cookie",
        /// The caller's address.
        SourceIp = "source-ip",
    }
}

/// A pool. Its name has a digest of its other fields, so a changed list is another pool, and a
/// rollout compares the two. A new field must not be written if it has its default, or existing pools
/// get new names.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServicePool {
    /// The name of the target group.
    pub name: String,
    /// Whether the targets use TLS.
    pub is_secure: bool,
    /// Each target's host and port, in order.
    pub targets: Vec<(String, u16)>,
    /// The path for health checks.
    pub health: Option<String>,
    /// The protocol of the targets.
    pub protocol: PoolProtocol,
    /// What keeps a caller on one target.
    pub sticky: Option<PoolSticky>,
    /// Whether targets may have any certificate.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unverified: bool,
    /// The pool's own authorities or client certificate.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tls: Option<PoolTls>,
}

/// The TLS settings of a pool. Their PEM is stored as [secrets](super::BackendSecrets) are, so that a
/// rollback keeps a renewal.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct PoolTls {
    /// Whether it trusts its own authorities instead of the machine's.
    pub has_ca: bool,
    /// Whether it presents a certificate.
    pub has_certificate: bool,
}

impl PoolTls {
    /// The names of the secrets, which take the place of a header's.
    pub const PARTS: [&str; 3] = ["ca", "certificate", "key"];
    /// The owner of the secrets, which no route can be.
    pub const OWNER: &str = "tls";
}

/// The scheme and the authority of a URL.
pub fn origin_of(url: &str) -> &str {
    url.match_indices('/').nth(2).map_or(url, |(at, _)| &url[..at])
}

impl ServicePool {
    /// The pool that is closest to a target group.
    pub fn of_group(group: &TargetGroup, tags: &Strings) -> Self {
        let registered = group.targets.iter().filter(|it| it.draining_since.is_none());
        let mut targets: Vec<_> = registered.map(|it| (it.id.clone(), it.port)).collect();
        targets.sort();
        let check = &group.health_check;
        let has_path = check.protocol.is_http() && check.path != HealthCheck::GRPC_HEALTH_PATH;
        Self {
            name: group.name.to_ascii_lowercase(),
            is_secure: group.protocol.is_secure(),
            targets,
            health: has_path.then(|| check.path.clone()),
            protocol: match group.protocol_version {
                ProtocolVersion::Http1 => PoolProtocol::Http1,
                ProtocolVersion::Http2 => PoolProtocol::Http2,
                ProtocolVersion::Grpc => PoolProtocol::Grpc,
            },
            sticky: group.stickiness().map(|it| match it {
                Stickiness::Cookie { .. } => PoolSticky::Cookie,
                Stickiness::SourceIp => PoolSticky::SourceIp,
            }),
            is_unverified: group.trust(tags) == TargetTrust::Unverified,
            tls: None,
        }
    }

    /// The start of the URLs that reach the pool.
    pub fn origin(&self) -> String {
        format!("http://{}", dns_name(&self.name))
    }

    /// The origin of each target, without a default port.
    pub fn target_origins(&self) -> impl Iterator<Item = String> {
        let (scheme, usual) = if self.is_secure { ("https", 443) } else { ("http", 80) };
        self.targets.iter().map(move |(host, port)| {
            let host = if host.contains(':') { format!("[{host}]") } else { host.clone() };
            let port = if *port == usual { String::new() } else { format!(":{port}") };
            format!("{scheme}://{host}{port}")
        })
    }

    /// The pool's target group. `now` is in milliseconds since 1970.
    pub fn target_group(&self, api: &ApiId, arn: String, now: i64) -> TargetGroup {
        let protocol = if self.is_secure { Protocol::Https } else { Protocol::Http };
        let is_grpc = self.protocol == PoolProtocol::Grpc;
        // A server need not have gRPC's health service.
        let codes = if self.health.is_some() { "0" } else { "0,12" };
        let usual_path = if is_grpc { HealthCheck::GRPC_HEALTH_PATH } else { "/" };
        let target = |(id, port): &(String, u16)| Target {
            id: id.clone(),
            port: *port,
            registered: now,
            draining_since: None,
            zone: None,
        };
        let sticky = self.sticky.into_iter().flat_map(|sticky| {
            let kind = if sticky == PoolSticky::Cookie { "lb_cookie" } else { "source_ip" };
            [(attribute::STICKINESS, "true"), (attribute::STICKINESS_TYPE, kind)]
        });
        TargetGroup {
            arn,
            name: self.name.clone(),
            protocol,
            protocol_version: match self.protocol {
                PoolProtocol::Http1 => ProtocolVersion::Http1,
                PoolProtocol::Http2 => ProtocolVersion::Http2,
                PoolProtocol::Grpc => ProtocolVersion::Grpc,
            },
            port: if self.is_secure { 443 } else { 80 },
            health_check: HealthCheck {
                protocol: if self.health.is_some() || is_grpc { protocol } else { Protocol::Tcp },
                port: None,
                path: self.health.as_deref().unwrap_or(usual_path).to_owned(),
                matcher: Matcher::of_range(200..=399),
                grpc_codes: GrpcCodes::try_from(codes.to_owned()).ok().filter(|_| is_grpc),
                interval_seconds: INTERVAL,
                timeout_seconds: INTERVAL,
                healthy_threshold: THRESHOLD,
                unhealthy_threshold: THRESHOLD,
            },
            targets: self.targets.iter().map(target).collect(),
            attributes: sticky.map(|(key, value)| (key.to_owned(), value.to_owned())).collect(),
            target_type: TargetType::Ip,
            vpc_id: None,
            ip_address_type: "ipv4".to_owned(),
            verifies_by_default: self.is_secure && !self.is_unverified,
            owner: Some(PoolOwner { api: api.clone(), listed: self.targets.clone() }),
        }
    }
}
