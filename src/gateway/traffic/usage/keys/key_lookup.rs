//! Finds the API key that has a value, and its usage plans.

use super::key_access::LinkedKey;
use crate::usage::cluster_host::ClusterLedger;
use turnpike_catalog::{EncodedDocument, Error, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::UsagePlan;

/// The result of a look-up.
pub(crate) struct Found {
    /// The key that is in the plans.
    pub(crate) key: ApiKeyId,
    /// The key that has the value, if it is not `key` itself.
    pub(crate) linked: Option<LinkedKey>,
    pub(crate) plans: Vec<(UsagePlanId, EncodedDocument<UsagePlan>)>,
    /// Whether the key belongs to a portal's customer.
    pub(crate) is_of_customer: bool,
    /// The customer ID of the key that is in the plans.
    pub(crate) customer: Option<String>,
}

/// Returns `None` if the key is unknown, disabled or expired.
pub(crate) fn find(ledger: &ClusterLedger, value: &str) -> Result<Option<Found>, Error> {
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
        let plans = documents.encoded_plans_of(&key).map(|(id, plan)| (id.clone(), plan)).collect();
        let is_of_customer = documents.exists(&keys::account_owner::<()>(&key.id));
        Ok(Some(Found { key: key.id, linked, plans, is_of_customer, customer: key.customer_id }))
    })
}
