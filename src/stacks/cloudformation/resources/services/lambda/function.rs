//! `AWS::Lambda::Function`.

use serde_json::{Value, json};

use super::{call, inline_code, require_functions, tag_calls};
use crate::Stacks;
use crate::client::{Request, is_passing, segment};
use crate::handler::{Declared, Handler, Step};
use crate::resources::services::calls::{Part, converge, update};
use crate::resources::services::properties::{
    ignored, merged, name, or_defaults, pick, refusal, refuse, shown,
};
use crate::resources::tags;
use crate::template::{UNKNOWN, items, text};
use turnpike_control::wire::{Error, tag_list};

const UNSUPPORTED: &str = "CapacityProviderConfig Code/ImageUri Code/SourceKMSKeyArn CodeSigningConfigArn \
    DurableConfig FileSystemConfigs ImageConfig PackageType=Zip \
    PublishToLatestPublished";
/// Why a package's storage mode has no effect.
pub(super) const OWN_COPY: &str = "the cluster keeps its own copy of the package";

pub(crate) struct Function;

impl Handler for Function {
    const NAME: &str = "AWS::Lambda::Function";
    const PROPERTIES: &str = "Architectures:[text] CapacityProviderConfig:json Code!:{ImageUri \
        S3Bucket S3Key S3ObjectStorageMode S3ObjectVersion SourceKMSKeyArn ZipFile} \
        CodeSigningConfigArn DeadLetterConfig:{TargetArn} Description DurableConfig:json \
        Environment:{Variables:<text>} EphemeralStorage:{Size!:int} FileSystemConfigs:json \
        FunctionName^ FunctionScalingConfig:json Handler ImageConfig:json KmsKeyArn Layers:[text] \
        LoggingConfig:{ApplicationLogLevel LogFormat LogGroup SystemLogLevel} MemorySize:int \
        PackageType^ PublishToLatestPublished:bool RecursiveLoop ReservedConcurrentExecutions:int \
        Role! Runtime RuntimeManagementConfig:{RuntimeVersionArn UpdateRuntimeOn!} \
        SnapStart:{ApplyOn!} Tags:tags TenancyConfig^:{TenantIsolationMode!} Timeout:int \
        TracingConfig:{Mode} VpcConfig:json";
    const ATTRIBUTES: &str = "Arn SnapStartResponse.ApplyOn SnapStartResponse.OptimizationStatus";

    fn check(stacks: &Stacks, declared: &Declared<'_>) -> Result<(), Error> {
        require_functions(stacks, declared)?;
        refuse(declared, UNSUPPORTED)?;
        let (code, runtime) = (&declared.properties["Code"], text(&declared.properties["Runtime"]));
        if runtime.is_empty() || declared.properties["Handler"].is_null() {
            Err(refusal(declared, "Runtime and Handler are mandatory"))
        } else if code["ZipFile"].is_string()
            && runtime != UNKNOWN
            && inline_code::package(runtime, "").is_none()
        {
            let why = "ZipFile can only be used when Runtime is set to either of nodejs or python";
            Err(refusal(declared, why))
        } else {
            Ok(())
        }
    }

    fn warnings(_: &Stacks, declared: &Declared<'_>) -> Vec<String> {
        let network = "the function uses the node's network, and no security group applies";
        let scaling = "FunctionScalingConfig SnapStart/ApplyOn=None";
        [
            ignored(declared, "VpcConfig", network),
            ignored(declared, "KmsKeyArn", "the cluster's own key encrypts the variables"),
            ignored(declared, "Code/S3ObjectStorageMode=COPY", OWN_COPY),
            ignored(declared, scaling, "the function's processes start on demand"),
        ]
        .concat()
    }

    async fn create(step: &Step<'_>) -> Result<(), Error> {
        let (name, properties) = (name(step, "FunctionName", 64), &step.properties);
        let input =
            json!({"FunctionName": name, "Code": code(properties), "Tags": tags::of(properties)});
        let input = merged(input, &pick(properties, "TenancyConfig"));
        let input = merged(configuration(properties), &input);
        step.change(Request::new("POST", "/2015-03-31/functions").json(&input)).await?;
        step.set("Arn", step.arn("lambda", &format!("function:{name}")));
        step.set("SnapStartResponse.ApplyOn", "None");
        step.set("SnapStartResponse.OptimizationStatus", "Off");
        step.made(name);
        converge(step, Vec::new(), later_parts(step, properties)).await?;
        warn_of_state(step).await
    }

    async fn update(step: &Step<'_>, old: &Value) -> Result<(), Error> {
        update(step, old, parts).await?;
        warn_of_state(step).await
    }

    async fn delete(step: &Step<'_>) -> Result<(), Error> {
        step.change(call("DELETE", &step.id(), "")).await
    }

    async fn read(step: &Step<'_>) -> Result<Option<Value>, Error> {
        let found = step.read(call("GET", &step.id(), "")).await?;
        let mut actual = configuration(&found["Configuration"]);
        actual["Layers"] = items(&actual["Layers"]).iter().map(|it| it["Arn"].clone()).collect();
        actual["Tags"] = tag_list(&tags::of(&found));
        Ok(Some(merged(actual, &shown(&found["Concurrency"], "ReservedConcurrentExecutions"))))
    }
}

/// Reports why the function cannot run, such as a runtime that no node has.
async fn warn_of_state(step: &Step<'_>) -> Result<(), Error> {
    match step.read(call("GET", &step.id(), "/configuration")).await {
        Ok(found) => found["StateReason"].as_str().into_iter().for_each(|why| step.warn(why)),
        Err(error) if is_passing(&error) => return Err(error),
        // A caller who may only create functions gets no warning.
        Err(_) => {}
    }
    Ok(())
}

fn configuration(properties: &Value) -> Value {
    let defaults = json!({
        "Architectures": ["x86_64"],
        "DeadLetterConfig": {"TargetArn": ""},
        "Description": "",
        "Environment": {},
        "EphemeralStorage": {"Size": 512},
        "Layers": [],
        "LoggingConfig": {},
        "MemorySize": 128,
        "Timeout": 3,
        "TracingConfig": {"Mode": "PassThrough"},
    });
    merged(pick(properties, "Handler Role Runtime"), &or_defaults(properties, &defaults))
}

fn code(properties: &Value) -> Value {
    let mut code = pick(&properties["Code"], "S3Bucket S3Key S3ObjectVersion");
    if let Some(source) = properties["Code"]["ZipFile"].as_str() {
        code["ZipFile"] = inline_code::package(text(&properties["Runtime"]), source).into();
    }
    code
}

fn parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let mut parts = tag_calls(text(&step.attribute("Arn")), properties);
    parts.push(Part::always(
        call("PUT", &step.id(), "/configuration").json(&configuration(properties)),
    ));
    parts.push(Part::always(call("PUT", &step.id(), "/code").json(&code(properties))));
    parts.extend(later_parts(step, properties));
    parts
}

/// What `CreateFunction` does not take.
fn later_parts(step: &Step<'_>, properties: &Value) -> Vec<Part> {
    let function = segment(&step.id());
    let concurrency = properties.get("ReservedConcurrentExecutions").map(|reserved| {
        let path = format!("/2017-10-31/functions/{function}/concurrency");
        let input = json!({"ReservedConcurrentExecutions": reserved});
        Part::new(Request::new("PUT", &path).json(&input), Request::new("DELETE", path))
    });
    let runtime = properties.get("RuntimeManagementConfig").map(|config| {
        let path = format!("/2021-07-20/functions/{function}/runtime-management-config");
        let put = Request::new("PUT", path);
        Part::new(put.clone().json(config), put.json(&json!({"UpdateRuntimeOn": "Auto"})))
    });
    let recursion = properties.get("RecursiveLoop").map(|mode| {
        let put = Request::new("PUT", format!("/2024-08-31/functions/{function}/recursion-config"));
        let default = json!({"RecursiveLoop": "Terminate"});
        Part::new(put.clone().json(&json!({"RecursiveLoop": mode})), put.json(&default))
    });
    concurrency.into_iter().chain(runtime).chain(recursion).collect()
}
