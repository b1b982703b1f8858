//! Finds the API key that has a value, and the usage plan in which its requests to a stage count.

use super::key_access::LinkedKey;
use crate::usage::cluster_host::ClusterLedger;
use turnpike_catalog::{Error, keys};
use turnpike_model::id::{ApiId, ApiKeyId, StageName};
use turnpike_model::rest::UsagePlan;

/// The result of a look-up.
pub(crate) struct Found {
    /// The key that is in the plan.
    pub(crate) key: ApiKeyId,
    /// The key that has the value, if it is not `key` itself.
    pub(crate) linked: Option<LinkedKey>,
    pub(crate) plan: UsagePlan,
    /// Whether the key belongs to a portal's customer.
    pub(crate) is_of_customer: bool,
}

/// Returns `None` if the key is unknown, disabled or expired, or has no plan for the stage.
pub(crate) fn find(
    ledger: &ClusterLedger,
    value: &str,
    api: &ApiId,
    stage: &StageName,
) -> Result<Option<Found>, Error> {
    let index = keys::api_key_by_value(&ledger.host.catalog.fingerprint(value.as_bytes()));
    ledger.host.catalog.read(|documents| {
        let enabled = |id: &ApiKeyId| {
            let found = documents.get(&keys::api_key(id))?;
            Ok::<_, Error>(found.map(|found| found.value).filter(|key| key.enabled))
        };
        let Some(id) = documents.get(&index)? else { return Ok(None) };
        let Some(mut key) = enabled(&id.value)? else { return Ok(None) };
        let link = documents.get(&keys::api_key_link(&key.id))?;
        let linked = link.map(|link| LinkedKey { id: id.value, link: link.value });
        if let Some(LinkedKey { link, .. }) = &linked {
            match enabled(&link.account)? {
                Some(account) if !link.has_expired(ledger.calendar.seconds()) => key = account,
                _ => return Ok(None),
            }
        }
        let mut plans = documents.plans_of(&key)?.into_iter().map(|found| found.value);
        let includes = |plan: &UsagePlan| {
            plan.api_stages.iter().any(|one| one.api == *api && one.stage == *stage)
        };
        let is_of_customer = documents.exists(&keys::account_owner::<()>(&key.id));
        Ok(plans.find(includes).map(|plan| Found { key: key.id, linked, plan, is_of_customer }))
    })
}
