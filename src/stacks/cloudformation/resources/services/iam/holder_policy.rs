//! `AWS::IAM::RolePolicy`, `GroupPolicy` and `UserPolicy`: an inline policy of one of these.

use serde_json::Value;

use super::holder::Holder;
use super::policy::{self, Policy};
use crate::handler::{Handler, ResourceType, Step, row};
use turnpike_control::wire::Error;

pub(crate) const GROUP_POLICY: ResourceType = ResourceType {
    name: "AWS::IAM::GroupPolicy",
    properties: "GroupName!^ PolicyDocument:json PolicyName!^",
    ..row::<HolderPolicy>()
};

pub(crate) const USER_POLICY: ResourceType = ResourceType {
    name: "AWS::IAM::UserPolicy",
    properties: "PolicyDocument:json PolicyName!^ UserName!^",
    ..row::<HolderPolicy>()
};

pub(crate) struct HolderPolicy;

impl Handler for HolderPolicy {
    const NAME: &str = "AWS::IAM::RolePolicy";
    const PROPERTIES: &str = "PolicyDocument:json PolicyName!^ RoleName!^";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let holder = Holder::named_in(&step.properties).pop().ok_or_else(Error::internal)?;
        policy::create(step, format!("{}|{}", step.text("PolicyName"), holder.name)).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        Policy::update(step, old).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        Policy::delete(step).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        Policy::read(step).await
    }
}
