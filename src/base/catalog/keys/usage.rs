//! Keys of API keys, usage plans, usage and throttles.

use time::Date;

use super::{Key, Prefix, keys, part};
use turnpike_model::id::{ApiId, ApiKeyId, StageName, UsagePlanId};
use turnpike_model::rest::usage::OpenDay;
use turnpike_model::rest::{ApiKey, KeyLink, KeyUse, Usage, UsagePlan, UsagePlanKey};
use turnpike_model::throttling::Throttling;

keys! {
    /// The usage plans that include stages of an API, one entry for each stage and plan.
    plans_of_api(api: &ApiId) -> Prefix<UsagePlanId> = "restapis/{api}/usageplans/";
    /// The usage plans that include a stage. These keys are beside the stage's and not below it, where
    /// they would be listed as stages.
    plans_of_stage(api: &ApiId, stage: &StageName) -> Prefix<UsagePlanId>
        = "restapis/{api}/usageplans/{stage}:";
    /// The entry of a usage plan for a stage that it includes.
    plan_of_stage(api: &ApiId, stage: &StageName, plan: &UsagePlanId) -> Key<UsagePlanId>
        = "restapis/{api}/usageplans/{stage}:{plan}";
    /// All API keys.
    api_keys() -> Prefix<ApiKey> = "apikeys/";
    /// An API key.
    api_key(key: &ApiKeyId) -> Key<ApiKey> = "apikeys/{key}";
    /// The link from an API key to the key whose plans it uses.
    api_key_link(key: &ApiKeyId) -> Key<KeyLink> = "apikeylinks/{key}";
    /// The last use of a portal customer's API key.
    api_key_use(key: &ApiKeyId) -> Key<KeyUse> = "apikeyuses/{key}";
    /// The unique index of API keys by their value's fingerprint.
    api_key_by_value(fingerprint: &str) -> Key<ApiKeyId> = "apikeyvalues/{fingerprint}";
    /// The index of API keys by the fingerprints of their former values. Current values have
    /// another index, so that a release which knows no grace periods rejects a former value.
    api_key_by_former_value(fingerprint: &str) -> Key<ApiKeyId> = "apikeyformervalues/{fingerprint}";
    /// All usage plans.
    usage_plans() -> Prefix<UsagePlan> = "usageplans/";
    /// A usage plan.
    usage_plan(plan: &UsagePlanId) -> Key<UsagePlan> = "usageplans/{plan}";
    /// The API key that was added to a usage plan last. An edit that the next added key would
    /// invalidate depends on this document, rather than on all of the plan's keys.
    usage_plan_joined(plan: &UsagePlanId) -> Key<Option<ApiKeyId>> = "usageplans/{plan}/joined";
    /// The API keys of a usage plan.
    usage_plan_keys(plan: &UsagePlanId) -> Prefix<UsagePlanKey> = "usageplans/{plan}/keys/";
    /// The membership of an API key in a usage plan.
    usage_plan_key(plan: &UsagePlanId, key: &ApiKeyId) -> Key<UsagePlanKey>
        = "usageplans/{plan}/keys/{key}";
    /// The common parent of a plan's usage documents; no document itself.
    usage_of_plan(plan: &UsagePlanId) -> Key<Usage> = "usage/{plan}";
    /// The months of an API key's usage in a plan.
    usage_of(plan: &UsagePlanId, key: &ApiKeyId) -> Prefix<Usage> = "usage/{plan}/{key}/";
    /// The current quota day.
    open_day() -> Key<OpenDay> = "openday";
    /// The scope of throttles, and the account's limit.
    throttling() -> Key<Throttling> = "throttling";
}

/// Parses the key of an API key; `None` for every other key.
pub fn parse_api_key(key: &str) -> Option<ApiKeyId> {
    let id = key.strip_prefix("apikeys/")?;
    (!id.is_empty()).then(|| ApiKeyId::new(id))
}

/// Parses the key of an API key's link; `None` for every other key.
pub fn parse_api_key_link(key: &str) -> Option<ApiKeyId> {
    key.strip_prefix("apikeylinks/").map(ApiKeyId::new)
}

/// Parses the keys of a usage plan and of its members: the plan, and the API key if it is a
/// member's.
pub fn parse_usage_plan(key: &str) -> Option<(UsagePlanId, Option<ApiKeyId>)> {
    let mut parts = key.strip_prefix("usageplans/")?.split('/');
    let plan = UsagePlanId::new(parts.next()?);
    match (parts.next(), parts.next()) {
        (None, _) => Some((plan, None)),
        (Some("keys"), Some(key)) => Some((plan, Some(ApiKeyId::new(key)))),
        // The last added key matters only to edits that add keys.
        _ => None,
    }
}

/// Parses the key of a usage document: the plan and the API key.
pub fn parse_usage(key: &str) -> Option<(UsagePlanId, ApiKeyId)> {
    let mut parts = key.strip_prefix("usage/").filter(|_| !is_usage_permission(key))?.split('/');
    Some((UsagePlanId::new(parts.next()?), ApiKeyId::new(parts.next()?)))
}

/// The usage of a plan by an API key in the month of a day. It is kept when the API key is removed
/// from the plan.
pub fn usage(plan: &UsagePlanId, key: &ApiKeyId, day: Date) -> Key<Usage> {
    let (year, month) = (day.year(), u8::from(day.month()));
    Key::new(format!("usage/{}/{}/{year:04}-{month:02}", part(plan), part(key)))
}

/// The seats of all nodes.
pub fn seats<T>() -> Key<T> {
    Key::new("usage/@seats".to_owned())
}

/// The receipt for a seat's latest report.
pub fn receipt<T>(seat: u64) -> Key<T> {
    Key::new(format!("usage/@receipt-{seat}"))
}

/// The seats' allowances in a plan.
pub fn allowances<T>(plan: &UsagePlanId) -> Key<T> {
    Key::new(format!("usage/{}/@allowances", part(plan)))
}

/// The leases of an API key in a plan.
pub fn leases<T>(plan: &UsagePlanId, key: &ApiKeyId) -> Key<T> {
    Key::new(format!("usage/{}/{}/@leases", part(plan), part(key)))
}

/// Whether a document has counts or permissions of the usage ledger.
pub fn is_usage(key: &str) -> bool {
    key.starts_with("usage/")
}

/// Whether a document is about the seats of this cluster's nodes. It means nothing in another cluster.
pub fn is_usage_permission(key: &str) -> bool {
    is_usage(key) && key.contains("/@")
}

/// Beginnings of the keys of all documents that nodes write when keys with a quota are used.
pub const WRITTEN_BY_QUOTAS: [&str; 2] = ["usage/", "openday"];
