//! A target group with its targets and health check.

use std::ops::RangeInclusive;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::id::ApiId;
use crate::rest::{Strings, spelled};
use crate::tags::{APPLY_TAG, VERIFY_TAG};

/// The keys of the target group attributes that affect requests.
pub mod attribute {
    /// The balancing algorithm.
    pub const ALGORITHM: &str = "load_balancing.algorithm.type";
    /// The duration of slow start.
    pub const SLOW_START: &str = "slow_start.duration_seconds";
    /// Whether callers stick to targets.
    pub const STICKINESS: &str = "stickiness.enabled";
    /// How a sticky caller is recognized.
    pub const STICKINESS_TYPE: &str = "stickiness.type";
    /// The lifetime of the cookie of the type `lb_cookie`.
    pub const COOKIE_SECONDS: &str = "stickiness.lb_cookie.duration_seconds";
    /// The name of the application's cookie, or `*` for any.
    pub const APP_COOKIE_NAME: &str = "stickiness.app_cookie.cookie_name";
    /// The lifetime of the cookie of the type `app_cookie`.
    pub const APP_COOKIE_SECONDS: &str = "stickiness.app_cookie.duration_seconds";
    /// The duration of draining.
    pub const DEREGISTRATION_DELAY: &str = "deregistration_delay.timeout_seconds";
    /// The number of healthy targets below which all targets are used.
    pub const MINIMUM_HEALTHY_COUNT: &str =
        "target_group_health.unhealthy_state_routing.minimum_healthy_targets.count";
    /// The percentage of healthy targets below which all targets are used.
    pub const MINIMUM_HEALTHY_PERCENTAGE: &str =
        "target_group_health.unhealthy_state_routing.minimum_healthy_targets.percentage";
}

spelled! {
    /// The protocol of a listener, a target group or a health check.
    Protocol {
        /// HTTP.
        Http = "HTTP",
        /// HTTP over TLS.
        Https = "HTTPS",
        /// The bytes that the integration sends. A health check only connects.
        Tcp = "TCP",
        /// The same bytes over TLS. Health checks do not have this protocol.
        Tls = "TLS",
    }
}

impl Protocol {
    /// Returns `true` for HTTPS and TLS.
    pub fn is_secure(self) -> bool {
        matches!(self, Self::Https | Self::Tls)
    }

    /// Returns `true` for HTTP and HTTPS, the protocols of application load balancers.
    pub fn is_http(self) -> bool {
        matches!(self, Self::Http | Self::Https)
    }
}

spelled! {
    /// The protocol version of an HTTP or HTTPS target group.
    #[derive(Default)]
    ProtocolVersion {
        /// HTTP/1.1.
        #[default]
        Http1 = "HTTP1",
        /// HTTP/2.
        Http2 = "HTTP2",
        /// HTTP/2, with gRPC's health checks and with streams of any length.
        Grpc = "GRPC",
    }
}

impl ProtocolVersion {
    /// Returns `true` for HTTP/1.1.
    pub fn is_default(&self) -> bool {
        *self == Self::Http1
    }
}

/// How a caller is kept on one target.
#[derive(Clone, Debug, PartialEq)]
pub enum Stickiness {
    /// By a cookie of the gateway.
    Cookie {
        /// The cookie's lifetime.
        seconds: u32,
        /// The name of the application's cookie, if the gateway's only accompanies that.
        application: Option<String>,
    },
    /// By the caller's address.
    SourceIp,
}

spelled! {
    /// The declared type of a group's targets. Both take IP addresses and host names.
    TargetType {
        /// AWS's default.
        Instance = "instance",
        /// AWS's type for IP addresses.
        Ip = "ip",
    }
}

spelled! {
    /// The algorithm that selects a target.
    Algorithm {
        /// Each target in turn.
        RoundRobin = "round_robin",
        /// A target with few requests in flight.
        LeastOutstandingRequests = "least_outstanding_requests",
        /// A random target.
        WeightedRandom = "weighted_random",
    }
}

/// How a node treats the targets of a group that uses TLS.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum TargetTrust {
    /// Targets get the name of the load balancer, and may have any certificate.
    AsAtAws,
    /// Each target gets its own name, and needs a certificate for that name.
    Verified,
    /// Each target gets its own name, and may have any certificate.
    Unverified,
}

/// A target group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TargetGroup {
    /// Its ARN.
    pub arn: String,
    /// Its name, which is unique regardless of case.
    pub name: String,
    /// The protocol of requests to targets.
    pub protocol: Protocol,
    /// The version of that protocol.
    #[serde(default, skip_serializing_if = "ProtocolVersion::is_default")]
    pub protocol_version: ProtocolVersion,
    /// The port of targets that are registered without one.
    pub port: u16,
    /// The active health check.
    pub health_check: HealthCheck,
    /// All stored targets, including those that have finished draining: see
    /// [`TargetGroup::targets_at`].
    pub targets: Vec<Target>,
    /// The attributes that were set, by AWS's keys. Their values are valid.
    pub attributes: Strings,
    /// The declared type of targets. It is only reported back.
    pub target_type: TargetType,
    /// The ID of a VPC. It is only reported back.
    pub vpc_id: Option<String>,
    /// `ipv4` or `ipv6`. It is only reported back.
    pub ip_address_type: String,
    /// Whether certificates are verified unless a tag says otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub verifies_by_default: bool,
    /// Set if the group is a service's pool, which needs no load balancer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<PoolOwner>,
}

/// The service that has a target group as its pool.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PoolOwner {
    /// The service's API.
    pub api: ApiId,
    /// The host and the port of each target in the file, including those that are drained.
    pub listed: Vec<(String, u16)>,
}

impl TargetGroup {
    /// How the targets are treated, given the group's tags.
    pub fn trust(&self, tags: &Strings) -> TargetTrust {
        match tags.get(VERIFY_TAG).map(String::as_str) {
            _ if !self.protocol.is_secure() => TargetTrust::AsAtAws,
            _ if self.owner.is_some() && self.verifies_by_default => TargetTrust::Verified,
            _ if self.owner.is_some() => TargetTrust::Unverified,
            Some("off") => TargetTrust::Unverified,
            None if !self.verifies_by_default && !tags.contains_key(APPLY_TAG) => {
                TargetTrust::AsAtAws
            }
            Some(_) | None => TargetTrust::Verified,
        }
    }

    /// The algorithm that selects a target.
    pub fn algorithm(&self) -> Algorithm {
        let name = self.attributes.get(attribute::ALGORITHM);
        name.and_then(|name| Algorithm::parse(name)).unwrap_or(Algorithm::RoundRobin)
    }

    /// The time in which a new target's share grows to its full size; `None` without slow start.
    pub fn slow_start(&self) -> Option<Duration> {
        let seconds = self.number(attribute::SLOW_START).filter(|seconds| *seconds > 0)?;
        Some(Duration::from_secs(seconds.into()))
    }

    /// How callers stick to targets, if they do.
    pub fn stickiness(&self) -> Option<Stickiness> {
        let text = |key| self.attributes.get(key).map_or("", String::as_str);
        let cookie = |key, application| Stickiness::Cookie {
            seconds: self.number(key).unwrap_or(86_400),
            application,
        };
        (text(attribute::STICKINESS) == "true").then(|| match text(attribute::STICKINESS_TYPE) {
            "app_cookie" => cookie(
                attribute::APP_COOKIE_SECONDS,
                Some(text(attribute::APP_COOKIE_NAME).to_owned()),
            ),
            kind if kind == "source_ip" || !self.protocol.is_http() => Stickiness::SourceIp,
            _ => cookie(attribute::COOKIE_SECONDS, None),
        })
    }

    /// The time for which a deregistered target drains.
    pub fn deregistration_delay(&self) -> Duration {
        Duration::from_secs(self.number(attribute::DEREGISTRATION_DELAY).unwrap_or(300).into())
    }

    /// The number of healthy targets below which requests also go to unhealthy ones.
    pub fn minimum_healthy_count(&self) -> u32 {
        self.number(attribute::MINIMUM_HEALTHY_COUNT).unwrap_or(1)
    }

    /// The percentage of healthy targets below which requests also go to unhealthy ones.
    pub fn minimum_healthy_percentage(&self) -> Option<u32> {
        self.number(attribute::MINIMUM_HEALTHY_PERCENTAGE)
    }

    /// The time at which a draining target ceases to exist, in milliseconds since 1970.
    pub fn drained_at(&self, target: &Target) -> Option<i64> {
        let delay = i64::try_from(self.deregistration_delay().as_millis()).unwrap_or(i64::MAX);
        Some(target.draining_since?.saturating_add(delay))
    }

    /// The targets that exist at `now`, in milliseconds since 1970: registered and draining ones.
    pub fn targets_at(&self, now: i64) -> impl Iterator<Item = &Target> {
        self.targets.iter().filter(move |it| self.drained_at(it).is_none_or(|end| now < end))
    }

    fn number(&self, key: &str) -> Option<u32> {
        self.attributes.get(key)?.parse().ok()
    }
}

/// A target. Its ID and port identify it within its group.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Target {
    /// An IP address without brackets, or a host name.
    pub id: String,
    /// The port for requests.
    pub port: u16,
    /// Time of registration, in milliseconds since 1970.
    pub registered: i64,
    /// Time of deregistration, in milliseconds since 1970. The target gets no new requests.
    pub draining_since: Option<i64>,
    /// The availability zone that it was registered with. It is only reported back.
    pub zone: Option<String>,
}

/// The active health check of a target group. It is always enabled.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HealthCheck {
    /// HTTP, HTTPS or TCP.
    pub protocol: Protocol,
    /// The port to check; `None` means each target's own port.
    pub port: Option<u16>,
    /// The path and query to request, in visible ASCII with a leading slash. Unused with TCP.
    pub path: String,
    /// The statuses of a successful check. Unused with TCP.
    pub matcher: Matcher,
    /// In a gRPC group, the status codes that replace `matcher`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grpc_codes: Option<GrpcCodes>,
    /// The time between checks of a target, at least 1.
    pub interval_seconds: u32,
    /// The timeout of a check, from 1 to the interval.
    pub timeout_seconds: u32,
    /// The consecutive successes that make an unhealthy target healthy.
    pub healthy_threshold: u32,
    /// The consecutive failures that make a target unhealthy.
    pub unhealthy_threshold: u32,
}

impl HealthCheck {
    /// AWS's default path in a gRPC group. Servers answer it with `UNIMPLEMENTED`.
    pub const GRPC_PATH: &str = "/AWS.ALB/healthcheck";
    /// The method of gRPC's own health checking protocol.
    pub const GRPC_HEALTH_PATH: &str = "/grpc.health.v1.Health/Check";
}

/// A set of HTTP statuses, written as `200`, `200,204` or `200-299`.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Matcher(String, Vec<RangeInclusive<u16>>);

impl Matcher {
    /// Maximum length of the text, in bytes.
    const MAX_LENGTH: usize = 256;

    /// The set of the statuses in a range.
    pub(crate) fn of_range(range: RangeInclusive<u16>) -> Self {
        Self(format!("{}-{}", range.start(), range.end()), vec![range])
    }

    /// Returns `true` if the set contains `status`.
    pub fn matches(&self, status: u16) -> bool {
        self.1.iter().any(|range| range.contains(&status))
    }

    fn parse(text: String, allowed: RangeInclusive<u16>) -> Option<Self> {
        let status = |text: &str| text.trim().parse().ok().filter(|it| allowed.contains(it));
        let range = |text: &str| {
            let (first, last) = text.split_once('-').unwrap_or((text, text));
            Some(status(first)?..=status(last)?).filter(|range| !range.is_empty())
        };
        let ranges = (text.len() <= Self::MAX_LENGTH).then(|| text.split(',').map(range).collect());
        Some(Self(text, ranges.flatten()?))
    }
}

impl TryFrom<String> for Matcher {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Self::parse(text, 200..=599)
            .ok_or("expected statuses from 200 to 599, such as 200, 200,204 or 200-299")
    }
}

/// A set of gRPC status codes, written like a [`Matcher`].
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(try_from = "String")]
pub struct GrpcCodes(pub Matcher);

impl TryFrom<String> for GrpcCodes {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        Matcher::parse(text, 0..=99)
            .map(Self)
            .ok_or("expected codes from 0 to 99, such as 12, 0,12 or 0-5")
    }
}

impl From<Matcher> for String {
    fn from(matcher: Matcher) -> Self {
        matcher.0
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn matchers_have_lists_and_ranges() {
        let matcher = Matcher::try_from("200,301-303".to_owned()).expect("valid");
        let matched: Vec<u16> = (0..1000).filter(|status| matcher.matches(*status)).collect();
        assert_eq!(matched, [200, 301, 302, 303]);
        for invalid in ["", "199", "600", "300-200", "200,", "2xx", "200-300-400"] {
            assert!(Matcher::try_from(invalid.to_owned()).is_err(), "{invalid}");
        }
    }

    #[test]
    fn a_target_exists_until_its_delay_has_passed() {
        let group: TargetGroup = serde_json::from_value(json!({
            "arn": "", "name": "a", "protocol": "HTTP", "port": 80, "target_type": "ip",
            "ip_address_type": "ipv4", "attributes": {attribute::DEREGISTRATION_DELAY: "2"},
            "health_check": {
                "protocol": "HTTP", "path": "/", "matcher": "200", "interval_seconds": 30,
                "timeout_seconds": 5, "healthy_threshold": 5, "unhealthy_threshold": 2,
            },
            "targets": [
                {"id": "a", "port": 80, "registered": 0},
                {"id": "b", "port": 80, "registered": 0, "draining_since": 1000},
            ],
        }))
        .expect("valid");
        assert_eq!([2999, 3000].map(|now| group.targets_at(now).count()), [2, 1]);
    }
}
