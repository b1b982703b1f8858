//! The policies of generated roles.

use std::collections::HashSet;

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, attribute, children, is_no_value, reference};
use crate::resource::Resource;
use crate::{python, tables};

/// The trust policy for a service such as `lambda`.
pub(crate) fn trust(service: &str) -> Value {
    let principal = json!({"Service": [format!("{service}.amazonaws.com")]});
    let statement =
        json!({"Action": ["sts:AssumeRole"], "Effect": "Allow", "Principal": principal});
    json!({"Version": "2012-10-17", "Statement": [statement]})
}

/// The ARN of the managed policy for tracing.
pub(crate) fn tracing(partition: &str) -> Value {
    let name =
        if partition == "aws" { "AWSXrayWriteOnlyAccess" } else { "AWSXRayDaemonWriteAccess" };
    format!("arn:{partition}:iam::aws:policy/{name}").into()
}

/// A statement that allows one action.
pub(crate) fn allow(action: &str, resource: &Value) -> Value {
    json!({"Action": action, "Effect": "Allow", "Resource": resource})
}

/// An inline policy that allows an action on a destination. Writing to a bucket includes listing it.
pub(crate) fn inline(name: &str, action: &str, arn: &Value) -> Value {
    let objects = json!({"Fn::Join": ["/", [arn, "*"]]});
    let statements = match action {
        "s3:PutObject" => vec![allow(action, &objects), allow("s3:ListBucket", arn)],
        _ => vec![allow(action, arn)],
    };
    json!({"PolicyName": name, "PolicyDocument": {"Statement": statements}})
}

/// Adds the role with which a service starts `target`, a state machine or its alias. `event` is
/// the event's logical ID. Returns the role's ARN.
pub(crate) fn starter(
    machine: &Resource,
    event: &str,
    service: &str,
    target: &str,
    out: &mut Expansion,
) -> Result<Value> {
    let id = format!("{event}Role");
    let name = format!("{id}StartExecutionPolicy");
    let policy = inline(&name, "states:StartExecution", &reference(target));
    let mut role = json!({"AssumeRolePolicyDocument": trust(service), "Policies": [policy]});
    role.copy(&machine.properties, "PermissionsBoundary");
    role.put("Tags", machine.propagated_tags());
    out.add(machine, &id, machine.part("IAM::Role", role)).map(|()| attribute(&id, "Arn"))
}

/// A role's `ManagedPolicyArns` and `Policies`: the given ones, then the owner's `Policies`.
pub(crate) fn of_role(
    owner: &Resource,
    mut managed: Vec<Value>,
    mut inline: Vec<Value>,
    out: &Expansion,
) -> Result<Value> {
    for (index, policy) in owner.properties["Policies"].items().iter().enumerate() {
        let mut policy = policy.clone();
        let choices = match policy.get("Fn::If").map(|it| it.items().len()) {
            None => vec![&mut policy],
            Some(3) => children(policy.at("Fn::If")).skip(1).collect(),
            Some(_) => refuse!("Fn::If requires 3 arguments"),
        };
        let (mut names, mut documents) = (false, false);
        for choice in choices.into_iter().filter(|choice| !is_no_value(choice)) {
            if let Some(document) = document(choice, out)? {
                let name = format!("{}RolePolicy{index}", owner.id);
                *choice = json!({"PolicyName": name, "PolicyDocument": document});
                documents = true;
                continue;
            }
            match choice {
                Value::String(name) => *name = tables::managed_policy(&out.partition, name),
                _ if choice.is_function() => {}
                _ => refuse!("Policy at index {index} in the 'Policies' property is not valid"),
            }
            names = true;
        }
        match (names, documents) {
            (true, true) => refuse!(
                "Different policy types within the same Fn::If statement is unsupported. Separate \
                 different policy types into different Fn::If statements"
            ),
            (_, true) => inline.push(policy),
            (_, false) => managed.push(policy),
        }
    }
    let mut seen = HashSet::new();
    managed.retain(|arn| seen.insert(arn.clone()));
    let mut role = json!({"ManagedPolicyArns": managed});
    role.put("Policies", (!inline.is_empty()).then_some(inline));
    Ok(role)
}

/// The document of a policy that is one, or that names a policy template.
fn document(policy: &Value, out: &Expansion) -> Result<Option<Value>> {
    if policy.get("Statement").is_some() {
        return Ok(Some(policy.clone()));
    }
    let [(name, values)] = policy.members().collect::<Vec<_>>()[..] else { return Ok(None) };
    let template = tables::policy_template(name);
    let [parameters, statements] = template.items() else { return Ok(None) };
    if !values.is_object() {
        refuse!("Must specify valid parameter values for policy template '{name}'");
    }
    let names = parameters.items().iter().map(Json::text);
    let missing: Vec<_> = names.filter(|name| values.get(name).is_none()).collect();
    if !missing.is_empty() {
        let missing = python::list(missing);
        refuse!("Following required parameters of template '{name}' don't have values: {missing}");
    }
    let mut document = json!({"Statement": statements});
    fill(&mut document, values);
    out.spend(document.size()).map(|()| Some(document))
}

/// Unlike a template's parameters, these don't stand in the text of an `Fn::Sub`.
fn fill(part: &mut Value, values: &Value) {
    match part["Ref"].as_str().and_then(|name| values.get(name)) {
        Some(value) => *part = value.clone(),
        None => children(part).for_each(|child| fill(child, values)),
    }
}
