//! `AWS::ECR::Repository`. That of the CDK's bootstrap stack is only a name, since nothing here runs
//! container images. Others are made like any type of a service outside.

use serde_json::Value;

use super::cloud_control::Any;
use super::properties::name;
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use turnpike_control::wire::Error;

/// The logical ID in the CDK's template.
const OF_CDK: &str = "ContainerAssetsRepository";

pub(crate) struct Repository;

impl Handler for Repository {
    const NAME: &str = "AWS::ECR::Repository";
    const PROPERTIES: &str = "EncryptionConfiguration^:json RepositoryName^ *";
    const ATTRIBUTES: &str = "Arn RepositoryUri";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        if declared.name == OF_CDK { Ok(()) } else { Any::check(stacks, declared) }
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        if step.name != OF_CDK {
            return Any::create(step).await;
        }
        let (name, stacks) =
            (name(step, "RepositoryName", 256).to_lowercase(), step.context.stacks);
        let (account, region) = (&stacks.control.settings.account, &stacks.control.settings.region);
        step.set("Arn", stacks.arn("ecr", &format!("repository/{name}")));
        step.set("RepositoryUri", format!("{account}.dkr.ecr.{region}.amazonaws.com/{name}"));
        step.made(name);
        Ok(())
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        if step.name == OF_CDK { Ok(()) } else { Any::update(step, old).await }
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        if step.name == OF_CDK { Ok(()) } else { Any::delete(step).await }
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        if step.name == OF_CDK { Ok(None) } else { Any::read(step).await }
    }
}
