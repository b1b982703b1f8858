//! `AWS::IAM::AccessKey`.

use serde_json::{Value, json};

use super::{call, get};
use crate::handler::{Handler, Step};
use crate::resources::services::calls::{Part, update};
use crate::resources::services::properties::{item_with, merged, or_defaults, pick, shown};
use turnpike_control::wire::Error;

pub(crate) struct AccessKey;

impl Handler for AccessKey {
    const NAME: &str = "AWS::IAM::AccessKey";
    const PROPERTIES: &str = "Serial^:int Status UserName!^";
    const ATTRIBUTES: &str = "Id SecretAccessKey";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let request = call("CreateAccessKey", &pick(&step.properties, "UserName"));
        step.made(step.create(request, "accesskeys").await?);
        // The secret of a key can't be had once it is inactive.
        let iam = &step.context.stacks.control.iam;
        let secret = async || Ok(iam.credentials(&step.id(), None)?.secret_access_key.into());
        step.set("SecretAccessKey", step.remember("secret", secret).await?);
        step.hide("SecretAccessKey");
        step.set("Id", step.id());
        update(step, &Value::Null, parts).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call("DeleteAccessKey", &named(step))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = get(step, call("ListAccessKeys", &pick(&step.properties, "UserName"))).await?;
        let key = item_with(&found["AccessKeyMetadata"], "AccessKeyId", &step.id())?;
        Ok(Some(shown(&key, "Status")))
    }
}

fn named(step: &Step<'_>) -> Value {
    json!({"UserName": step.text("UserName"), "AccessKeyId": step.id()})
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let status = or_defaults(properties, &json!({"Status": "Active"}));
    vec![Part::always(call("UpdateAccessKey", &merged(named(step), &status)))]
}
