//! A usage plan: the stages that its API keys may call, with rate limits and quotas.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Measure;
use super::{Strings, spelled};
use crate::id::{ApiId, ApiKeyId, StageName, UsagePlanId};

/// The tag of a usage plan that adds `RateLimit` headers to responses: `on` or `off`.
pub const RATE_LIMIT_HEADERS_TAG: &str = "turnpike:rate-limit-headers";

/// A usage plan. Its keys are documents of their own, because there may be very many.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UsagePlan {
    /// The ID.
    pub id: UsagePlanId,
    /// Its name; two plans may have the same.
    pub name: String,
    /// The description.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// The product code in the AWS Marketplace.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub product_code: Option<String>,
    /// Time of creation, in seconds since 1970.
    pub created: i64,
    /// The stages that it includes, in the order in which they were added.
    #[serde(default)]
    pub api_stages: Vec<ApiStage>,
    /// The rate limit of each key, over all stages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub throttle: Option<Throttle>,
    /// The quota of each key, over all stages.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quota: Option<Quota>,
    /// Tags.
    #[serde(default, skip_serializing_if = "Strings::is_empty")]
    pub tags: Strings,
}

/// A stage that a plan includes.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ApiStage {
    /// The API.
    pub api: ApiId,
    /// The stage.
    pub stage: StageName,
    /// The rate limits of each key for single methods: `{path}/{VERB}`, as written by whoever set
    /// them.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub throttle: BTreeMap<String, Throttle>,
}

/// A rate limit. Absent members don't limit.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Throttle {
    /// Requests per second.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rate_limit: Option<f64>,
    /// Capacity of the token bucket.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub burst_limit: Option<i64>,
}

/// A quota: the number of requests in a period. The arithmetic of periods is in
/// [`usage`](super::usage).
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Quota {
    /// Requests in a period.
    pub limit: u64,
    /// Number of requests subtracted from the first period.
    pub offset: u64,
    /// The length of a period.
    pub period: QuotaPeriod,
    /// When offset and period were set, in seconds since 1970, which determines the first period.
    pub since: i64,
}

spelled!(
    /// The length of a quota's period. All periods begin at midnight UTC.
    QuotaPeriod {
        /// A day.
        Day = "DAY",
        /// A week, starting on Sunday.
        Week = "WEEK",
        /// A calendar month.
        Month = "MONTH",
    }
);

/// The membership of an API key in a plan.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UsagePlanKey {
    /// The API key.
    pub key: ApiKeyId,
}

impl ApiStage {
    /// Whether both refer to the same stage, regardless of rate limits.
    pub fn is_same(&self, other: &Self) -> bool {
        self.api == other.api && self.stage == other.stage
    }
}

impl UsagePlan {
    /// Whether responses report a key's limits to its caller.
    pub fn reports_limits(&self) -> bool {
        self.tags.get(RATE_LIMIT_HEADERS_TAG).is_some_and(|it| it == "on")
    }

    /// The quantity that the plan's quota and usage count.
    pub fn measure(&self) -> Measure {
        Measure::of(&self.tags)
    }

    /// A stage that both plans include, if there is one.
    pub fn shared_stage<'a>(&'a self, other: &Self) -> Option<&'a ApiStage> {
        self.api_stages
            .iter()
            .find(|stage| other.api_stages.iter().any(|theirs| theirs.is_same(stage)))
    }
}
