//! The parameters of a rate-based rule, and the reports that nodes exchange about its keys.

use std::net::IpAddr;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::fingerprint::fingerprint;
use super::window::SLOTS;

/// The limit and the window of a rate-based rule. Its fields are part of the cluster protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RateRule {
    pub(super) id: u64,
    pub(super) limit: u32,
    pub(super) slot_seconds: u32,
}

impl RateRule {
    /// Rules with equal arguments share their counts on all nodes.
    pub fn new(identity: &str, limit: u64, window: Duration) -> Self {
        let seconds = window.as_secs();
        Self {
            id: fingerprint([limit, seconds], 0, identity.as_bytes()),
            limit: u32::try_from(limit).unwrap_or(u32::MAX),
            slot_seconds: u16::try_from(seconds.div_ceil(SLOTS as u64)).unwrap_or(u16::MAX).into(),
        }
    }
}

/// The value by which a rule aggregates requests.
#[derive(Clone, Copy, Debug)]
pub enum RateKey<'a> {
    /// An address, which [`Rates::limited_addresses`](super::Rates::limited_addresses) can list.
    Address(IpAddr),
    /// Any other value, of any length. Only its fingerprint is stored.
    Bytes(&'a [u8]),
}

impl RateKey<'_> {
    #[inline]
    pub(super) fn fingerprint(&self, secret: [u64; 2], rule: &RateRule) -> u64 {
        match self {
            Self::Address(IpAddr::V4(address)) => fingerprint(secret, rule.id, &address.octets()),
            Self::Address(IpAddr::V6(address)) => match address.to_ipv4_mapped() {
                Some(address) => fingerprint(secret, rule.id, &address.octets()),
                None => fingerprint(secret, rule.id, &address.octets()),
            },
            Self::Bytes(bytes) => fingerprint(secret, rule.id, bytes),
        }
    }
}

/// One key of one rule.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub(super) struct Subject {
    pub(super) fingerprint: u64,
    pub(super) rule: RateRule,
    pub(super) address: Option<IpAddr>,
}

impl Subject {
    pub(super) fn new(fingerprint: u64, rule: &RateRule, key: &RateKey<'_>) -> Self {
        let address = match key {
            RateKey::Address(address) => Some(address.to_canonical()),
            RateKey::Bytes(_) => None,
        };
        Self { fingerprint, rule: *rule, address }
    }
}

/// Requests of one key that a node has not reported before. The fields are part of the cluster
/// protocol.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RateReport {
    pub(super) subject: Subject,
    /// Pairs of an age in seconds and a number of requests. Ages need no synchronized clocks.
    pub(super) requests: Vec<(u32, u32)>,
}
