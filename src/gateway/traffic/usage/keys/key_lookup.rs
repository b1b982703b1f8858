//! Finds the API key that has a value, and its usage plans.

use crate::usage::cluster_host::ClusterLedger;
use turnpike_catalog::{Documents, EncodedDocument, Error, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::{ApiKey, UsagePlan};

/// The result of a look-up.
pub(crate) struct Found {
    /// The key that is in the plans.
    pub(crate) key: ApiKeyId,
    /// The key that has the value, if it is not `key` itself.
    pub(crate) linked: Option<ApiKeyId>,
    pub(crate) plans: Vec<(UsagePlanId, EncodedDocument<UsagePlan>)>,
    /// Whether the key belongs to a portal's customer.
    pub(crate) is_of_customer: bool,
    /// The customer ID of the key that is in the plans.
    pub(crate) customer: Option<String>,
    /// The time at which the value stops working, in seconds since 1970.
    pub(crate) expires: Option<i64>,
}

/// Returns `None` if the key is unknown, disabled or expired.
pub(crate) fn find(ledger: &ClusterLedger, value: &str) -> Result<Option<Found>, Error> {
    let fingerprint = ledger.host.catalog.fingerprint(value.as_bytes());
    ledger.host.catalog.read(|documents| {
        let Some((mut key, grace_ends)) = owner(documents, &fingerprint)? else { return Ok(None) };
        let mut ends = vec![grace_ends, key.expires()];
        let link = documents.get(&keys::api_key_link(&key.id))?.map(|link| link.value);
        let linked = link.is_some().then(|| key.id.clone());
        if let Some(link) = link {
            let Some(account) = enabled(documents, &link.account)? else { return Ok(None) };
            ends.extend([link.expires, account.expires()]);
            key = account;
        }
        let expires = ends.into_iter().flatten().min();
        if expires.is_some_and(|expires| expires <= ledger.calendar.seconds()) {
            return Ok(None);
        }
        let plans = documents.encoded_plans_of(&key).map(|(id, plan)| (id.clone(), plan)).collect();
        let is_of_customer = documents.exists(&keys::account_owner::<()>(&key.id));
        let ApiKey { id: key, customer_id: customer, .. } = key;
        Ok(Some(Found { key, linked, plans, is_of_customer, customer, expires }))
    })
}

/// The enabled key that has a value. For a former value, the end of its grace period comes too.
fn owner(
    documents: &Documents<'_>,
    fingerprint: &str,
) -> Result<Option<(ApiKey, Option<i64>)>, Error> {
    if let Some(id) = documents.get(&keys::api_key_by_value(fingerprint))? {
        return Ok(enabled(documents, &id.value)?.map(|key| (key, None)));
    }
    let Some(id) = documents.get(&keys::api_key_by_former_value(fingerprint))? else {
        return Ok(None);
    };
    Ok(enabled(documents, &id.value)?.and_then(|key| {
        let expires = key.former_values.iter().find(|it| it.fingerprint == fingerprint)?.expires;
        Some((key, Some(expires)))
    }))
}

fn enabled(documents: &Documents<'_>, id: &ApiKeyId) -> Result<Option<ApiKey>, Error> {
    Ok(documents.get(&keys::api_key(id))?.map(|found| found.value).filter(|key| key.enabled))
}
