//! Declared pools of backends, in the terms of Elastic Load Balancing (ELBv2).
//!
//! There are two documents: a [`LoadBalancer`] with its listeners and their rules, and a
//! [`TargetGroup`] with its targets. Neither opens a port: integrations reach them inside the node.

mod action;
mod condition;
mod load_balancer;
mod names;
mod pattern;
mod pool_settings;
mod status;
mod target_group;

pub use action::{Action, FixedResponse, Forward, Redirect, WeightedGroup};
pub use condition::{Cidr, Condition, QueryPair, Request};
pub use load_balancer::{
    BalancerType, Listener, ListenerTls, LoadBalancer, Placement, Rule, Subnet,
};
pub use names::{DNS_SUFFIX, ResourceKind, ResourceName, dns_name, name_in_host};
pub use pattern::Pattern;
pub use pool_settings::{POOL_TAG_PREFIX, PoolSettings};
pub use status::{TargetReason, TargetState, TargetStatus};
pub use target_group::{
    Algorithm, GrpcCodes, HealthCheck, Matcher, PoolOwner, Protocol, ProtocolVersion, Stickiness,
    Target, TargetGroup, TargetTrust, TargetType, attribute,
};
