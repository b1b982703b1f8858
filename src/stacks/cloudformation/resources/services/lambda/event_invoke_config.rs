//! `AWS::Lambda::EventInvokeConfig`.

use serde_json::{Value, json};

use super::{qualified_arn, require_functions};
use crate::Stacks;
use crate::client::{Request, segment};
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::properties::{merged, pick, shown};
use turnpike_control::wire::Error;

/// The properties that are members of the call.
const SETTINGS: &str = "DestinationConfig MaximumEventAgeInSeconds MaximumRetryAttempts";

pub(crate) struct EventInvokeConfig;

impl Handler for EventInvokeConfig {
    const NAME: &str = "AWS::Lambda::EventInvokeConfig";
    const PROPERTIES: &str = "DestinationConfig:{OnFailure:{Destination} OnSuccess:{Destination}} \
        FunctionName!^ MaximumEventAgeInSeconds:int MaximumRetryAttempts:int Qualifier!^";
    const IS_SETTING: bool = true;

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_functions(stacks, declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        Self::update(step, &Value::Null).await?;
        step.made(qualified_arn(step, step.text("Qualifier"))?);
        Ok(())
    }

    async fn update(step: &Step<'_>, _: &Value) -> Result<(), Error> {
        // The call needs at least one setting, but the resource does not.
        let input = merged(json!({"DestinationConfig": {}}), &pick(&step.properties, SETTINGS));
        step.change(call(step, "PUT").json(&input)).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call(step, "DELETE")).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = step.read(call(step, "GET")).await?;
        Ok(Some(shown(&found, "MaximumEventAgeInSeconds MaximumRetryAttempts")))
    }
}

fn call(step: &Step<'_>, method: &str) -> Request {
    let function = segment(step.text("FunctionName"));
    Request::new(method, format!("/2019-09-25/functions/{function}/event-invoke-config"))
        .query("Qualifier", &step.properties["Qualifier"])
}
