//! The configuration of a function or a version, and the reasons why a cluster cannot run it.

use anyhow::Result;
use serde_json::{Value, json};

use super::lambda::{LAMBDA, MAX_PACKAGE, path};
use crate::item::Item;
use crate::members::{Members, without};
use crate::report::Level;
use crate::run::Run;
use turnpike_functions::{RUNTIMES, is_retired};
use turnpike_model::json::{items, members, take, text, without_nulls};

// botocore: lambda FunctionConfiguration
const FUNCTION_CONFIGURATION: Members = Members {
    moved: "Runtime Role Handler Description Timeout MemorySize CodeSha256 VpcConfig \
            DeadLetterConfig Environment KMSKeyArn TracingConfig Layers Architectures \
            EphemeralStorage SnapStart LoggingConfig TenancyConfig",
    // The last six keep a function at the source, if they are set.
    computed: "FunctionName FunctionArn CodeSize LastModified Version MasterArn RevisionId State \
               StateReason StateReasonCode LastUpdateStatus LastUpdateStatusReason \
               LastUpdateStatusReasonCode SigningProfileVersionArn SigningJobArn PackageType \
               RuntimeVersionConfig ConfigSha256 ImageConfigResponse FileSystemConfigs \
               CapacityProviderConfig DurableConfig RuntimeConfig AcceleratorConfig",
};
/// The members that the cluster rejects.
const UNSUPPORTED: [&str; 5] = [
    "FileSystemConfigs",
    "CapacityProviderConfig",
    "DurableConfig",
    "RuntimeConfig",
    "AcceleratorConfig",
];

/// The values that reset the members of an existing function.
fn defaults() -> Value {
    json!({
        "Description": "",
        "KMSKeyArn": "",
        "Layers": [],
        "Architectures": ["x86_64"],
        "Environment": {"Variables": {}},
        "DeadLetterConfig": {"TargetArn": ""},
        "TracingConfig": {"Mode": "PassThrough"},
        "EphemeralStorage": {"Size": 512},
        "SnapStart": {"ApplyOn": "None"},
        "LoggingConfig": {"LogFormat": "Text"},
        "VpcConfig": {"SubnetIds": [], "SecurityGroupIds": []},
    })
}

/// The members that move, without those that have their default values.
pub(super) fn normalized(given: &Value) -> Value {
    let mut all = FUNCTION_CONFIGURATION.known(without_nulls(given.clone()));
    // The order of layers counts, and a list of plain strings is compared as a set.
    all["Layers"] = items(&given["Layers"]).iter().map(|it| json!({"Arn": it["Arn"]})).collect();
    let group = format!("/aws/lambda/{}", text(&given["FunctionName"]));
    let has_own_group = given["LoggingConfig"]["LogGroup"] != group;
    for (outer, inner, is_removed) in [
        ("SnapStart", "OptimizationStatus", true),
        ("VpcConfig", "VpcId", true),
        (
            "VpcConfig",
            "Ipv6AllowedForDualStack",
            given["VpcConfig"]["Ipv6AllowedForDualStack"] != true,
        ),
        ("LoggingConfig", "LogGroup", !has_own_group),
    ] {
        if let Some(outer) = all.get_mut(outer).filter(|_| is_removed) {
            take(outer, inner);
        }
    }
    for (name, default) in members(&defaults()) {
        if all[name] == *default || all[name] == json!({}) {
            take(&mut all, name);
        }
    }
    all
}

/// The configuration that the cluster should have.
pub(super) fn renamed(run: &Run<'_>, given: &Value) -> Value {
    let mut all = normalized(given);
    all["Role"] = super::iam::renamed(run, text(&given["Role"])).into();
    all.get_mut("Layers").into_iter().for_each(|layers| run.renames.apply(layers));
    all
}

/// The reason why the cluster cannot run a version, and the advice.
pub(super) fn obstacle(given: &Value) -> Option<(String, &'static str)> {
    let runtime = text(&given["Runtime"]);
    let is_known = RUNTIMES.contains(&runtime) && !is_retired(runtime);
    let runs = ["python", "nodejs", "provided"].iter().any(|it| runtime.starts_with(it));
    let is_set = |name: &&str| items(&given[*name]).iter().any(|it| members(it).next().is_some());
    Some(if given["PackageType"] == "Image" {
        ("The cluster runs no container images.".to_owned(), "Package the function as a ZIP file.")
    } else if !is_known || !runs {
        let advice = "Change the function to a current Python, Node.js or provided runtime.";
        (format!("The cluster does not support the runtime {runtime}."), advice)
    } else if given["Environment"]["Error"].is_object() {
        let advice = "Allow the source's profile kms:Decrypt on the function's key.";
        ("The source can't decrypt the environment variables.".to_owned(), advice)
    } else if given["CodeSize"].as_u64() > Some(MAX_PACKAGE as u64) {
        let advice = "Deploy the function to the cluster from one of the cluster's buckets.";
        (format!("The package is larger than {} MiB.", MAX_PACKAGE >> 20), advice)
    } else {
        let member = UNSUPPORTED.into_iter().find(is_set)?;
        (format!("The cluster does not support {member}."), "Remove this setting at the source.")
    })
}

/// Reports the settings that behave differently in the cluster.
pub(super) fn report(run: &Run<'_>, item: &Item) {
    let all = &item.source["Configuration"];
    if !items(&all["VpcConfig"]["SubnetIds"]).is_empty() {
        let message = "The function uses the nodes' network instead of its VPC, and security groups do not apply.";
        item.report(Level::Warning, message, "Check that the nodes can reach what it connects to.");
    }
    if all["KMSKeyArn"].is_string() {
        let message = "The cluster encrypts the variables with its own key instead of the KMS key.";
        item.report(Level::Note, message, "Check whether your security rules allow that.");
    }
    let architecture = all["Architectures"][0].as_str().unwrap_or("x86_64");
    if architecture != "x86_64" || text(&all["Runtime"]).starts_with("provided") {
        let message =
            format!("The package is for {architecture}, but it runs on the nodes' processors.");
        item.report(
            Level::Note,
            message,
            "Rebuild native code if the nodes have other processors.",
        );
    }
    let names_source =
        |it: &str| it.contains(".execute-api.") || it.contains(&run.from.arn_start(LAMBDA));
    let variables =
        members(&all["Environment"]["Variables"]).filter(|(_, it)| names_source(text(it)));
    let names: Vec<_> = variables.map(|(name, _)| name.clone()).collect();
    if !names.is_empty() {
        let message =
            "Some variables name an API or a function at the source, and were copied unchanged.";
        item.report_all(
            Level::Warning,
            message,
            names,
            "Change them in the cluster after the last run.",
        );
    }
}

/// The members of a request that sets a whole configuration.
pub(super) fn request(wanted: &Value) -> Value {
    let mut body = defaults();
    for (name, value) in members(&without(wanted, &["CodeSha256"])) {
        body[name] = value.clone();
    }
    body["Layers"] = items(&wanted["Layers"]).iter().map(|it| it["Arn"].clone()).collect();
    body
}

/// Changes the cluster's `$LATEST` to `wanted`. `package` is called only if the code differs.
pub(super) async fn set_latest(
    run: &Run<'_>,
    name: &str,
    wanted: &Value,
    package: impl AsyncFnOnce() -> Result<String>,
) -> Result<()> {
    let (target, mut body) = (path(name, "/configuration"), request(wanted));
    let (present, architectures) =
        (run.target.get(LAMBDA, &target).await?, take(&mut body, "Architectures"));
    if present["CodeSha256"] != wanted["CodeSha256"] || present["Architectures"] != architectures {
        let code = json!({"ZipFile": package().await?, "Architectures": architectures});
        run.target.call(LAMBDA, "PUT", &path(name, "/code"), &code).await?;
    }
    take(&mut body, "TenancyConfig");
    run.target.call(LAMBDA, "PUT", &target, &body).await.map(drop)
}
