//! Deletes a service. Its keys stay, and so do the plans that have keys or usage.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::completion::{owned_keys, unlock};
use crate::found::Found;
use crate::staged::Staged;
use crate::{addresses, deployment, plans, portal};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;
use turnpike_model::id::UsagePlanId;

/// The ID and the new name of each plan that stays, by its name in the file.
pub(crate) type KeptPlans = BTreeMap<String, (UsagePlanId, String)>;

/// The caller releases the service's hosts, and publishes the `portals` that have changed.
pub(crate) async fn remove(
    staged: &Staged<'_>,
    name: &str,
    found: &Found,
    portals: &mut BTreeSet<String>,
) -> Result<KeptPlans, Error> {
    let (mut record, mut kept) = (found.record.clone(), KeptPlans::new());
    unlock(staged, name, owned_keys(staged, &record)?.iter()).await?;
    portal::write(staged, None, None, &mut record).await?;
    portal::leave_former(staged, &mut record, portals).await?;
    addresses::leave(staged, &mut record, Vec::new()).await?;
    for (name, id) in &record.plans {
        if let Some(plan) = staged.value(&keys::usage_plan(id))?
            && !plans::release(staged, &record, &plan).await?
        {
            kept.insert(name.clone(), (id.clone(), plans::retire(staged, &plan).await?));
        }
    }
    if let Some(takeover) = &found.takeover {
        deployment::clear(staged, &record.api, takeover).await?;
    }
    staged.call("DELETE", &format!("/v2/apis/{}", record.api), Value::Null).await?;
    let pools = record.pools().chain(found.served.pools.keys().map(String::as_str));
    let edit = pools.fold(Edit::new(), |edit, name| edit.discard(&keys::target_group(name)));
    let edit = edit.discard(&keys::service(name)).discard(&keys::unfinished_service(name));
    staged.edit(edit.discard(&keys::service_credentials(&record.api))).await?;
    Ok(kept)
}
