//! Detects recursive invocation loops.
//!
//! The `Lineage` part of a trace header counts how often each function has run in a chain of
//! requests. AWS's SDKs copy a function's trace header into the calls that the function makes.

use super::error::InvokeError;
use super::metrics;
use super::resolve::Target;
use turnpike_model::function::FunctionName;

/// Maximum number of invocations of one function in a chain: AWS's limit.
const MAX_INVOCATIONS: u32 = 16;
/// Maximum number of functions in a header. The one that ran longest ago is dropped first.
const MAX_FUNCTIONS: usize = 16;
const PART: &str = "Lineage=";

/// Rejects an invocation that would continue a loop, unless the function allows loops.
pub(super) fn check(target: &Target, trace: Option<&str>) -> Result<(), InvokeError> {
    let is_loop = |trace| count(trace, &prefix(&target.name)) >= MAX_INVOCATIONS;
    if target.stops_loops && trace.is_some_and(is_loop) {
        metrics::record_stopped_loop(&target.name, &target.arn);
        return Err(InvokeError::recursive());
    }
    Ok(())
}

/// A trace header with one more invocation of a function.
pub(super) fn extended(trace: &str, name: &FunctionName) -> String {
    let prefix = prefix(name);
    let own = format!("{prefix}{}", count(trace, &prefix).saturating_add(1));
    let others = entries(trace).filter(|entry| !entry.starts_with(&prefix));
    let entries: Vec<_> = [own.as_str()].into_iter().chain(others).take(MAX_FUNCTIONS).collect();
    let parts: Vec<_> = trace.split(';').filter(|part| !part.starts_with(PART)).collect();
    format!("{};{PART}{}", parts.join(";"), entries.join(","))
}

fn entries(trace: &str) -> impl Iterator<Item = &str> {
    trace.split(';').filter_map(|part| part.strip_prefix(PART)).flat_map(|part| part.split(','))
}

fn count(trace: &str, prefix: &str) -> u32 {
    entries(trace).find_map(|entry| entry.strip_prefix(prefix)?.parse().ok()).unwrap_or(0)
}

/// The start of a function's entry: the FNV-1a hash of its name, which is the same on all nodes.
fn prefix(name: &FunctionName) -> String {
    let step = |hash: u32, byte: u8| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193);
    format!("{:08x}:", name.as_str().bytes().fold(0x811c_9dc5, step))
}
