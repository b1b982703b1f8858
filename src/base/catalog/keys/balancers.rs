//! Keys of load balancers, target groups and their tags.

use super::{Key, Prefix, keys, part};
use turnpike_model::balancer::{LoadBalancer, TargetGroup};
use turnpike_model::rest::Strings;

/// The common prefix of the keys of load balancers and target groups.
const BALANCING: &str = "balancers/";

keys! {
    /// All load balancers.
    load_balancers() -> Prefix<LoadBalancer> = "balancers/loadbalancers/";
    /// All target groups.
    target_groups() -> Prefix<TargetGroup> = "balancers/groups/";
    /// The tags of a load balancer, listener, rule or target group.
    balancer_tags(arn: &str) -> Key<Strings> = "balancertags/{arn}";
}

/// A load balancer with its listeners and rules, by its name in any case.
pub fn load_balancer(name: &str) -> Key<LoadBalancer> {
    Key::new(format!("{}{}", load_balancers().as_str(), part(&name.to_ascii_lowercase())))
}

/// A target group with its targets, by its name in any case.
pub fn target_group(name: &str) -> Key<TargetGroup> {
    Key::new(format!("{}{}", target_groups().as_str(), part(&name.to_ascii_lowercase())))
}

/// Returns `true` if `key` is the key of a load balancer or a target group, or of their tags.
pub fn is_of_balancers(key: &str) -> bool {
    key.starts_with(BALANCING) || key.starts_with("balancertags/")
}
