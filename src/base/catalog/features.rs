//! The gate for features that every node must support: one table from features to releases.
//!
//! A member that is down counts with the release that it last ran, because it may return with it.

use std::fmt;

use futures_util::future::BoxFuture;
use turnpike_cluster::{MemberState, NodeId, ReleaseNumber, RosterEntry};

use super::Catalog;

/// A setting or a kind of resource that nodes of earlier releases would ignore or misread.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Feature {
    /// The first release that supports the feature.
    release: ReleaseNumber,
    /// The feature's name in messages.
    name: &'static str,
}

impl Feature {
    /// Whether a member's release supports the feature.
    pub fn is_known_to(self, member: &RosterEntry) -> bool {
        member.release >= self.release
    }
}

macro_rules! features {
    ($($minor:literal { $($constant:ident = $name:literal,)* })*) => {
        impl Feature {
            $($(
                #[doc = concat!("Support for ", $name, ", from release 0.", $minor, ".0.")]
                pub const $constant: Self =
                    Self { release: ReleaseNumber(0, $minor, 0), name: $name };
            )*)*
        }
    };
}

// The features by the minor version of the release that added them.
features! {
    2 {
        HTTP_APIS = "HTTP APIs",
        IDENTITIES = "users and roles",
        JWT_AUTHORIZERS = "JWT authorizers",
        PORTAL_RESOURCES = "portals",
        ROLLOUTS = "rollouts",
        ROUTING_RULES = "routing rules",
        STACKS = "stacks",
        VPC_LINKS = "V2 VPC links",
    }
    3 {
        LAYERS = "layers",
        MIRROR_STEPS = "mirror steps and max-slowdown",
        PORTAL_SALES = "portals' customers",
        STACK_TAGS = "the tags that identify a stack",
        TENANT_ISOLATION = "tenant isolation",
        WEB_ACLS = "web ACLs",
    }
    4 {
        BEHAVIOR_VERSIONS = "behavior versions",
        DOCUMENT_IMPORTS = "parts of imported documents",
        DRY_RUNS = "dry runs",
        EXISTING_KEYS = "a customer's existing key",
        FUNCTION_URLS = "function URLs",
        MANAGED_RULES = "managed rules, geo match and PCRE patterns",
        OFFER_PRICES = "an offer's price and checkout URL",
        PASS_THROUGH = "the tag websocket-passthrough",
        POOL_PROTOCOLS = "HTTP/2 and gRPC pools",
        POOL_SETTINGS = "pool settings",
        RESUMABLE_CONNECTIONS = "resumable connections",
        ROLLOUT_OUTCOMES = "max-outcome-shift and mirror-values",
        STICKINESS = "stickiness",
        STREAMED_RESPONSES = "the response transfer mode of HTTP APIs",
        WEBHOOK_EVENTS = "a webhook's list of events",
    }
    5 {
        BEHAVIOR_0_5 = "the behavior version 0.5",
        DRIFT_REVERSAL = "updates that revert drift",
        KEY_ROTATION = "the rotation of API keys",
        LITERAL_PATHS = "the tag turnpike:paths",
        OWN_RESOURCES = "API files, ExactProperties and Turnpike's own resource types",
        PREFIXED_TAGS = "this name of a tag",
        STREAM_LIFETIMES = "the tag turnpike:max-stream-seconds",
        USAGE_REPORTS = "reports of usage",
    }
}

/// Some members lack a feature. The message names one of them, and the remedy.
#[derive(Clone, Debug)]
pub struct MissingFeature {
    feature: Feature,
    first: RosterEntry,
    others: Vec<NodeId>,
}

impl MissingFeature {
    /// The members that lack the feature.
    pub fn nodes(&self) -> Vec<NodeId> {
        [&[self.first.id], &self.others[..]].concat()
    }

    /// The first sentence of the message, which names the member.
    pub fn reason(&self) -> String {
        let (Feature { release, name }, node) = (self.feature, self.first.id);
        let runs = match self.first.state {
            _ if self.first.is_release_assumed => "has not responded and may run",
            MemberState::Serving => "runs",
            MemberState::Stopped { .. } | MemberState::Silent { .. } => "is down and last ran",
        };
        format!(
            "Node {node} {runs} a release before {release}, and earlier releases do not support \
             {name}."
        )
    }

    /// The second sentence of the message, which says what to do.
    pub fn remedy(&self) -> &'static str {
        if self.first.state == MemberState::Serving && !self.first.is_release_assumed {
            "Upgrade all nodes, and then try again."
        } else {
            "Upgrade all nodes and start that one, or remove it with `turnpike cluster remove`."
        }
    }
}

impl fmt::Display for MissingFeature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.reason(), self.remedy())
    }
}

impl std::error::Error for MissingFeature {}

impl From<MissingFeature> for String {
    fn from(missing: MissingFeature) -> Self {
        missing.to_string()
    }
}

impl Catalog {
    /// Fails unless every member supports a feature. Members that have just joined are asked first.
    pub fn require(&self, feature: Feature) -> BoxFuture<'_, Result<(), MissingFeature>> {
        Box::pin(async move {
            self.cluster.identify_members().await;
            self.check_feature(feature)
        })
    }

    /// The decision of [`Catalog::require`] by what this node knows now, for code that cannot wait.
    pub fn check_feature(&self, feature: Feature) -> Result<(), MissingFeature> {
        let roster = self.cluster.roster();
        let mut lacking = roster.members().iter().filter(|member| !feature.is_known_to(member));
        let Some(first) = lacking.next().copied() else { return Ok(()) };
        Err(MissingFeature { feature, first, others: lacking.map(|member| member.id).collect() })
    }
}
