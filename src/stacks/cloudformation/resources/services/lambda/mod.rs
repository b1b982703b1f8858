//! Lambda's types, for the functions that the cluster runs itself.

pub(super) mod alias;
pub(super) mod event_invoke_config;
pub(super) mod event_source_mapping;
pub(super) mod function;
mod inline_code;
pub(super) mod layer;
pub(super) mod permission;
pub(super) mod url;
pub(super) mod version;

use serde_json::{Value, json};

use super::calls::{Part, tag_parts};
use super::properties::refusal;
use crate::Stacks;
use crate::client::{Request, segment};
use crate::handler::{Declared, Step};
use turnpike_control::wire::Error;

/// A call about a function, which has a name or an ARN.
fn call(method: &str, function: &str, rest: &str) -> Request {
    Request::new(method, format!("/2015-03-31/functions/{}{rest}", segment(function)))
}

/// A call about the tags of the resource with this ARN.
fn tagging(method: &str, arn: &str) -> Request {
    Request::new(method, format!("/2017-03-31/tags/{}", segment(arn)))
}

/// A part for each tag of the resource with this ARN.
fn tag_calls(arn: &str, properties: &Value) -> Vec<Part> {
    tag_parts(properties, &|key, value| {
        let removal = tagging("DELETE", arn).query("tagKeys", &key.into());
        Part::new(tagging("POST", arn).json(&json!({"Tags": {key: value}})), removal)
    })
}

/// The ARN of a version or an alias of the function that the step's properties name.
fn qualified_arn(step: &Step<'_>, qualifier: &str) -> Result<String, Error> {
    let functions = step.context.stacks.functions().ok_or_else(Error::internal)?;
    let name = functions.arn_scope().parse(step.text("FunctionName"), None)?.name;
    Ok(functions.scope_of(&name).arn(&name, Some(qualifier)))
}

fn require_functions(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
    let off =
        || refusal(declared, "functions are disabled. Start every node with TURNPIKE_FUNCTIONS=on");
    stacks.functions().map(drop).ok_or_else(off)
}
