//! `AWS::IAM::ServiceLinkedRole`.

use serde_json::{Value, json};

use super::holder::Holder;
use super::{call, get};
use crate::handler::{Handler, Step};
use crate::resources::services::properties::shown;
use crate::template::text;
use turnpike_control::wire::Error;
use turnpike_mapping::path;

pub(crate) struct ServiceLinkedRole;

impl Handler for ServiceLinkedRole {
    const NAME: &str = "AWS::IAM::ServiceLinkedRole";
    const PROPERTIES: &str = "AWSServiceName^ CustomSuffix^ Description";
    const ATTRIBUTES: &str = "RoleName";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let key = step.create(call("CreateServiceLinkedRole", &step.properties), "roles").await?;
        step.made(path::decoded(&key));
        // The key has the name in lower case.
        step.made(text(&describe(step).await?["RoleName"]));
        step.set("RoleName", step.id());
        Ok(())
    }

    async fn update(step: &Step<'_>, _: &Value) -> Result<(), Error> {
        let input = json!({"Description": step.text("Description")});
        step.change(Holder::of(step).call("UpdateRole", input)).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(Holder::of(step).call("DeleteServiceLinkedRole", json!({}))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        Ok(Some(shown(&describe(step).await?, "Description")))
    }
}

async fn describe(step: &Step<'_>) -> Result<Value, Error> {
    Ok(get(step, Holder::of(step).call("GetRole", json!({}))).await?["Role"].take())
}
