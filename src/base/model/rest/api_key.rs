//! An API key, which identifies a caller.

use rand::Rng;
use rand::distr::Alphanumeric;
use serde::{Deserialize, Serialize};

use super::Strings;
use crate::id::{ApiKeyId, UsagePlanId};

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
    /// Usage plans to which it was added. It may have been removed since: the plans' documents are
    /// authoritative.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub plans: Vec<UsagePlanId>,
    /// The value that callers send, encrypted by the catalog.
    #[serde(default, skip_serializing_if = "SealedValue::is_of_the_cluster")]
    pub value: SealedValue,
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
            plans: Vec::new(),
            value: SealedValue::default(),
        }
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
