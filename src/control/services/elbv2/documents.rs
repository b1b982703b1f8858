//! Finds resources in the catalog by their ARNs, and creates ARNs.

use super::Target;
use super::input::invalid;
use turnpike_catalog::{Edit, Stored, keys};
use turnpike_control::wire::Error;
use turnpike_control::wire::aws_json::told;
use turnpike_model::balancer::{Listener, LoadBalancer, ResourceKind, ResourceName, TargetGroup};

/// The noun for a kind of resource, and the code of the error for a missing one.
fn words(kind: ResourceKind) -> (&'static str, &'static str) {
    match kind {
        ResourceKind::LoadBalancer => ("load balancer", "LoadBalancerNotFound"),
        ResourceKind::Listener => ("listener", "ListenerNotFound"),
        ResourceKind::Rule => ("rule", "RuleNotFound"),
        ResourceKind::TargetGroup => ("target group", "TargetGroupNotFound"),
    }
}

/// The error for a resource that does not exist, by its ARN or name.
pub(super) fn not_found(kind: ResourceKind, name: &str) -> Error {
    let (noun, code) = words(kind);
    told(code, format!("The {noun} '{name:.256}' was not found."))
}

/// The name of the document that holds the resource, if the ARN is of this kind.
pub(super) fn document_name(arn: &str, kind: ResourceKind) -> Result<&str, Error> {
    let parsed = ResourceName::parse(arn).filter(|parsed| parsed.kind == kind);
    let expected = || invalid("ARN", arn, format!("expected the ARN of a {}", words(kind).0));
    parsed.map(|parsed| parsed.name).ok_or_else(expected)
}

/// A random ID for the end of an ARN.
pub(super) fn new_id() -> String {
    format!("{:016x}", rand::random::<u64>())
}

/// The ARN of a listener of the load balancer `parent`, or of a rule of the listener `parent`.
pub(super) fn child_arn(parent: &str, id: &str) -> String {
    let start = parent.replacen(":listener/", ":listener-rule/", 1);
    format!("{}/{id}", start.replacen(":loadbalancer/", ":listener/", 1))
}

/// The ARN of the rule that represents a listener's default action.
pub(super) fn default_rule_arn(listener: &Listener) -> String {
    child_arn(&listener.arn, listener.arn.rsplit('/').next().unwrap_or_default())
}

/// The ARNs of a listener and of all its rules.
pub(super) fn arns_of(listener: &Listener) -> impl Iterator<Item = String> {
    let rules = listener.rules.iter().map(|rule| rule.arn.clone());
    rules.chain([default_rule_arn(listener), listener.arn.clone()])
}

/// The edit that replaces a load balancer.
pub(super) fn save_balancer(found: &Stored<LoadBalancer>, changed: &LoadBalancer) -> Edit {
    Edit::new().update(&keys::load_balancer(&changed.name), found, changed)
}

impl Target<'_> {
    /// The target group with this ARN.
    pub(super) fn group(&self, arn: &str) -> Result<Stored<TargetGroup>, Error> {
        let kind = ResourceKind::TargetGroup;
        let found = self.catalog.get(&keys::target_group(document_name(arn, kind)?))?;
        found.filter(|found| found.value.arn == arn).ok_or_else(|| not_found(kind, arn))
    }

    /// The load balancer with this ARN.
    pub(super) fn balancer(&self, arn: &str) -> Result<Stored<LoadBalancer>, Error> {
        let kind = ResourceKind::LoadBalancer;
        let found = self.catalog.get(&keys::load_balancer(document_name(arn, kind)?))?;
        found.filter(|found| found.value.arn == arn).ok_or_else(|| not_found(kind, arn))
    }

    /// The load balancer that has the listener or rule with this ARN, and the listener's position.
    pub(super) fn owner(
        &self,
        arn: &str,
        kind: ResourceKind,
    ) -> Result<(Stored<LoadBalancer>, usize), Error> {
        let found = self.catalog.get(&keys::load_balancer(document_name(arn, kind)?))?;
        let has_it = |listener: &Listener| arns_of(listener).any(|own| own == arn);
        let at = found.as_ref().and_then(|found| found.value.listeners.iter().position(has_it));
        found.zip(at).ok_or_else(|| not_found(kind, arn))
    }

    /// Checks that a resource of any kind exists. The edit requires that it still does.
    pub(super) fn rely_on(&self, arn: &str) -> Result<Edit, Error> {
        let expected = "expected the ARN of a load balancer, listener, rule or target group";
        let parsed = ResourceName::parse(arn).ok_or_else(|| invalid("ARN", arn, expected))?;
        let (edit, balancer) = (Edit::new(), keys::load_balancer(parsed.name));
        Ok(match parsed.kind {
            ResourceKind::TargetGroup => {
                edit.rely_on(&keys::target_group(parsed.name), &self.group(arn)?)
            }
            ResourceKind::LoadBalancer => edit.rely_on(&balancer, &self.balancer(arn)?),
            kind => edit.rely_on(&balancer, &self.owner(arn, kind)?.0),
        })
    }
}
