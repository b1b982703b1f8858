//! `AWS::Lambda::Alias`.

use serde_json::{Value, json};

use super::{call, qualified_arn, require_functions};
use crate::Stacks;
use crate::client::{Request, segment};
use crate::handler::{Declared, Handler, Step};
use crate::template::{items, members, text};
use turnpike_control::wire::Error;

pub(crate) struct Alias;

impl Handler for Alias {
    const NAME: &str = "AWS::Lambda::Alias";
    const PROPERTIES: &str = "Description FunctionName!^ FunctionVersion! Name!^ \
        ProvisionedConcurrencyConfig:{ProvisionedConcurrentExecutions!:int} \
        RoutingConfig:{AdditionalVersionWeights:[{FunctionVersion! FunctionWeight!:number}]}";
    const ATTRIBUTES: &str = "AliasArn";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_functions(stacks, declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        step.change(call("POST", step.text("FunctionName"), "/aliases").json(&input(step))).await?;
        step.made(qualified_arn(step, step.text("Name"))?);
        step.set("AliasArn", step.id());
        warn_of_policy(step)
    }

    async fn update(step: &Step<'_>, _: &Value) -> Result<(), Error> {
        step.change(about(step, "PUT").json(&input(step))).await?;
        warn_of_policy(step)
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(about(step, "DELETE")).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let mut found = step.read(about(step, "GET")).await?;
        let weights = &mut found["RoutingConfig"]["AdditionalVersionWeights"];
        *weights = members(weights)
            .map(|(version, weight)| json!({"FunctionVersion": version, "FunctionWeight": weight}))
            .collect();
        Ok(Some(found))
    }
}

/// Warns if the template asks CodeDeploy to shift the alias's traffic.
fn warn_of_policy(step: &Step<'_>) -> Result<(), Error> {
    let definition = step.context.stacks.store.definition(&step.context.stack)?;
    let policy = &definition.template["Resources"][step.name.as_str()]["UpdatePolicy"];
    if !policy["CodeDeployLambdaAliasUpdate"].is_null() {
        step.warn(
            "Turnpike ignores gradual deployments: the alias switches immediately, no hooks run, \
             and no alarm causes a rollback.",
        );
    }
    Ok(())
}

fn about(step: &Step<'_>, method: &str) -> Request {
    call(method, step.text("FunctionName"), &format!("/aliases/{}", segment(step.text("Name"))))
}

fn input(step: &Step<'_>) -> Value {
    let weights = items(&step.properties["RoutingConfig"]["AdditionalVersionWeights"]).iter();
    let weights: Value =
        weights.map(|it| (text(&it["FunctionVersion"]), it["FunctionWeight"].clone())).collect();
    json!({
        "Name": step.text("Name"),
        "FunctionVersion": step.text("FunctionVersion"),
        "Description": step.text("Description"),
        "RoutingConfig": {"AdditionalVersionWeights": weights},
    })
}
