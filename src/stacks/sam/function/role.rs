//! The execution role of a function, from its `Policies`.

use serde_json::{Value, json};

use crate::error::Result;
use crate::expansion::Expansion;
use crate::json::{Json, attribute, is_no_value};
use crate::policies;
use crate::resource::Resource;

/// Returns the function's `Role`, and adds one where the template gives none.
pub(super) fn expand(
    function: &Resource,
    tags: &Value,
    inline: Vec<Value>,
    out: &mut Expansion,
) -> Result<Value> {
    let given = &function.properties["Role"];
    let id = format!("{}Role", function.id);
    let arn = attribute(&id, "Arn");
    let (condition, arn) = match given["Fn::If"].items() {
        [_, yes, no] if is_no_value(yes) && is_no_value(no) => (Value::Null, arn),
        [name, yes, no] if is_no_value(yes) => (name.clone(), json!({"Fn::If": [name, arn, no]})),
        [name, yes, no] if is_no_value(no) => {
            (out.not(name.text(), "").into(), json!({"Fn::If": [name, yes, arn]}))
        }
        _ if given.is_set() => return Ok(given.clone()),
        _ => (Value::Null, arn),
    };
    let mut role = policies::of_role(function, implied(function, &out.partition), inline, out)?;
    role.put("AssumeRolePolicyDocument", policies::trust("lambda"));
    role.copy(&function.properties, "AssumeRolePolicyDocument RolePath>Path PermissionsBoundary");
    role.put("Tags", tags.clone());
    let mut role = function.part("IAM::Role", role);
    role.put("Condition", condition);
    out.add(function, &id, role).map(|()| arn)
}

/// The managed policies that other properties call for.
fn implied(function: &Resource, partition: &str) -> Vec<Value> {
    let arn = |name| format!("arn:{partition}:iam::aws:policy/service-role/{name}").into();
    let mut all = vec![arn(match function.properties["DurableConfig"].is_set() {
        true => "AWSLambdaBasicDurableExecutionRolePolicy",
        false => "AWSLambdaBasicExecutionRole",
    })];
    all.extend(super::is_traced(function).then(|| policies::tracing(partition)));
    let has_network = function.properties["VpcConfig"].is_set();
    all.extend(has_network.then(|| arn("AWSLambdaVPCAccessExecutionRole")));
    all
}
