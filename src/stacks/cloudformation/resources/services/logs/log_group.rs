//! `AWS::Logs::LogGroup`.

use serde_json::{Value, json};

use super::{call, tag_calls};
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::calls::{Part, update};
use crate::resources::services::properties::{item_with, name, pick, refuse};
use crate::resources::tags;
use turnpike_control::wire::{Error, tag_list};

pub(crate) struct LogGroup;

impl Handler for LogGroup {
    const NAME: &str = "AWS::Logs::LogGroup";
    const PROPERTIES: &str = "BearerTokenAuthenticationEnabled:bool DataProtectionPolicy:json \
        DeletionProtectionEnabled:bool FieldIndexPolicies:[json] KmsKeyId LogGroupClass \
        LogGroupName^ ResourcePolicyDocument:json RetentionInDays:int Tags:tags";
    const ATTRIBUTES: &str = "Arn";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        if !stacks.control.emulates("kms") {
            refuse(declared, "KmsKeyId")?;
        }
        let unsupported = "BearerTokenAuthenticationEnabled DataProtectionPolicy \
            DeletionProtectionEnabled ResourcePolicyDocument";
        refuse(declared, unsupported)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let name = name(step, "LogGroupName", 512);
        let input = json!({"logGroupName": name, "tags": tags::of(&step.properties)});
        step.change(call("CreateLogGroup", &input)).await?;
        step.made(name);
        step.set("Arn", arn(step) + ":*");
        update(step, &pick(&step.properties, "Tags"), parts).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call("DeleteLogGroup", &json!({"logGroupName": step.id()}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = step
            .read(call("DescribeLogGroups", &json!({"logGroupIdentifiers": [step.id()]})))
            .await?;
        let group = item_with(&found["logGroups"], "logGroupName", &step.id())?;
        let found =
            step.read(call("ListTagsForResource", &json!({"resourceArn": arn(step)}))).await?;
        let tags = tag_list(&tags::of(&json!({"Tags": found["tags"]})));
        Ok(Some(json!({"RetentionInDays": group["retentionInDays"], "Tags": tags})))
    }
}

fn arn(step: &Step<'_>) -> String {
    step.context.stacks.arn("logs", &format!("log-group:{}", step.id()))
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let mut parts = tag_calls(&arn(step), properties);
    parts.extend(properties.get("RetentionInDays").map(|days| {
        let input = json!({"logGroupName": step.id(), "retentionInDays": days});
        let delete = call("DeleteRetentionPolicy", &json!({"logGroupName": step.id()}));
        Part::new(call("PutRetentionPolicy", &input), delete)
    }));
    let key = properties.get("KmsKeyId").filter(|key| *key != "");
    parts.extend(key.map(|key| {
        let input = json!({"logGroupName": step.id(), "kmsKeyId": key});
        let delete = call("DisassociateKmsKey", &json!({"logGroupName": step.id()}));
        Part::new(call("AssociateKmsKey", &input), delete)
    }));
    parts
}
