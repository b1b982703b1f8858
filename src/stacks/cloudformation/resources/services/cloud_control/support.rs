//! Finds out whether Cloud Control can create a type, before a stack depends on it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use serde_json::{Value, json};

use super::{CLOUD_CONTROL, is_own};
use crate::Stacks;
use crate::handler::Declared;
use crate::resources::services::calls::{NOT_IMPLEMENTED, has_code, is_unclear, json_call};
use crate::resources::services::properties::refusal;
use crate::resources::services::skipped::Skippable;
use turnpike_aws::client::{Endpoint, Retries};
use turnpike_control::wire::Error;

/// The longest wait for the probes of a template. A type without a result counts as supported.
const MAX_PROBING: Duration = Duration::from_secs(10);
/// Maximum number of concurrent probes.
const MAX_PROBES: usize = 8;
/// How long a node remembers that its endpoint lacks Cloud Control, in milliseconds.
const MEMORY: i64 = 60_000;

/// The host and port of the endpoint that lacks Cloud Control, and when that was found.
static LACKING: Mutex<Option<(String, i64)>> = Mutex::new(None);

/// Returns `true` if an endpoint from the settings is one of AWS's.
pub(super) fn is_at_aws(endpoint: &Endpoint) -> bool {
    let domains = [".amazonaws.com", ".amazonaws.com.cn", ".api.aws"];
    domains.iter().any(|domain| endpoint.origin.host.ends_with(domain))
}

/// Why a resource cannot be created at an endpoint that lacks Cloud Control.
pub(super) fn not_implemented() -> String {
    format!(
        "Turnpike creates this type through AWS Cloud Control, which the node's endpoint does not \
         implement. Create the resource with its service's own API and pass its ID as a parameter, \
         or set {} on every node to an endpoint that implements Cloud Control",
        CLOUD_CONTROL.setting
    )
}

/// Returns the reason if Cloud Control certainly cannot create a type.
///
/// The probe reads a resource that does not exist. Every error other than those below, a denial
/// too, shows that the endpoint knows the operation.
pub(crate) async fn obstacle(stacks: &Stacks, region: &str, kind: &str) -> Option<String> {
    let endpoint = match CLOUD_CONTROL.endpoint_in(stacks, region) {
        Ok(endpoint) => endpoint,
        Err(why) => return Some(why),
    };
    let (place, now) = (&endpoint.origin.authority, stacks.store.clock.millis());
    if LACKING.lock().ok()?.as_ref().is_some_and(|(at, time)| at == place && now < time + MEMORY) {
        return Some(not_implemented());
    }
    let input = json!({"TypeName": kind, "Identifier": "turnpike-probe"});
    let (probe, mut retries) =
        (json_call("CloudApiService.GetResource", input), Retries::INTERACTIVE);
    let error = loop {
        let error = CLOUD_CONTROL.attempt(stacks, &endpoint, &probe, &mut None).await.err()?;
        if !is_unclear(&error) || !retries.wait(None).await {
            break error;
        }
    };
    if has_code(&error, NOT_IMPLEMENTED) && !is_at_aws(&endpoint) {
        *LACKING.lock().ok()? = Some((place.clone(), now));
        return Some(not_implemented());
    }
    has_code(&error, "TypeNotFoundException UnsupportedActionException").then(|| {
        format!(
            "AWS Cloud Control does not support this type: {error}. Check the type's name, or \
             create the resource with its service's own API and pass its ID as a parameter"
        )
    })
}

/// Rejects new resources of types without a handler that can be neither created nor skipped.
/// `added` has each one's logical ID and type; `declared` is the template's `Resources`. Returns
/// the warnings of the skipped resources.
pub(crate) async fn examine(
    stacks: &Stacks,
    region: &str,
    added: &[(&str, &str)],
    declared: &Value,
) -> Result<Vec<String>, Error> {
    let kinds: BTreeSet<_> = added.iter().map(|(_, kind)| *kind).filter(|it| !is_own(it)).collect();
    let probes = kinds
        .into_iter()
        .map(|kind| async move { obstacle(stacks, region, kind).await.map(|why| (kind, why)) });
    let results = stream::iter(probes).buffer_unordered(MAX_PROBES);
    let results: Vec<_> = results.take_until(tokio::time::sleep(MAX_PROBING)).collect().await;
    let obstacles: BTreeMap<_, _> = results.into_iter().flatten().collect();
    let mut warnings = Vec::new();
    for &(name, kind) in added {
        let declared = Declared { name, kind, properties: &declared[name]["Properties"] };
        match (Skippable::of(&declared), obstacles.get(kind)) {
            (Some(row), why) if why.is_some() || is_own(kind) => {
                warnings.push(format!("[{name}] {}", row.warning(kind)));
            }
            (None, Some(why)) => return Err(refusal(&declared, why)),
            _ => {}
        }
    }
    Ok(warnings)
}
