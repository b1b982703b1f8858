//! An API key, which identifies a caller.

use rand::RngExt;
use rand::distr::Alphanumeric;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::Strings;
use crate::id::{ApiKeyId, UsagePlanId};

/// The tag of an API key with the time at which the key stops working.
pub const EXPIRES_TAG: &str = "turnpike:expires";

/// Reads the value of [`EXPIRES_TAG`], a time in the format of RFC 3339, as seconds since 1970.
pub fn parse_expiry(text: &str) -> Option<i64> {
    OffsetDateTime::parse(text, &Rfc3339).ok().map(OffsetDateTime::unix_timestamp)
}

/// An API key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ApiKey {
    /// The ID.
    pub id: ApiKeyId,
    /// Its name; two keys may have the same.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The customer's ID in the AWS Marketplace or another system.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub customer_id: Option<String>,
    /// Whether callers may use it.
    pub enabled: bool,
    /// Time of creation, in seconds since 1970.
    pub created: i64,
    /// Time of the last change, in seconds since 1970.
    pub updated: i64,
    /// `{api}/{stage}`: the legacy association with stages, from before usage plans existed.
    /// Returned, but not evaluated.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub stage_keys: Vec<String>,
    /// Labels, which AWS accepts but never returns.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub labels: Vec<String>,
    /// Tags.
    #[serde(default, skip_serializing_if = "Strings::is_empty")]
    pub tags: Strings,
    /// The time of the last rotation, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rotated: Option<i64>,
    /// The values that rotations have replaced, oldest first. Their grace periods may have ended.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub former_values: Vec<FormerValue>,
    /// Usage plans to which it was added. It may have been removed since: the plans' documents are
    /// authoritative.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub plans: Vec<UsagePlanId>,
    /// The value that callers send, encrypted by the catalog.
    #[serde(default, skip_serializing_if = "SealedValue::is_of_the_cluster")]
    pub value: SealedValue,
}

/// A value that a key had before a rotation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct FormerValue {
    /// The value's fingerprint. The value itself is not kept.
    pub fingerprint: String,
    /// The time at which the value stops working, in seconds since 1970.
    pub expires: i64,
}

impl ApiKey {
    /// Maximum number of usage plans of a key.
    pub const MAX_PLANS: usize = 10;
    /// Length of a generated value, in characters.
    const RANDOM_LENGTH: usize = 40;

    /// Creates an enabled key with a random ID, and without a value or plans.
    pub fn new(name: &str, now: i64) -> Self {
        Self {
            id: ApiKeyId::random(),
            name: Some(name.to_owned()),
            description: None,
            customer_id: None,
            enabled: true,
            created: now,
            updated: now,
            stage_keys: Vec::new(),
            labels: Vec::new(),
            tags: Strings::new(),
            rotated: None,
            former_values: Vec::new(),
            plans: Vec::new(),
            value: SealedValue::default(),
        }
    }

    /// The time at which the key stops working, in seconds since 1970.
    pub fn expires(&self) -> Option<i64> {
        parse_expiry(self.tags.get(EXPIRES_TAG)?)
    }

    /// Whether the key has stopped working at `now`.
    pub fn has_expired(&self, now: i64) -> bool {
        self.expires().is_some_and(|expires| expires <= now)
    }

    /// The time until which a former value works, if that is after `now`.
    pub fn grace_ends(&self, now: i64) -> Option<i64> {
        self.former_values.iter().map(|former| former.expires).max().filter(|end| *end > now)
    }

    /// Generates an unguessable value of letters and digits.
    pub fn random_value() -> String {
        rand::rng().sample_iter(Alphanumeric).take(Self::RANDOM_LENGTH).map(char::from).collect()
    }
}

/// Makes an API key use the usage plans, rate limits and quotas of another key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct KeyLink {
    /// The key in whose plans the requests count. Both keys must be enabled.
    pub account: ApiKeyId,
    /// The time at which the linked key stops working, in seconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires: Option<i64>,
}

impl KeyLink {
    /// Whether the linked key has stopped working at `now`.
    pub fn has_expired(&self, now: i64) -> bool {
        self.expires.is_some_and(|expires| expires <= now)
    }
}

/// The last recorded use of an API key.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct KeyUse {
    /// The time of the request, in seconds since 1970.
    pub time: i64,
}

/// The encrypted value of an API key. As JSON it is only the name of its key: the catalog stores
/// the bytes behind the JSON.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct SealedValue {
    /// The data key that encrypts it; without one, a key derived from the cluster's secret does.
    pub data_key: Option<String>,
    /// Nonce and ciphertext.
    #[serde(skip)]
    pub bytes: Vec<u8>,
}

impl SealedValue {
    fn is_of_the_cluster(&self) -> bool {
        self.data_key.is_none()
    }
}
