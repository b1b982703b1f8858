//! `AWS::WAFv2::WebACLAssociation`. A stage has one web ACL, so a replacement overwrites the
//! association before the old resource is deleted. The stage is protected throughout.

use serde_json::{Value, json};

use super::super::calls::Wait;
use super::super::placement::Local;
use super::super::properties::pick;
use super::calls::{change, is_in_cluster, read};
use crate::handler::{Handler, Step};
use turnpike_control::wire::{Error, ErrorKind, if_found};
use turnpike_model::arn;

/// The note of the web ACL that the stage had before. No property has such a name.
const PREVIOUS: &str = "#Previous";
/// Maximum wait for a stage that the template names without `DependsOn`, in seconds.
const PATIENCE: i64 = 5;

pub(crate) struct Association;

impl Local for Association {
    const ANY_PROPERTIES: &str = Self::PROPERTIES;

    fn fits_outside(step: &Step<'_>) -> Result<bool, Error> {
        let is_stage = arn::service(step.text("ResourceArn")) == Some("apigateway");
        Ok(!is_stage && !is_in_cluster(step, step.text("WebACLArn")))
    }
}

impl Handler for Association {
    const NAME: &str = "AWS::WAFv2::WebACLAssociation";
    const PROPERTIES: &str = "ResourceArn!^ WebACLArn!^";
    const IS_SETTING: bool = true;

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let mut wait = Wait::new();
        loop {
            match overwrite(step).await {
                Err(it) if it.kind() == ErrorKind::NotFound && !step.has_waited(PATIENCE)? => {
                    wait.pause(step).await?;
                }
                result => break result?,
            }
        }
        step.made(format!("{}|{}", step.text("ResourceArn"), step.text("WebACLArn")));
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        if current(step).await? != step.properties["WebACLArn"] {
            return Ok(());
        }
        let previous = step.attribute(PREVIOUS);
        let is_rollback = step.instance().made_by == step.context.stack.operation.id;
        if is_rollback
            && !previous.is_null()
            && if_found(associate(step, &previous).await)?.is_some()
        {
            return Ok(());
        }
        change(step, "DisassociateWebACL", &pick(&step.properties, "ResourceArn")).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        match current(step).await? {
            Value::Null => Err(Error::not_found("The stage has no web ACL.")),
            arn => Ok(Some(json!({"WebACLArn": arn}))),
        }
    }
}

/// Associates the web ACL, and notes the previous one for a rollback.
async fn overwrite(step: &Step<'_>) -> Result<(), Error> {
    step.set(PREVIOUS, step.remember("previous", async || current(step).await).await?);
    associate(step, &step.properties["WebACLArn"]).await
}

async fn associate(step: &Step<'_>, web_acl: &Value) -> Result<(), Error> {
    let input = json!({"ResourceArn": step.text("ResourceArn"), "WebACLArn": web_acl});
    change(step, "AssociateWebACL", &input).await
}

/// The ARN of the stage's web ACL; null if it has none.
async fn current(step: &Step<'_>) -> Result<Value, Error> {
    let found = read(step, "GetWebACLForResource", &pick(&step.properties, "ResourceArn")).await?;
    Ok(found["WebACL"]["ARN"].clone())
}
