//! The types of Elastic Load Balancing, `AWS::ElasticLoadBalancingV2::*`.

/// The shape of the actions of a listener or a rule. The service rejects the types that it lacks.
macro_rules! actions {
    () => {
        "[{AuthenticateCognitoConfig:json AuthenticateOidcConfig:json \
         FixedResponseConfig:{ContentType MessageBody StatusCode!} \
         ForwardConfig:{TargetGroupStickinessConfig:{DurationSeconds:int Enabled:bool} \
         TargetGroups:[{TargetGroupArn Weight:int}]} JwtValidationConfig:json Order:int \
         RedirectConfig:{Host Path Port Protocol Query StatusCode!} TargetGroupArn Type!}]"
    };
}

mod attributes;
mod calls;
mod listener;
mod listener_rule;
mod load_balancer;
mod target_group;

use super::placement::Placed;
use crate::handler::{ResourceType, row};

pub(super) const LISTENER: ResourceType = row::<Placed<listener::Listener>>();
pub(super) const LISTENER_RULE: ResourceType = row::<Placed<listener_rule::ListenerRule>>();
pub(super) const LOAD_BALANCER: ResourceType = row::<Placed<load_balancer::LoadBalancer>>();
pub(super) const TARGET_GROUP: ResourceType = row::<Placed<target_group::TargetGroup>>();
