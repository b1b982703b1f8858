//! `AWS::IAM::ManagedPolicy`.

use serde_json::{Value, json};

use super::holder::{Holder, path};
use super::{call, document, get};
use crate::client::Request;
use crate::handler::{Handler, Step};
use crate::resources::services::calls::{Part, dismantle, update};
use crate::resources::services::properties::{merged, name, pick, set_attributes, written};
use crate::template::{items, text};
use turnpike_control::wire::{Error, if_found};

/// Number of versions that IAM keeps beside the default one.
const MAX_SPARE: usize = 4;

pub(crate) struct ManagedPolicy;

impl Handler for ManagedPolicy {
    const NAME: &str = "AWS::IAM::ManagedPolicy";
    const PROPERTIES: &str = "Description^ Groups:[text] ManagedPolicyName^ Path^ \
        PolicyDocument!:json Roles:[text] Users:[text]";
    const ATTRIBUTES: &str = "AttachmentCount CreateDate DefaultVersionId IsAttachable \
        PermissionsBoundaryUsageCount PolicyArn PolicyId UpdateDate";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let (name, properties) = (name(step, "ManagedPolicyName", 128), &step.properties);
        let input =
            json!({"PolicyName": name, "PolicyDocument": written(&properties["PolicyDocument"])});
        step.change(call("CreatePolicy", &merged(input, &pick(properties, "Description Path"))))
            .await?;
        step.made(step.context.stacks.control.iam.arn("policy", path(properties), &name));
        step.set("PolicyArn", step.id());
        Self::update(step, &pick(properties, "PolicyDocument")).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        let document = &step.properties["PolicyDocument"];
        if *document != old["PolicyDocument"] {
            prune(step, MAX_SPARE - 1).await?;
            let input = json!({"PolicyDocument": written(document), "SetAsDefault": true});
            step.change(about(step, "CreatePolicyVersion", input)).await?;
        }
        update(step, old, parts).await?;
        let found = get(step, about(step, "GetPolicy", json!({}))).await?;
        set_attributes(step, &found["Policy"], Self::ATTRIBUTES);
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        prune(step, 0).await?;
        dismantle(step, parts, about(step, "DeletePolicy", json!({})).into()).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = get(step, about(step, "GetPolicy", json!({}))).await?;
        let version = json!({"VersionId": found["Policy"]["DefaultVersionId"]});
        let found = get(step, about(step, "GetPolicyVersion", version)).await?;
        let document =
            document(&found["PolicyVersion"]["Document"], &step.properties["PolicyDocument"]);
        Ok(Some(json!({"PolicyDocument": document})))
    }
}

fn about(step: &Step<'_>, action: &str, input: Value) -> Request {
    call(action, &merged(input, &json!({"PolicyArn": step.id()})))
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    Holder::named_in(properties).iter().map(|holder| holder.attachment(&step.id())).collect()
}

/// Deletes all versions but the default one and the latest `kept` others.
async fn prune(step: &Step<'_>, kept: usize) -> Result<(), Error> {
    let list = async || get(step, about(step, "ListPolicyVersions", json!({}))).await;
    let found = step.remember("versions", list).await?;
    let spare = items(&found["Versions"]).iter().filter(|it| it["IsDefaultVersion"] != true);
    let mut ids: Vec<_> = spare.map(|it| text(&it["VersionId"])).collect();
    ids.sort_by_key(|id| (id.len(), *id));
    for id in ids.iter().rev().skip(kept) {
        if_found(step.change(about(step, "DeletePolicyVersion", json!({"VersionId": id}))).await)?;
    }
    Ok(())
}
