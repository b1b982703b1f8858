//! `AWS::Lambda::Url`.

use serde_json::{Value, json};

use super::require_functions;
use crate::Stacks;
use crate::client::{Request, segment};
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::properties::{merged, pick, set_attributes, shown};
use crate::template::text;
use turnpike_control::wire::Error;

pub(crate) struct Url;

impl Handler for Url {
    const NAME: &str = "AWS::Lambda::Url";
    const PROPERTIES: &str = "AuthType! Cors:{AllowCredentials:bool AllowHeaders:[text] \
        AllowMethods:[text] AllowOrigins:[text] ExposeHeaders:[text] MaxAge:int} InvokeMode \
        Qualifier^ TargetFunctionArn!^";
    const ATTRIBUTES: &str = "FunctionArn FunctionUrl";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_functions(stacks, declared)
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        put(step, "POST").await
    }

    async fn update(step: &Step<'_>, _: &Value) -> Result<(), Error> {
        put(step, "PUT").await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call(step, "DELETE")).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        Ok(Some(shown(&step.read(call(step, "GET")).await?, "AuthType Cors")))
    }
}

async fn put(step: &Step<'_>, method: &str) -> Result<(), Error> {
    let defaults = json!({"Cors": {}, "InvokeMode": "BUFFERED"});
    let input = merged(defaults, &pick(&step.properties, "AuthType Cors InvokeMode"));
    step.change(call(step, method).json(&input)).await?;
    let found = step.read(call(step, "GET")).await?;
    set_attributes(step, &found, Url::ATTRIBUTES);
    step.made(text(&found["FunctionArn"]));
    Ok(())
}

fn call(step: &Step<'_>, method: &str) -> Request {
    let function = segment(step.text("TargetFunctionArn"));
    Request::new(method, format!("/2021-10-31/functions/{function}/url"))
        .query("Qualifier", &step.properties["Qualifier"])
}
