//! A function's configuration as a call gives it: what is there is checked, what is not there stays
//! as it is.

use super::{errors, unused_settings};
use turnpike_control::Context;
use turnpike_control::wire::{Error, Input, Violations};
use turnpike_functions::{RUNTIMES, is_retired};
use turnpike_model::function::{Logging, Version};

/// Maximum timeout of a function, in seconds. The service model allows more.
const MAX_TIMEOUT: i64 = 1800;
/// Maximum memory and ephemeral storage, in MB. The service model allows more.
const MAX_MEGABYTES: i64 = 10_240;

/// Changes a version as a call says. `retired` is the retired runtime that the function may use.
pub(super) fn apply(
    context: &Context,
    body: &Input,
    version: &mut Version,
    retired: Option<&str>,
) -> Result<(), Error> {
    for (name, place) in [
        ("Role", &mut version.role),
        ("Handler", &mut version.handler),
        ("Description", &mut version.description),
    ] {
        if let Some(text) = body.text(name)? {
            *place = text;
        }
    }
    let mut violations = Violations::new();
    if let Some(timeout) = body.integer("Timeout")? {
        violations.in_range(timeout, "timeout", 1..=MAX_TIMEOUT);
        version.timeout = u32::try_from(timeout).unwrap_or_default();
    }
    if let Some(memory) = body.integer("MemorySize")? {
        violations.in_range(memory, "memorySize", 128..=MAX_MEGABYTES);
        version.memory = u32::try_from(memory).unwrap_or_default();
    }
    if let Some(size) = body.object("EphemeralStorage")?.unwrap_or_default().integer("Size")? {
        violations.in_range(size, "ephemeralStorage.size", 512..=MAX_MEGABYTES);
        version.ephemeral_storage = u32::try_from(size).unwrap_or_default();
    }
    violations.check()?;
    if let Some(mode) = body.object("TracingConfig")?.unwrap_or_default().text("Mode")? {
        version.tracing = mode;
    }
    if let Some(given) = body.object("LoggingConfig")? {
        version.logging = Logging {
            format: given.text("LogFormat")?.unwrap_or_else(|| "Text".to_owned()),
            application_level: given.text("ApplicationLogLevel")?,
            system_level: given.text("SystemLogLevel")?,
            group: given.text("LogGroup")?,
        };
    }
    architectures(body, version)?;
    unused_settings::apply(body, version)?;
    if let Some(runtime) = body.text("Runtime")? {
        if retired != Some(runtime.as_str()) {
            check_runtime(context, &runtime)?;
        }
        version.runtime = runtime;
    }
    Ok(())
}

/// The architecture that code is made for; it comes with the code.
pub(super) fn architectures(body: &Input, version: &mut Version) -> Result<(), Error> {
    if let Some(architecture) = body.texts("Architectures")?.unwrap_or_default().pop() {
        version.architecture = architecture;
    }
    Ok(())
}

fn check_runtime(context: &Context, runtime: &str) -> Result<(), Error> {
    if is_retired(runtime) {
        return context.tolerate(&format!("the retired runtime {runtime}"), || errors::invalid(format!(
            "The runtime parameter of {runtime} is no longer supported for creating or updating AWS \
             Lambda functions. We recommend you use a supported runtime while creating or updating \
             functions."
        )));
    }
    if !RUNTIMES.contains(&runtime) {
        let supported: Vec<_> = RUNTIMES.iter().copied().filter(|it| !is_retired(it)).collect();
        return Err(errors::invalid(format!(
            "Value {runtime} at 'runtime' failed to satisfy constraint: Member must satisfy enum \
             value set: [{}] or be a valid ARN",
            supported.join(", ")
        )));
    }
    Ok(())
}
