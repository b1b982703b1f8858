//! `AutoPublishAlias`: a version whose logical ID changes with the code, and an alias for it.

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, attribute, is_alphanumeric, named, reference};
use crate::python;
use crate::resource::{MAX_ID, Resource};

/// Adds both, and returns the logical ID of the alias. `lambda` has the function's properties.
pub(super) fn publish(
    function: &Resource,
    lambda: &mut Value,
    out: &mut Expansion,
) -> Result<Option<String>> {
    let given = &function.properties;
    if !given["AutoPublishAlias"].is_set() {
        if given["ProvisionedConcurrencyConfig"].is_set() {
            refuse!(
                "To set ProvisionedConcurrencyConfig AutoPublishALias must be defined on the function"
            );
        }
        if given["VersionDeletionPolicy"].is_set() {
            refuse!("'VersionDeletionPolicy' requires 'AutoPublishAlias'.");
        }
        return Ok(None);
    }
    let Value::String(name) = out.resolve(&given["AutoPublishAlias"])? else {
        refuse!("'AutoPublishAlias' must be a string or a Ref to a template parameter");
    };
    let plain = name.replace('-', "D").replace('_', "U");
    if !is_alphanumeric(&plain) || name.len() > MAX_ID || name.bytes().all(|it| it.is_ascii_digit())
    {
        refuse!(
            "AutoPublishAlias name ('{name}') must contain only alphanumeric characters, hyphens, \
             or underscores matching (?!^[0-9]+$)([a-zA-Z0-9-_]+) pattern."
        );
    }
    let version_id = format!("{}Version{}", function.id, fingerprint(given, lambda, out)?);
    let mut version = json!({"FunctionName": reference(&function.id)});
    version.copy(given, "VersionDescription>Description FunctionScalingConfig");
    let mut version = function.part("Lambda::Version", version);
    let usual = json!(if given["CapacityProviderConfig"].is_set() { "Delete" } else { "Retain" });
    let policy = function.attributes["DeletionPolicy"].or(&given["VersionDeletionPolicy"]);
    version.put("DeletionPolicy", policy.or(&usual).clone());
    out.add(function, &version_id, version)?;
    out.name(function, "Version", &version_id);

    let id = format!("{}Alias{plain}", function.id);
    let mut alias = json!({
        "Name": name,
        "FunctionName": reference(&function.id),
        "FunctionVersion": attribute(&version_id, "Version"),
    });
    alias.copy(given, "ProvisionedConcurrencyConfig");
    out.add(function, &id, function.part("Lambda::Alias", alias))?;
    out.name(function, "Alias", &id);
    Ok(Some(id))
}

/// Turns `DeploymentPreference` into the alias's update policy, about which the stack warns. Of
/// CodeDeploy's resources it adds only the application, to which the policies of hooks refer.
pub(super) fn prefer(function: &Resource, alias: Option<&str>, out: &mut Expansion) -> Result {
    let preference = &function.properties["DeploymentPreference"];
    let enabled = python::display(&out.resolve(&preference["Enabled"])?);
    if !preference.is_set() || enabled.eq_ignore_ascii_case("false") {
        return Ok(());
    }
    let Some(alias) = alias else {
        refuse!("'DeploymentPreference' requires AutoPublishAlias property to be specified.");
    };
    let id = "ServerlessDeploymentApplication";
    let properties = json!({"ComputePlatform": "Lambda"});
    let application = json!({"Type": "AWS::CodeDeploy::Application", "Properties": properties});
    out.add(function, id, application)?;
    let policy = json!({"CodeDeployLambdaAliasUpdate": {"ApplicationName": reference(id)}});
    out.resources.at(alias).put("UpdatePolicy", policy);
    Ok(())
}

/// Ten characters that change when a new version is due.
fn fingerprint(given: &Value, lambda: &mut Value, out: &Expansion) -> Result<String> {
    lambda.put("Code", out.resolve(&lambda["Code"])?);
    let digest = out.resolve(&given["AutoPublishCodeSha256"])?;
    if digest.is_set() {
        let Some(digest) = digest.as_str() else {
            refuse!("AutoPublishCodeSha256 must be a string")
        };
        // Lambda publishes no version of a function that has not changed.
        let description = match out.resolve(&lambda["Description"])? {
            Value::String(own) if !own.is_empty() => format!("{own} {digest}").into(),
            own if own.is_set() => json!({"Fn::Join": [" ", [own, digest]]}),
            _ => digest.into(),
        };
        lambda.put("Description", description);
        return Ok(digest.chars().take(10).collect());
    }
    if given["AutoPublishAliasAllProperties"].is_set() {
        lambda.copy(given, "Role");
        let mut hashed = lambda.clone();
        for id in given["Layers"].items().iter().filter_map(named) {
            let layer = &out.layers[id];
            out.spend(layer.size())?;
            hashed.put(id, layer["PublishLambdaVersion"].is_set().then(|| layer.clone()));
        }
        return Ok(python::suffix(&hashed));
    }
    let mut parts = lambda["Code"].clone();
    for (key, value) in lambda["Environment"].members() {
        *parts.at(key) = value.clone();
    }
    parts.copy(lambda, "MemorySize");
    if lambda["SnapStart"]["ApplyOn"].is_set() && lambda["SnapStart"]["ApplyOn"] != "None" {
        parts.copy(lambda, "SnapStart");
    }
    Ok(python::suffix(&parts))
}
