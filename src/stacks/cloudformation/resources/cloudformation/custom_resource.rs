//! `AWS::CloudFormation::CustomResource` and `Custom::*`: a function does the work, and puts its
//! response to a URL. If a node dies before that, the function gets the same `RequestId` again.

use serde_json::{Value, json};

use crate::Stacks;
use crate::client::{Request, segment};
use crate::handler::{Context, Declared, Handler, Step};
use crate::signals::Mailbox;
use crate::template::{UNKNOWN, members, parameters, text};
use turnpike_control::wire::Error;
use turnpike_model::arn;
use turnpike_model::json::with_strings;

/// The longest wait for a response, in seconds.
const MAX_TIMEOUT: i64 = 3600;

pub(super) struct CustomResource;

impl Handler for CustomResource {
    const NAME: &str = "AWS::CloudFormation::CustomResource";
    const PROPERTIES: &str = "ServiceToken! ServiceTimeout:int *";
    const ATTRIBUTES: &str = "*";

    fn check(_: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        match text(&declared.properties["ServiceToken"]) {
            token if token == UNKNOWN || arn::service(token) == Some("lambda") => Ok(()),
            _ => Err(Error::validation(format!(
                "The ServiceToken of {} must be the ARN of one of this cluster's functions.",
                declared.name
            ))),
        }
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        ask(step, json!({"RequestType": "Create"})).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        ask(step, json!({"RequestType": "Update", "PhysicalResourceId": step.id(), "OldResourceProperties": with_strings(old)})).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        ask(step, json!({"RequestType": "Delete", "PhysicalResourceId": step.id()})).await
    }
}

async fn ask(step: &Step<'_>, event: Value) -> Result<(), Error> {
    let mailbox =
        Mailbox::new(step.context.stacks, step.context.stack.id(), &step.token("mailbox"));
    let response = step.remember("response", async || invoke(step, &mailbox, event).await).await?;
    step.context.commit(mailbox.close()).await?;
    step.made(text(&response["PhysicalResourceId"]));
    if response["Status"] != "SUCCESS" {
        let (status, reason) = (text(&response["Status"]), text(&response["Reason"]));
        return Err(Error::validation(format!(
            "Received response status [{status}] from custom resource. Message returned: {reason}"
        )));
    } else if step.id().is_empty() {
        return Err(Error::validation("Invalid PhysicalResourceId"));
    }
    step.clear();
    // A provider may return what it was given.
    let is_secret = parameters::is_secret(&response) || step.secrets().any();
    for (name, value) in members(&response["Data"]) {
        step.set(name, with_strings(value));
        if is_secret {
            step.hide(name);
        }
    }
    Ok(())
}

/// AWS waits out the timeout for a function that has crashed; this fails at once, with its error.
async fn invoke(step: &Step<'_>, mailbox: &Mailbox<'_>, mut event: Value) -> Result<Value, Error> {
    let Context { stacks, stack, client, .. } = step.context;
    let response =
        || Ok::<_, Error>(mailbox.read()?.and_then(|signals| signals.into_values().next()));
    if let Some(response) = response()? {
        return Ok(response);
    }
    step.context.commit(mailbox.open()?).await?;
    event["ServiceToken"] = json!(step.text("ServiceToken"));
    event["ResponseURL"] = json!(mailbox.url);
    event["StackId"] = json!(stack.arn);
    event["RequestId"] =
        json!(uuid::Uuid::try_parse(&step.token("request")[..32]).unwrap_or_default().to_string());
    event["LogicalResourceId"] = json!(step.name);
    event["ResourceType"] = json!(step.kind);
    event["ResourceProperties"] = with_strings(&step.properties);
    let path = format!("/2015-03-31/functions/{}/invocations", segment(step.text("ServiceToken")));
    let answer = client.send(Request::new("POST", path).json(&event)).await?;
    // `Invoke` returns its rejections as responses. The function has not run, and will not respond.
    if answer.status >= 400 {
        let error: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
        let reason = text(error.get("Message").unwrap_or(&error["message"]));
        let message = format!("The custom resource's function can't be invoked: {reason}");
        let is_temporary = matches!(answer.status, 429 | 500 | 503);
        return Err(if is_temporary {
            Error::unavailable(message)
        } else {
            Error::validation(message)
        });
    }
    let has_crashed = answer.headers.iter().any(|(name, _)| *name == "x-amz-function-error");
    let timeout =
        step.properties["ServiceTimeout"].as_i64().unwrap_or(MAX_TIMEOUT).min(MAX_TIMEOUT);
    let missing = |why: &str| {
        Err(Error::validation(format!(
            "CloudFormation did not receive a response from your Custom Resource. {why}"
        )))
    };
    stacks
        .store
        .until(|| match response()? {
            None if has_crashed => {
                let error: Value = serde_json::from_slice(&answer.body).unwrap_or_default();
                missing(&format!("The function failed: {}", text(&error["errorMessage"])))
            }
            None if step.has_waited(timeout)? => missing("Check the function's logs."),
            response => Ok(response),
        })
        .await
}
