//! The types of CloudWatch Logs.

pub(super) mod deliveries;
pub(super) mod log_group;
pub(super) mod log_stream;

use serde_json::{Value, json};

use crate::client::{Request, json_call};
use crate::resources::services::calls::{Part, tag_parts};

fn call(action: &str, input: &Value) -> Request {
    json_call("logs", &format!("Logs_20140328.{action}"), input)
}

/// A part for each tag of the resource with this ARN.
fn tag_calls(arn: &str, properties: &Value) -> Vec<Part> {
    tag_parts(properties, &|key, value| {
        Part::new(
            call("TagResource", &json!({"resourceArn": arn, "tags": {key: value}})),
            call("UntagResource", &json!({"resourceArn": arn, "tagKeys": [key]})),
        )
    })
}
