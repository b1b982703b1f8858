//! Members of Lambda's operations that Turnpike can't honor. They are rejected unless they are
//! empty, because Terraform sends empty ones.

use serde_json::Value;

use super::errors::invalid;
use turnpike_control::wire::{Error, Input};

const IMAGES: &str = "Provide the code as a ZIP file, with the PackageType Zip.";
const PROCESSES: &str = "Functions run as processes on the cluster's nodes.";
/// The members of functions and their code, each with what to do instead. A member with `=` may have
/// that value.
const MEMBERS: &[(&str, &str)] = &[
    ("PackageType=Zip ImageConfig ImageUri Code/ImageUri", IMAGES),
    ("FileSystemConfigs", "Include everything that the function needs in its package."),
    ("AcceleratorConfig CapacityProviderConfig PublishTo", PROCESSES),
    ("DurableConfig", "An invocation can't be suspended and resumed."),
    ("RuntimeConfig", "Select the runtime with Runtime."),
    ("CodeSigningConfigArn", "Verify the package's signature before you deploy it."),
    ("SourceKMSKeyArn Code/SourceKMSKeyArn", "The cluster does not encrypt packages with KMS."),
    (
        "S3ObjectStorageMode=COPY Code/S3ObjectStorageMode=COPY Content/S3ObjectStorageMode=COPY",
        "The cluster always keeps its own copy of a package, so use COPY.",
    ),
];

/// Rejects the first unsupported member of a call that creates, updates or publishes a function or
/// a layer.
pub(super) fn reject(body: &Input) -> Result<(), Error> {
    let found = MEMBERS.iter().find_map(|(paths, advice)| Some((first_set(body, paths)?, advice)));
    found.map_or(Ok(()), |(name, advice)| {
        Err(invalid(format!("Turnpike does not support {name}. {advice}")))
    })
}

/// The first of these members that is neither empty nor has the value after its `=`.
pub(super) fn first_set(body: &Input, paths: &str) -> Option<String> {
    paths.split_whitespace().find_map(|rule| {
        let (path, allowed) = rule.split_once('=').unwrap_or((rule, ""));
        let value = body.typed().0.pointer(&format!("/{path}"))?;
        let name = path.replace('/', ".");
        (has_content(value) && value != allowed).then(|| match allowed {
            "" => name,
            _ => format!("this value of {name}"),
        })
    })
}

fn has_content(value: &Value) -> bool {
    match value {
        Value::Array(items) => !items.is_empty(),
        Value::Object(members) => members.values().any(has_content),
        other => !(other.is_null() || other == false || other == "" || other == 0),
    }
}
