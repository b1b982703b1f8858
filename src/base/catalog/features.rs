//! The gate for a setting that a member of the previous release would ignore or misread.
//!
//! A member that is down counts with the release that it last ran, because it may return with it.

use std::fmt;

use turnpike_cluster::{MemberState, ReleaseNumber, RosterEntry};

use super::Catalog;

/// A setting or a kind of resource that needs all members to run a release. Declare it as a constant
/// here, and delete it one release later.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Feature {
    /// The first release that supports the feature.
    pub release: ReleaseNumber,
    /// The feature's name in messages.
    pub name: &'static str,
}

impl Feature {
    /// A deployment that is a service.
    pub const SERVICES: Self =
        Self { release: ReleaseNumber(0, 6, 0), name: "this form of API files" };
    /// A pool that verifies the certificates of its targets.
    pub const VERIFIED_TARGETS: Self =
        Self { release: ReleaseNumber(0, 6, 0), name: "the verification of a pool's certificates" };
}

/// Some members lack a feature. The message names one of them, and the remedy.
#[derive(Clone, Debug)]
pub struct MissingFeature {
    feature: Feature,
    member: RosterEntry,
}

impl fmt::Display for MissingFeature {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Feature { release, name }, node) = (self.feature, self.member.id);
        let start =
            "Upgrade all nodes and start that one, or remove it with `turnpike cluster remove`.";
        let (runs, remedy) = match self.member.state {
            _ if self.member.is_release_assumed => ("has not responded and may run", start),
            MemberState::Serving => ("runs", "Upgrade all nodes, and then try again."),
            MemberState::Stopped { .. } | MemberState::Silent { .. } => {
                ("is down and last ran", start)
            }
        };
        write!(
            f,
            "Node {node} {runs} a release before {release}, which does not support {name}. {remedy}"
        )
    }
}

impl std::error::Error for MissingFeature {}

impl Catalog {
    /// Fails unless every member supports a feature. Members that have just joined are asked first.
    pub async fn require(&self, feature: Feature) -> Result<(), MissingFeature> {
        self.cluster.identify_members().await;
        let roster = self.cluster.roster();
        let lacking = roster.members().iter().find(|member| member.release < feature.release);
        lacking.map_or(Ok(()), |member| Err(MissingFeature { feature, member: *member }))
    }
}
