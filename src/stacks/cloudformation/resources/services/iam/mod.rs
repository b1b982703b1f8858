//! IAM's types.

pub(super) mod access_key;
pub(super) mod group;
mod holder;
pub(super) mod holder_policy;
pub(super) mod managed_policy;
pub(super) mod oidc_provider;
pub(super) mod policy;
pub(super) mod role;
pub(super) mod service_linked_role;
pub(super) mod user;
pub(super) mod user_to_group_addition;

use serde_json::{Value, json};

use super::calls::Part;
use super::properties::parsed;
use crate::client::Request;
use crate::handler::Step;
use crate::template::text;
use turnpike_aws::protocol::query;
use turnpike_control::wire::Error;
use turnpike_mapping::path;

fn call(action: &str, input: &Value) -> Request {
    query::form(input).query("Action", &action.into()).header("accept", "application/json")
}

/// The result of a call that only reads.
async fn get(step: &Step<'_>, request: Request) -> Result<Value, Error> {
    Ok(query::result(&step.read(request).await?).cloned().unwrap_or_default())
}

/// A policy of an answer, in the form that the `declared` one has.
fn document(encoded: &Value, declared: &Value) -> Value {
    parsed(&path::decoded(text(encoded)), declared)
}

fn membership(user: &str, group: &str) -> Part {
    let input = json!({"UserName": user, "GroupName": group});
    Part::new(call("AddUserToGroup", &input), call("RemoveUserFromGroup", &input))
}
