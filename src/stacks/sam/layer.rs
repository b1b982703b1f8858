//! `AWS::Serverless::LayerVersion`: a layer whose logical ID changes with its properties.

use serde_json::{Value, json};

use crate::error::{Fault, Result, refuse};
use crate::expansion::Expansion;
use crate::json::Json;
use crate::python;
use crate::resource::Resource;

const SHAPE: &str = "LayerName:sm Description:s PublishLambdaVersion:b ContentUri:sm! \
    CompatibleArchitectures:l CompatibleRuntimes:l LicenseInfo:s RetentionPolicy:s";
const POLICIES: [&str; 2] = ["Retain", "Delete"];

/// Adds the layer, and redirects the template's references to it.
pub(crate) fn expand(layer: &Resource, out: &mut Expansion) -> Result {
    layer.check(&[SHAPE])?;
    let mut given = json!({});
    for (name, value) in layer.properties.members() {
        let is_resolved = ["LayerName", "LicenseInfo", "Description", "RetentionPolicy"];
        let is_resolved = is_resolved.contains(&name.as_str());
        given.put(name, if is_resolved { out.resolve(value)? } else { value.clone() });
    }
    let policy = retention(&given["RetentionPolicy"])?;
    let mut hashed = json!({"Properties": given});
    hashed.copy(&layer.attributes, "Type Condition DependsOn UpdatePolicy");
    let id = format!("{}{}", layer.id, python::suffix(&json!({&layer.id: hashed})));

    let mut properties = json!({"LayerName": layer.id});
    let content = content(layer).map_err(|fault| Fault::Placed(fault.sentence(&id)))?;
    properties.put("Content", content);
    properties.copy(&given, "Description CompatibleArchitectures CompatibleRuntimes LicenseInfo");
    properties.put("LayerName", given.get("LayerName").filter(|it| it.is_set()).cloned());
    let mut version = layer.part("Lambda::LayerVersion", properties);
    version.copy(&layer.attributes, "DependsOn");
    // Functions' published versions may still use a layer that the stack has replaced.
    let usual = version["DeletionPolicy"].is_null().then_some("Retain");
    version.put("DeletionPolicy", policy.or(usual));
    out.names.insert(layer.id.clone(), id.clone());
    out.add(layer, &id, version)
}

fn retention(given: &Value) -> Result<Option<&'static str>> {
    let options = python::list(POLICIES);
    match POLICIES.into_iter().find(|it| it.eq_ignore_ascii_case(given.text())) {
        None if given.is_function() => refuse!(
            "'RetentionPolicy' does not accept intrinsic functions, please use one of the \
             following options: {options}"
        ),
        None if !given.is_null() => {
            refuse!("'RetentionPolicy' must be one of the following options: {options}.")
        }
        found => Ok(found),
    }
}

fn content(layer: &Resource) -> Result<Value> {
    let content = layer.code_location("ContentUri")?;
    let is_known = |it: &Value| it.is_function() || it == "x86_64" || it == "arm64";
    if !layer.properties["CompatibleArchitectures"].items().iter().all(is_known) {
        refuse!("CompatibleArchitectures needs to be a list of 'x86_64' or 'arm64'");
    }
    Ok(content)
}
