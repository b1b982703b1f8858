//! Backends, and the resources of those that are pools.
//!
//! A pool's name has a digest of its settings. A changed list is therefore another pool, which only
//! the new deployment calls, so a rollout compares the two.

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::settings::{Backend, Protocol, Sticky};
use crate::values::Flag;
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::balancer::{DNS_SUFFIX, HealthCheck, attribute};
use turnpike_model::json::without_nulls;
use turnpike_model::tags::{APPLY_TAG, VERIFY_TAG};

/// The time between two health checks and their timeout, in seconds.
const INTERVAL: u32 = 5;
/// The consecutive checks that change a target's state.
const THRESHOLD: u32 = 2;

/// A pool's settings.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct FilePool {
    /// The name of the load balancer and of the target group.
    pub(crate) name: String,
    is_secure: bool,
    /// Each target's host and port.
    targets: Vec<(String, u16)>,
    health: Option<String>,
    protocol: Protocol,
    sticky: Option<Sticky>,
    /// The default is left out, because it would change the digests of existing pools.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    is_unverified: bool,
}

/// Where a route's requests go.
#[derive(Clone)]
pub(crate) struct Destination {
    /// The scheme and the authority.
    pub(crate) origin: String,
    /// The path without a trailing slash, if the URL has one.
    pub(crate) path: Option<String>,
    pub(crate) pool: Option<FilePool>,
}

/// The first digits of a value's hash.
pub(crate) fn digest(value: &impl Serialize, digits: usize) -> String {
    format!("{:.digits$}", hex_sha256(json!(value).to_string().as_bytes()))
}

impl Destination {
    /// Reads a backend of the API with this name.
    pub(crate) fn new(api: &str, backend: &Backend) -> Result<Self, &'static str> {
        let Backend { url, health, protocol, sticky, verify } = backend;
        let urls = || url.items.iter().map(|it| &it.0.0);
        let (first, has_path) = &url.items.first().ok_or("expected a URL")?.0;
        if urls().any(|it| it.scheme() != first.scheme() || it.path() != first.path()) {
            return Err("all URLs of a pool must have the same scheme and path");
        }
        if health.as_ref().is_some_and(|it| !it.0.starts_with('/')) {
            return Err("health must be a path that starts with a slash");
        }
        if verify.is_some() && first.scheme() != "https" {
            return Err("verify needs URLs with the scheme https");
        }
        let is_unverified = *verify == Some(Flag(false));
        let path = has_path.then(|| first.path().trim_end_matches('/').to_owned());
        if !url.is_list
            && health.is_none()
            && protocol.is_none()
            && sticky.is_none()
            && !is_unverified
        {
            return Ok(Self { origin: first.origin().ascii_serialization(), path, pool: None });
        }
        let targets = urls().map(|it| {
            let host = it.host_str().unwrap_or_default().trim_matches(['[', ']']);
            (host.to_owned(), it.port_or_known_default().unwrap_or_default())
        });
        let mut pool = FilePool {
            name: api.to_owned(),
            is_secure: first.scheme() == "https",
            targets: targets.collect(),
            health: health.as_ref().map(|it| it.0.clone()),
            protocol: protocol.unwrap_or_default(),
            sticky: *sticky,
            is_unverified,
        };
        pool.targets.sort();
        if pool.targets.windows(2).any(|pair| pair[0] == pair[1]) {
            return Err("the list has a URL twice");
        }
        // A name has at most 32 characters, and must not start with `internal-`.
        let start = if api.starts_with("internal") { format!("api-{api}") } else { api.to_owned() };
        pool.name = format!("{start:.21}-{}", digest(&pool, 10));
        Ok(Self { origin: pool.origin(), path, pool: Some(pool) })
    }
}

impl FilePool {
    /// The start of the URIs that reach the pool.
    pub(crate) fn origin(&self) -> String {
        format!("http://{}{DNS_SUFFIX}", self.name)
    }

    /// The pool in the file's terms.
    pub(crate) fn describe(&self, path: &str) -> String {
        let scheme = if self.is_secure { "https" } else { "http" };
        let urls = self.targets.iter().map(|(host, port)| match host.contains(':') {
            true => format!("{scheme}://[{host}]:{port}{path}"),
            false => format!("{scheme}://{host}:{port}{path}"),
        });
        let protocol = Some(self.protocol).filter(|it| *it != Protocol::Http1);
        let options = json!({
            "health": self.health,
            "protocol": protocol,
            "sticky": self.sticky,
            "verify": self.is_unverified.then_some(false),
        });
        let options = crate::difference::words(&without_nulls(options));
        let options = if options == "{}" { String::new() } else { format!(" {options}") };
        format!("[{}]{options}", urls.collect::<Vec<_>>().join(", "))
    }

    /// The pool's resources, by their logical IDs.
    pub(crate) fn resources(&self, api: &str) -> [(String, Value); 3] {
        let id = self.name.rsplit('-').next().unwrap_or_default();
        let [group, balancer, listener] =
            ["Targets", "Balancer", "Listener"].map(|kind| format!("Pool{id}{kind}"));
        let resource = |kind: &str, properties: Value| json!({"Type": format!("AWS::ElasticLoadBalancingV2::{kind}"), "Properties": properties});
        let forwarding = json!({
            "LoadBalancerArn": {"Ref": balancer},
            "Protocol": "HTTP",
            "Port": 80,
            "DefaultActions": [{"Type": "forward", "TargetGroupArn": {"Ref": group}}],
        });
        let mut targets = resource("TargetGroup", self.target_group(api));
        targets["ExactProperties"] = json!(["Tags"]);
        [
            (group, targets),
            (balancer, resource("LoadBalancer", json!({"Name": self.name, "Scheme": "internal"}))),
            (listener, resource("Listener", forwarding)),
        ]
    }

    fn target_group(&self, api: &str) -> Value {
        let protocol = if self.is_secure { "HTTPS" } else { "HTTP" };
        let (path, matcher) = match (self.health.as_deref(), self.protocol) {
            // A server need not have gRPC's health service.
            (None, Protocol::Grpc) => {
                (Some(HealthCheck::GRPC_HEALTH_PATH), json!({"GrpcCode": "0,12"}))
            }
            (None, _) => (None, Value::Null),
            (path, Protocol::Grpc) => (path, json!({"GrpcCode": "0"})),
            (path, _) => (path, json!({"HttpCode": "200-399"})),
        };
        // The defaults are declared too, so that a change of them is drift.
        let mut attributes = vec![
            (attribute::ALGORITHM, "round_robin".to_owned()),
            (attribute::SLOW_START, "0".to_owned()),
            (attribute::STICKINESS, self.sticky.is_some().to_string()),
        ];
        attributes.extend(self.sticky.map(|sticky| match sticky {
            Sticky::Cookie => (attribute::STICKINESS_TYPE, "lb_cookie".to_owned()),
            Sticky::SourceIp => (attribute::STICKINESS_TYPE, "source_ip".to_owned()),
        }));
        let attributes = attributes.iter().map(|(key, value)| json!({"Key": key, "Value": value}));
        let targets = self.targets.iter().map(|(host, port)| json!({"Id": host, "Port": port}));
        let mut tags = vec![json!({"Key": APPLY_TAG, "Value": api})];
        if self.is_unverified {
            tags.push(json!({"Key": VERIFY_TAG, "Value": "off"}));
        }
        without_nulls(json!({
            "Name": self.name,
            "Protocol": protocol,
            "ProtocolVersion": match self.protocol {
                Protocol::Http1 => "HTTP1",
                Protocol::Http2 => "HTTP2",
                Protocol::Grpc => "GRPC",
            },
            "Port": if self.is_secure { 443 } else { 80 },
            "TargetType": "ip",
            "Targets": targets.collect::<Value>(),
            "HealthCheckProtocol": if path.is_some() { protocol } else { "TCP" },
            "HealthCheckPath": path,
            "Matcher": matcher,
            "HealthCheckIntervalSeconds": INTERVAL,
            "HealthCheckTimeoutSeconds": INTERVAL,
            "HealthyThresholdCount": THRESHOLD,
            "UnhealthyThresholdCount": THRESHOLD,
            "TargetGroupAttributes": attributes.collect::<Value>(),
            "Tags": tags,
        }))
    }
}
