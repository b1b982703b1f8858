//! Quotas, and limits on the size of a call.

use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;

/// Maximum number of items of a page.
pub(super) const PAGE: usize = 400;
/// Maximum number of resources that a call names.
pub(super) const RESOURCES: usize = 20;
/// Maximum number of targets that a call names.
pub(super) const TARGETS_PER_CALL: usize = 500;
/// Maximum number of subnets, and of security groups, of a load balancer.
pub(super) const NETWORK_IDS: usize = 16;
/// Maximum number of attributes that a call sets.
pub(super) const ATTRIBUTES: usize = 50;
/// Maximum length of a string that has no limit of its own, in bytes.
pub(super) const TEXT: usize = 256;

/// A limit on the number of resources.
pub(super) struct Quota {
    /// Its name in `DescribeAccountLimits`.
    pub(super) name: &'static str,
    /// The maximum.
    pub(super) max: usize,
    /// The code of the error for exceeding it.
    code: &'static str,
}

impl Quota {
    const fn new(name: &'static str, max: usize, code: &'static str) -> Self {
        Self { name, max, code }
    }

    /// Rejects a number above the maximum.
    pub(super) fn check(&self, count: usize) -> Result<(), Error> {
        let Self { name, max, code } = *self;
        match count <= max {
            true => Ok(()),
            false => Err(told(
                code,
                format!("The request would exceed the quota {name}, which is {max}."),
            )),
        }
    }
}

/// Load balancers of both types.
pub(super) const BALANCERS: Quota = Quota::new("load-balancers", 200, "TooManyLoadBalancers");
/// Target groups.
pub(super) const GROUPS: Quota = Quota::new("target-groups", 3000, "TooManyTargetGroups");
/// Targets of a group, including draining ones.
pub(super) const TARGETS: Quota = Quota::new("targets-per-target-group", 1000, "TooManyTargets");
/// Listeners of a load balancer.
pub(super) const LISTENERS: Quota =
    Quota::new("listeners-per-load-balancer", 50, "TooManyListeners");
/// Rules of a load balancer, without default rules.
pub(super) const RULES: Quota =
    Quota::new("rules-per-application-load-balancer", 100, "TooManyRules");
/// Values in all conditions of a rule.
pub(super) const CONDITION_VALUES: Quota =
    Quota::new("condition-values-per-alb-rule", 5, "ValidationError");
/// Target groups of a `forward` action.
pub(super) const GROUPS_PER_ACTION: Quota =
    Quota::new("target-groups-per-action", 5, "TooManyTargetGroups");
/// Certificates of a load balancer, without default certificates.
pub(super) const CERTIFICATES: Quota =
    Quota::new("certificates-per-load-balancer", 25, "TooManyCertificates");

/// All quotas.
pub(super) const QUOTAS: &[Quota] = &[
    BALANCERS,
    GROUPS,
    TARGETS,
    LISTENERS,
    RULES,
    CONDITION_VALUES,
    GROUPS_PER_ACTION,
    CERTIFICATES,
];
