//! The types of CloudWatch Logs.

pub(super) mod log_group;
pub(super) mod log_stream;

use serde_json::Value;

use crate::client::{Request, json_call};

fn call(action: &str, input: &Value) -> Request {
    json_call("logs", &format!("Logs_20140328.{action}"), input)
}
