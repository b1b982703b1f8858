//! The behavior versions by which 0.4.0 and 0.5.0 let an API behave as in the release that created it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::tags::BEHAVIOR_TAG;
use super::{Change, Changes};
use crate::Document;
use turnpike_model::http::Protocol;
use turnpike_model::rest::Strings;

/// A behavior version. Each has all differences of the earlier ones.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) enum Version {
    #[serde(rename = "0.2")]
    V0_2,
    /// An API that 0.2.0 created and 0.3.0 has served.
    #[serde(rename = "0.2+")]
    V0_2Plus,
    #[serde(rename = "0.3")]
    V0_3,
    #[serde(rename = "0.4")]
    V0_4,
    #[serde(rename = "0.5")]
    V0_5,
}

static ONE_BEHAVIOR: Change = Change {
    name: "behavior",
    needs_action: false,
    message: "These APIs had an earlier behavior version, and get the behavior of new APIs.",
    remedy: "Check whether a client, a backend or an alert relies on one of the listed differences.",
};

/// The differences that need no conversion, each with the first version that has it.
const DIFFERENCES: [(Version, &str); 6] = [
    (Version::V0_2Plus, "an HTTP API responds with 503 if its backend is unreachable or throttled"),
    (Version::V0_2Plus, "new rollouts also compare 4xx responses and the median latency"),
    (Version::V0_2Plus, "turnpike_unrouted_requests_total has the labels api and stage"),
    (Version::V0_5, "a stage's cache obeys the backend's Cache-Control and Expires"),
    (
        Version::V0_5,
        "a response that the gateway compresses has a weak ETag, which If-Match rejects",
    ),
    (Version::V0_5, "a silent gRPC call lasts until its deadline or --grpc-idle-seconds"),
];

impl Version {
    /// The version whose behavior all APIs have today.
    pub(super) const NEWEST: Self = Self::V0_5;

    pub(super) fn parse(text: &str) -> Option<Self> {
        Self::deserialize(Value::from(text)).ok()
    }

    /// The version in an API's tag. An invalid value had no effect.
    pub(super) fn of_tags(tags: &Strings) -> Option<Self> {
        Self::parse(tags.get(BEHAVIOR_TAG)?)
    }

    /// What changes for an API of this version without a conversion.
    pub(super) fn differences(self) -> Changes {
        let later = DIFFERENCES.iter().filter(|(since, _)| self < *since);
        later.map(|(_, difference)| (&ONE_BEHAVIOR, (*difference).to_owned())).collect()
    }
}

/// The members of an API's document that decide how its parts are converted.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct ApiHead {
    pub(super) id: String,
    /// `None` for a REST API.
    pub(super) protocol: Option<Protocol>,
    pub(super) tags: Strings,
    pub(super) cors: Option<Value>,
    behavior: Option<Version>,
    /// A version that 0.4.0 could not read in `behavior`.
    later_behavior: Option<Version>,
}

impl ApiHead {
    /// The API's version, or `origin` if a release before 0.4.0 wrote the document.
    pub(super) fn version_or(&self, origin: Version) -> Version {
        Version::of_tags(&self.tags).or(self.later_behavior).or(self.behavior).unwrap_or(origin)
    }
}

/// The versions of the APIs and deployments that state none.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Origins {
    /// The APIs with a version before `0.3`, by ID.
    pub(super) apis: BTreeMap<String, Version>,
    /// Whether the cluster was upgraded directly from 0.2.0 or 0.1.0. 0.5.0 requires the member.
    pub(super) skipped_0_3: bool,
}

impl Document for Origins {}

impl Origins {
    pub(super) fn of(&self, api: &str) -> Version {
        self.apis.get(api).copied().unwrap_or(Version::V0_3)
    }
}
