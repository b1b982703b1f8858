//! `AWS::Logs::LogStream`.

use serde_json::{Value, json};

use super::call;
use crate::handler::{Handler, Step};
use crate::resources::services::properties::{item_with, name};
use turnpike_control::wire::Error;

pub(crate) struct LogStream;

impl Handler for LogStream {
    const NAME: &str = "AWS::Logs::LogStream";
    const PROPERTIES: &str = "LogGroupName!^ LogStreamName^";

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let name = name(step, "LogStreamName", 512);
        step.change(call("CreateLogStream", &named(step, &name))).await?;
        step.made(name);
        Ok(())
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call("DeleteLogStream", &named(step, &step.id()))).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let input =
            json!({"logGroupName": step.text("LogGroupName"), "logStreamNamePrefix": step.id()});
        let found = step.read(call("DescribeLogStreams", &input)).await?;
        item_with(&found["logStreams"], "logStreamName", &step.id()).map(Some)
    }
}

fn named(step: &Step<'_>, name: &str) -> Value {
    json!({"logGroupName": step.text("LogGroupName"), "logStreamName": name})
}
