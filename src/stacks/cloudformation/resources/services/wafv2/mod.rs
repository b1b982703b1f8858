//! The types of AWS WAF, `AWS::WAFv2::*`. Regional resources are created in the cluster. Those for
//! CloudFront, and those that Cloud Control has already created, are outside it.

mod association;
mod calls;
mod entity;
mod logging;
mod members;

use serde_json::Value;

use super::placement::Placed;
use crate::handler::{ResourceType, row};
use entity::Entity;

pub(super) const ASSOCIATION: ResourceType = row::<Placed<association::Association>>();
pub(super) const IP_SET: ResourceType = row::<Placed<Entity<entity::IpSet>>>();
pub(super) const LOGGING_CONFIGURATION: ResourceType = row::<Placed<logging::Logging>>();
pub(super) const REGEX_PATTERN_SET: ResourceType = row::<Placed<Entity<entity::PatternSet>>>();
pub(super) const RULE_GROUP: ResourceType = row::<Placed<Entity<entity::RuleGroup>>>();
pub(super) const WEB_ACL: ResourceType = row::<Placed<Entity<entity::WebAcl>>>();

/// Returns `true` for a resource of AWS WAF that the cluster certainly cannot create.
pub(crate) fn needs_cloud_control(kind: &str, properties: &Value) -> bool {
    kind == LOGGING_CONFIGURATION.name
        || (kind.starts_with("AWS::WAFv2::") && properties["Scope"] == entity::CLOUDFRONT)
}
