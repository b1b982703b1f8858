//! `AWS::Serverless::StateMachine`: the state machine, its role, and its version and alias.

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, attribute, children, is_alphanumeric, reference, tag_list};
use crate::resource::Resource;
use crate::{policies, python};

const SHAPE: &str = "Definition:m DefinitionUri:sm Logging:m Role:s RolePath \
    DefinitionSubstitutions:m Events:m Name:s Type:s Tags:m PropagateTags:b Policies:sl Tracing:m \
    PermissionsBoundary:s AutoPublishAlias DeploymentPreference UseAliasAsEventTarget:b";

/// Adds all that a state machine becomes, except for its events. Returns the logical ID of its
/// alias, if the events are to start that.
pub(crate) fn expand(machine: &Resource, out: &mut Expansion) -> Result<Option<String>> {
    machine.check(&[SHAPE])?;
    let given = &machine.properties;
    let mut properties = definition(machine, out)?;
    properties.copy(
        given,
        "Name>StateMachineName Type>StateMachineType Logging>LoggingConfiguration \
         Tracing>TracingConfiguration",
    );
    let signature = json!({"stateMachine:createdBy": "SAM"});
    properties.put("Tags", tag_list(signature.members().chain(given["Tags"].members())));
    properties.put("Tags", machine.propagated_tags());
    properties.put("RoleArn", role(machine, &properties["Tags"], out)?);
    out.add(machine, &machine.id, machine.main("StepFunctions::StateMachine", properties))?;
    Ok(publish(machine, out)?.filter(|_| given["UseAliasAsEventTarget"].is_set()))
}

/// The properties that hold the definition and its substitutions.
fn definition(machine: &Resource, out: &Expansion) -> Result<Value> {
    let given = &machine.properties;
    let (mut properties, mut substitutions) = (json!({}), given["DefinitionSubstitutions"].clone());
    match (given["Definition"].is_set(), given["DefinitionUri"].is_set()) {
        (true, true) => {
            refuse!("Specify either 'Definition' or 'DefinitionUri' property and not both.")
        }
        (false, false) => {
            refuse!("Either 'Definition' or 'DefinitionUri' property must be specified.")
        }
        (false, true) => {
            properties.put("DefinitionS3Location", machine.s3_location("DefinitionUri")?)
        }
        (true, false) => {
            let (mut definition, mut found) = (given["Definition"].clone(), Vec::new());
            definition.sort_all_objects();
            take_dynamic(&mut definition, &mut found);
            found.into_iter().for_each(|(name, value)| substitutions.put(&name, value));
            let text = python::ascii(&format!("{definition:#}"));
            out.spend(text.len())?;
            // AWS indents by four spaces, and serde by two.
            let indented = |line: &str| " ".repeat(line.len() - line.trim_start().len()) + line;
            let lines: Vec<_> = text.lines().map(indented).collect();
            properties.put("DefinitionString", json!({"Fn::Join": ["\n", lines]}));
        }
    }
    properties.put("DefinitionSubstitutions", substitutions.is_set().then_some(substitutions));
    Ok(properties)
}

/// Replaces intrinsic functions and dynamic references with the names of substitutions.
fn take_dynamic(part: &mut Value, found: &mut Vec<(String, Value)>) {
    for child in children(part) {
        let text = child.text();
        if child.is_function() || (text.starts_with("{{resolve:") && text.ends_with("}}")) {
            let name = format!("definition_substitution_{}", found.len() + 1);
            let value = std::mem::replace(child, format!("${{{name}}}").into());
            found.push((name, value));
        } else {
            take_dynamic(child, found);
        }
    }
}

/// Returns the `RoleArn`, and adds a role if the template names none.
fn role(machine: &Resource, tags: &Value, out: &mut Expansion) -> Result<Value> {
    let given = &machine.properties;
    if given["Role"].is_set() && given["Policies"].is_set() {
        refuse!(
            "Specify either 'Role' or 'Policies' (but not both at the same time) or neither of them"
        );
    }
    if given["Role"].is_set() {
        return Ok(given["Role"].clone());
    }
    let mut role = policies::of_role(machine, Vec::new(), Vec::new(), out)?;
    let tracing = policies::tracing(&out.partition);
    if given["Tracing"]["Enabled"] == true && !role["ManagedPolicyArns"].items().contains(&tracing)
    {
        role.at("ManagedPolicyArns").push(tracing);
    }
    role.put("AssumeRolePolicyDocument", policies::trust("states"));
    role.copy(given, "RolePath>Path PermissionsBoundary");
    role.put("Tags", tags.clone());
    let id = format!("{}Role", machine.id);
    out.add(machine, &id, machine.part("IAM::Role", role)).map(|()| attribute(&id, "Arn"))
}

/// Adds the version and the alias of `AutoPublishAlias`, and returns the alias's logical ID.
fn publish(machine: &Resource, out: &mut Expansion) -> Result<Option<String>> {
    let given = &machine.properties;
    let name = &given["AutoPublishAlias"];
    if !name.is_set() {
        let dependents = ["UseAliasAsEventTarget", "DeploymentPreference"];
        return match dependents.into_iter().find(|it| given[it].is_set()) {
            Some(it) => refuse!("'{it}' requires 'AutoPublishAlias' property to be specified."),
            None => Ok(None),
        };
    }
    if !is_alphanumeric(name.text()) {
        refuse!("'AutoPublishAlias' must be an alphanumeric string.");
    }
    let version_id = format!("{}Version", machine.id);
    let version = json!({
        "StateMachineArn": reference(&machine.id),
        "StateMachineRevisionId": attribute(&machine.id, "StateMachineRevisionId"),
    });
    let mut version = machine.part("StepFunctions::StateMachineVersion", version);
    for policy in ["DeletionPolicy", "UpdateReplacePolicy"] {
        version.put(policy, version[policy].is_null().then_some("Retain"));
    }
    out.add(machine, &version_id, version)?;

    let own = given.get("DeploymentPreference").filter(|it| it.is_set());
    let mut preference = own.cloned().unwrap_or_else(|| json!({"Type": "ALL_AT_ONCE"}));
    preference.put("StateMachineVersionArn", reference(&version_id));
    let alias = json!({"Name": name, "DeploymentPreference": preference});
    let id = format!("{}Alias{}", machine.id, name.text());
    out.add(machine, &id, machine.part("StepFunctions::StateMachineAlias", alias))?;
    Ok(Some(id))
}
