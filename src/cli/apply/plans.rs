//! Deletes the plans that a file no longer has, unless they hold customers' data.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use crate::remote::Remote;
use turnpike_api_file::PlanUse;
use turnpike_model::json::{items, text};
use turnpike_observe::clock::{Clock, rfc3339};

const DAY: i64 = 24 * 3600;
/// The days of one usage report.
const REPORT_DAYS: i64 = 90;

/// What a plan holds. `since` is a time before its creation, in seconds since 1970.
pub(super) async fn use_of(remote: &Remote, plan: &str, since: i64) -> anyhow::Result<PlanUse> {
    if !items(&remote.get(&format!("/usageplans/{plan}/keys?limit=1")).await?["item"]).is_empty() {
        return Ok(PlanUse::Keys);
    }
    let date = |seconds| format!("{:.10}", rfc3339(seconds));
    for first in
        (since - DAY..=Clock::system().seconds() + DAY).step_by((REPORT_DAYS * DAY) as usize)
    {
        let (start, end) = (date(first), date(first + (REPORT_DAYS - 1) * DAY));
        let report =
            remote.get(&format!("/_turnpike/usage/{plan}?startDate={start}&endDate={end}")).await;
        // A report that is denied or incomplete cannot show that the plan has no usage.
        let is_empty = |it: Value| {
            items(&it["keys"]).is_empty() && it["incomplete"].is_null() && it["position"].is_null()
        };
        if !report.is_ok_and(is_empty) {
            return Ok(PlanUse::Usage);
        }
    }
    Ok(PlanUse::Unused)
}

/// Deletes those plans that are unused. Returns the others by name.
pub(super) async fn delete_unused<'a>(
    remote: &Remote,
    plans: impl Iterator<Item = (&'a str, &'a str)>,
    since: i64,
) -> anyhow::Result<BTreeMap<&'a str, &'a str>> {
    let mut kept = BTreeMap::new();
    for (name, id) in plans {
        let path = format!("/usageplans/{id}");
        let plan = remote.get(&path).await?;
        let removal = |it: &Value| {
            let stage = format!("{}:{}", text(&it["apiId"]), text(&it["stage"]));
            json!({"op": "remove", "path": "/apiStages", "value": stage})
        };
        let removals: Vec<_> = items(&plan["apiStages"]).iter().map(removal).collect();
        if use_of(remote, id, since).await? != PlanUse::Unused {
            kept.insert(name, id);
            continue;
        } else if !removals.is_empty() {
            remote.call("PATCH", &path, Some(json!({"patchOperations": removals}))).await?;
        }
        remote.call("DELETE", &path, None).await?;
    }
    Ok(kept)
}

/// Frees the name of a deleted API's plan, because commands find a plan by its name.
pub(super) async fn retire(remote: &Remote, name: &str, id: &str) -> anyhow::Result<String> {
    let name = format!("{name}-deleted-{id}");
    let patch = json!({"patchOperations": [{"op": "replace", "path": "/name", "value": name}]});
    remote.call("PATCH", &format!("/usageplans/{id}"), Some(patch)).await?;
    Ok(name)
}
