//! `AWS::IAM::Group`.

use serde_json::{Value, json};

use super::holder::Holder;
use crate::handler::{Handler, Step};
use crate::resources::services::calls::{dismantle, update};
use crate::resources::services::properties::name;
use turnpike_control::wire::Error;

pub(crate) struct Group;

impl Handler for Group {
    const NAME: &str = "AWS::IAM::Group";
    const PROPERTIES: &str = "GroupName^ ManagedPolicyArns:[text] Path \
        Policies:[{PolicyDocument!:json PolicyName!}]";
    const ATTRIBUTES: &str = "Arn";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        Holder::create(step, name(step, "GroupName", 128), json!({})).await?;
        update(step, &Value::Null, Holder::policies).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        Holder::set_arn(step);
        update(step, old, |step, properties| Holder::of(step).settings(properties)).await?;
        update(step, old, Holder::policies).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        dismantle(step, Holder::policies, Holder::of(step).call("DeleteGroup", json!({})).into())
            .await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        Holder::of(step).read(step).await.map(Some)
    }
}
