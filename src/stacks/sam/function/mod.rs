//! `AWS::Serverless::Function`: the function, and the resources around it.

mod alias;
mod destinations;
mod role;

use serde_json::{Value, json};

use crate::error::{Result, refuse};
use crate::expansion::Expansion;
use crate::json::{Json, reference};
use crate::python;
use crate::resource::Resource;

/// The properties that Lambda takes as they are.
const PASSED: &str = "FunctionName Handler Runtime PackageType Description MemorySize Timeout \
    VpcConfig Environment KmsKeyArn ReservedConcurrentExecutions Layers EphemeralStorage \
    FileSystemConfigs ImageConfig CodeSigningConfigArn Architectures SnapStart \
    RuntimeManagementConfig LoggingConfig RecursiveLoop FunctionScalingConfig \
    PublishToLatestPublished TenancyConfig DurableConfig";
const OTHERS: &str = "CodeUri:sm ImageUri InlineCode:sm SourceKMSKeyArn DeadLetterQueue:m Role:s \
    AssumeRolePolicyDocument:m Policies:lsm RolePath PermissionsBoundary Events:m Tags:m \
    PropagateTags:b Tracing:sm DeploymentPreference:m EventInvokeConfig:m AutoPublishAlias:s \
    AutoPublishCodeSha256:s AutoPublishAliasAllProperties:b VersionDescription \
    VersionDeletionPolicy ProvisionedConcurrencyConfig FunctionUrlConfig:m CapacityProviderConfig:m";

/// Adds all that a function becomes, but for its events. Returns the logical ID of its alias.
pub(crate) fn expand(function: &Resource, out: &mut Expansion) -> Result<Option<String>> {
    function.check(&[PASSED, OTHERS])?;
    let mut properties = properties(function)?;
    let alias = alias::publish(function, &mut properties, out)?;
    alias::prefer(function, alias.as_deref(), out)?;
    properties.put("Tags", function.propagated_tags());
    url(function, alias.as_deref().unwrap_or(&function.id), out)?;
    let policies = destinations::expand(function, alias.as_deref(), out)?;
    properties.put("Role", role::expand(function, &properties["Tags"], policies, out)?);
    out.add(function, &function.id, function.main("Lambda::Function", properties))?;
    Ok(alias)
}

fn properties(function: &Resource) -> Result<Value> {
    let given = &function.properties;
    let mut properties = json!({"Code": code(function)?, "Tags": function.signed_tags()?});
    properties.copy(given, PASSED);
    for name in ["FunctionName", "Layers"].into_iter().filter(|name| !given[name].is_set()) {
        properties.remove(name);
    }
    if is_traced(function) {
        properties.at("TracingConfig").copy(given, "Tracing>Mode");
    }
    if given["DeadLetterQueue"].is_set() {
        properties.at("DeadLetterConfig").copy(&given["DeadLetterQueue"], "TargetArn");
    }
    if given["CapacityProviderConfig"].is_set() {
        properties
            .at("CapacityProviderConfig")
            .at("LambdaManagedInstancesCapacityProviderConfig")
            .copy(
                &given["CapacityProviderConfig"],
                "Arn>CapacityProviderArn PerExecutionEnvironmentMaxConcurrency \
             ExecutionEnvironmentMemoryGiBPerVCpu",
            );
    }
    Ok(properties)
}

fn is_traced(function: &Resource) -> bool {
    function.properties["Tracing"].is_set() && function.properties["Tracing"] != "Disabled"
}

fn code(function: &Resource) -> Result<Value> {
    let given = &function.properties;
    let has = |name: &str| given[name].is_set();
    let mut code = json!({});
    match python::display(given["PackageType"].or(&json!("Zip"))).as_str() {
        "Image" if !has("ImageUri") => refuse!("'ImageUri' must be set."),
        "Image" if has("Runtime") || has("Handler") || has("Layers") => {
            refuse!(
                "Runtime, Handler, Layers cannot be present when PackageType is of type `Image`"
            )
        }
        "Image" => return Ok(json!({"ImageUri": given["ImageUri"]})),
        "Zip" if has("InlineCode") => code.copy(given, "InlineCode>ZipFile"),
        "Zip" if has("CodeUri") => code = function.code_location("CodeUri")?,
        "Zip" => refuse!("Only one of 'InlineCode' or 'CodeUri' can be set."),
        other => refuse!("invalid 'PackageType' : {other}"),
    }
    if !has("Runtime") || !has("Handler") {
        refuse!("Runtime and Handler needs to be present when PackageType is of type `Zip`");
    }
    code.copy(given, "SourceKMSKeyArn");
    Ok(code)
}

/// Adds the URL of `target`, the function or its alias.
fn url(function: &Resource, target: &str, out: &mut Expansion) -> Result {
    let given = &function.properties["FunctionUrlConfig"];
    let auth = &given["AuthType"];
    if !given.is_set() {
        return Ok(());
    }
    if auth != "NONE" && auth != "AWS_IAM" && !auth.is_function() {
        refuse!(
            "AuthType is required to configure function property `FunctionUrlConfig`. Please \
             provide either AWS_IAM or NONE."
        );
    }
    let mut url = json!({"TargetFunctionArn": reference(target)});
    url.copy(given, "AuthType Cors InvokeMode");
    out.add(function, &format!("{}Url", function.id), function.part("Lambda::Url", url))?;
    if auth != "NONE" {
        return Ok(());
    }
    for (name, action, key, value) in [
        ("UrlPublicPermissions", "lambda:InvokeFunctionUrl", "FunctionUrlAuthType", auth),
        (
            "URLInvokeAllowPublicAccess",
            "lambda:InvokeFunction",
            "InvokedViaFunctionUrl",
            &json!(true),
        ),
    ] {
        let target = reference(target);
        let grant = json!({"Action": action, "FunctionName": target, "Principal": "*", key: value});
        let id = format!("{}{name}", function.id);
        out.add(function, &id, function.part("Lambda::Permission", grant))?;
    }
    Ok(())
}
