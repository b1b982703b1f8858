//! `AWS::Lambda::Version`.
//!
//! Lambda publishes nothing if a function is unchanged since its last version. The resource then
//! refers to that version, without owning it.

use serde_json::Value;

use super::{call, qualified_arn, require_functions};
use crate::Stacks;
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::properties::{pick, shown};
use crate::template::text;
use turnpike_control::wire::Error;

/// The note that the version was there before.
const BORROWED: &str = "Borrowed";

pub(crate) struct Version;

impl Handler for Version {
    const NAME: &str = "AWS::Lambda::Version";
    const PROPERTIES: &str = "CodeSha256^ Description^ FunctionName!^ FunctionScalingConfig:json \
        ProvisionedConcurrencyConfig^:{ProvisionedConcurrentExecutions!:int} \
        RuntimePolicy^:{RuntimeVersionArn UpdateRuntimeOn!}";
    const ATTRIBUTES: &str = "FunctionArn Version";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_functions(stacks, declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let publish = call("POST", step.text("FunctionName"), "/versions")
            .json(&pick(&step.properties, "CodeSha256 Description"));
        let number = match step.create(publish.clone(), "versions").await {
            Err(Error::Told { code: "ConflictException", .. }) => {
                step.set(BORROWED, true);
                text(&step.read(publish).await?["Version"]).to_owned()
            }
            made => made?.trim_start_matches('0').to_owned(),
        };
        step.made(qualified_arn(step, &number)?);
        step.set("FunctionArn", step.id());
        step.set("Version", number);
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        let resources = step.context.stacks.store.resources(&step.context.stack)?;
        let mut all = resources.into_values().filter_map(|it| it.current).chain([step.instance()]);
        if all.any(|it| it.id == step.id() && it.attributes.contains_key(BORROWED)) {
            return Ok(());
        }
        step.change(call("DELETE", &step.id(), "")).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        Ok(Some(shown(&step.read(call("GET", &step.id(), "/configuration")).await?, "CodeSha256")))
    }
}
