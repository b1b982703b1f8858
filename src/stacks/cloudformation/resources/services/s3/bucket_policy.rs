//! `AWS::S3::BucketPolicy`.

use serde_json::Value;

use super::{Address, require_place};
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::calls::Operation;
use crate::resources::services::properties::written;
use turnpike_control::wire::Error;

pub(crate) struct BucketPolicy;

impl Handler for BucketPolicy {
    const NAME: &str = "AWS::S3::BucketPolicy";
    const PROPERTIES: &str = "Bucket!^ PolicyDocument!:json";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_place(stacks, declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        put(step).create(step, step.text("Bucket"), call(step, "Get", "")).await?;
        step.made(step.text("Bucket"));
        Ok(())
    }

    async fn update(step: &Step<'_>, _: &Value) -> Result<(), Error> {
        put(step).change(step).await.map(drop)
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        call(step, "Delete", "").change(step).await.map(drop)
    }
}

fn call(step: &Step<'_>, verb: &str, body: &str) -> Operation {
    let bucket = Address::new(step, step.text("Bucket"));
    bucket.call(&verb.to_uppercase(), "policy", &format!("{verb}BucketPolicy"), body)
}

fn put(step: &Step<'_>) -> Operation {
    call(step, "Put", &written(&step.properties["PolicyDocument"]))
}
