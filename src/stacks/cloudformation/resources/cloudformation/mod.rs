//! CloudFormation's own types.

mod cdk_metadata;
mod custom_resource;
mod stack;
mod template_macro;
mod wait_condition;
mod wait_condition_handle;

use crate::handler::{ResourceType, row};

pub(super) const TYPES: &[ResourceType] = &[
    row::<cdk_metadata::Metadata>(),
    row::<custom_resource::CustomResource>(),
    ResourceType { name: "Custom::*", ..row::<custom_resource::CustomResource>() },
    row::<stack::NestedStack>(),
    row::<template_macro::TemplateMacro>(),
    row::<wait_condition::WaitCondition>(),
    row::<wait_condition_handle::WaitConditionHandle>(),
];
