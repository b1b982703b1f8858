//! `Custom::VpcRestrictDefaultSG`, which the CDK adds to each VPC to empty its default security
//! group. The group of a skipped VPC does not exist, so the CDK's function would fail.

use serde_json::Value;

use super::{SKIPPED, Skippable, is_skipped};
use crate::handler::{Declared, Handler, Step};
use crate::{Stacks, resource_type};
use turnpike_control::wire::Error;

/// The type whose handler calls the CDK's function.
const PROVIDER: &str = "AWS::CloudFormation::CustomResource";

pub(crate) struct DefaultGroup;

impl Handler for DefaultGroup {
    const NAME: &str = "Custom::VpcRestrictDefaultSG";
    const PROPERTIES: &str = "ServiceToken! ServiceTimeout:int *";
    const ATTRIBUTES: &str = "*";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        (resource_type(PROVIDER)?.check)(stacks, declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        if !has_skipped_vpc(step)? {
            return (resource_type(PROVIDER)?.create)(step).await;
        }
        let consequence = "its VPC is skipped, and has no security group";
        Skippable { consequence, reference: "{hex}", words: Vec::new() }.skip(step);
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        if is_skipped(step) || has_skipped_vpc(step)? {
            return Self::create(step).await;
        }
        (resource_type(PROVIDER)?.update)(step, old).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        if is_skipped(step) {
            return Ok(());
        }
        (resource_type(PROVIDER)?.delete)(step).await
    }
}

fn has_skipped_vpc(step: &Step<'_>) -> Result<bool, Error> {
    let group = &step.properties["DefaultSecurityGroupId"];
    let resources = step.context.stacks.store.resources(&step.context.stack)?;
    Ok(resources.into_values().filter_map(|it| it.current).any(|it| {
        it.attributes.contains_key(SKIPPED)
            && it.attributes.get("DefaultSecurityGroup") == Some(group)
    }))
}
