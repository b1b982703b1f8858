//! Finds the members that an upgraded cluster treats differently.

use crate::findings::{Findings, Rule, Severity, Subject};
use crate::release::Release;

const DOWN_MEMBERS: Rule<'_> = Rule {
    check: "members-down",
    severity: Severity::Notice,
    message: "The upgraded nodes cannot ask a member that is down for its release. They may reject \
              features that it supports, or accept features that it would ignore.",
    remedy: "Start the member with the new release, or remove it with `turnpike cluster remove`. \
             Also remove a voter that lost its data and was replaced.",
};
const LEARNERS_WITHOUT_VOTERS: Rule<'_> = Rule {
    check: "learners-without-voters",
    severity: Severity::Notice,
    message: "Learners no longer count for the majority. If most voters fail, the other nodes allow \
              only their share of each rate limit.",
    remedy: "Run three or five voters.",
};
const SECOND_CLUSTER: Rule<'_> = Rule {
    check: "second-cluster",
    severity: Severity::Action,
    message: "Another cluster with the same secret expects a member at this node's address. The \
              node will stop reporting ready, although it has APIs.",
    remedy: "Remove the member from the other cluster, or stop that cluster's nodes.",
};

/// The problems of members that a running cluster's status shows. A backup shows none.
#[derive(Default)]
pub struct MemberProblems {
    /// The members that do not respond.
    pub down: Vec<u64>,
    /// The learners, if they can be part of a majority of the members that lacks most voters.
    pub outvoting: Vec<u64>,
    /// The node at whose address another cluster expects a member.
    pub expected_elsewhere: Option<u64>,
}

pub(crate) fn check(problems: &MemberProblems, release: Release, findings: &mut Findings) {
    if release > Release::V0_4 {
        return;
    }
    for node in &problems.down {
        findings.add(DOWN_MEMBERS, Subject::new("node", node), []);
    }
    for node in &problems.outvoting {
        findings.add(LEARNERS_WITHOUT_VOTERS, Subject::new("node", node), []);
    }
    if let Some(node) = problems.expected_elsewhere {
        findings.add(SECOND_CLUSTER, Subject::new("node", node), []);
    }
}
