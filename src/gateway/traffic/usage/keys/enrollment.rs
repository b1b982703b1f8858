//! Enrolls a new token holder in the usage plan that has the tag `turnpike:token-holders`.
//!
//! Enrollment writes the same documents as CreateApiKey and CreateUsagePlanKey. Quotas, rates and
//! all management operations therefore treat the holder like any other key.

use std::sync::atomic::AtomicUsize;
use std::time::Duration;

use tokio::sync::Mutex;

use crate::usage::cluster_host::ClusterLedger;
use crate::usage::rates::waiters::Waiter;
use turnpike_catalog::{Catalog, Documents, Edit, Error, JoinError, Key, Stored, keys};
use turnpike_model::id::{ApiId, ApiKeyId, StageName, UsagePlanId};
use turnpike_model::rest::{ApiKey, HolderValue, UsagePlan, holder_limit};

/// Maximum number of requests that wait for an enrollment on one worker.
const MAX_WAITING: usize = 1000;
/// Maximum time that a request waits for its enrollment, on a local network.
const TIMEOUT: Duration = Duration::from_secs(5);
/// Number of a plan's last places that are filled one at a time in the whole cluster, so that its
/// limit is exact. Until then, workers enroll holders concurrently.
const LAST_PLACES: u64 = 1000;

/// One worker's queue of enrollments. A worker commits one at a time, so concurrent first requests
/// of a holder cause one commit.
#[derive(Default)]
pub(crate) struct Enrollment {
    turn: Mutex<()>,
    waiting: AtomicUsize,
}

/// A token holder at a stage.
#[derive(Clone, Copy)]
pub(crate) struct Holder<'a> {
    pub(crate) value: &'a HolderValue,
    pub(crate) api: &'a ApiId,
    pub(crate) stage: &'a StageName,
}

/// Why a token holder has no access to a stage. The messages contain no claim values.
#[derive(Debug, thiserror::Error)]
pub(crate) enum NotEnrolled {
    #[error("the token holder's API key {0} is disabled")]
    Disabled(ApiKeyId),
    #[error(
        "the token holder has no API key in a usage plan of the stage, and none of these plans has \
         the tag turnpike:token-holders"
    )]
    NoPlan,
    #[error(
        "usage plans {0} and {1} both have the tag turnpike:token-holders; remove it from one of them"
    )]
    Ambiguous(UsagePlanId, UsagePlanId),
    #[error(
        "usage plan {0} has reached its limit of {1} keys; raise its tag turnpike:token-holders, or delete \
         unused keys"
    )]
    Full(UsagePlanId, u64),
    #[error(
        "the token holder's API key {0} cannot join usage plan {1}: it is in another plan for one \
         of that plan's stages; add this stage to the other plan"
    )]
    OtherPlans(ApiKeyId, UsagePlanId),
    #[error(
        "the token holder's API key {0} is already in {max} usage plans, which is the maximum; \
         let one plan include several stages",
        max = ApiKey::MAX_PLANS
    )]
    TooManyPlans(ApiKeyId),
    #[error("timed out while enrolling the token holder; the cluster is busy or unavailable")]
    Busy,
    #[error("failed to enroll the token holder: {0}")]
    Catalog(#[from] Error),
}

/// An enrollment that remains to be committed.
struct Pending {
    /// The holder's key, in its new plan.
    key: ApiKey,
    /// The key as it is stored, if it exists.
    found: Option<Stored<ApiKey>>,
    /// The membership, and the conditions under which the decision holds.
    edit: Edit,
}

impl Enrollment {
    /// Ensures that the holder has an enabled key in a usage plan of the stage.
    pub(crate) async fn enroll(
        &self,
        ledger: &ClusterLedger,
        holder: Holder<'_>,
    ) -> Result<(), NotEnrolled> {
        let catalog = &ledger.host.catalog;
        let index = keys::api_key_by_value(&catalog.fingerprint(holder.value.stored().as_bytes()));
        let now = ledger.calendar.seconds();
        let decide = || catalog.read(|documents| decide(documents, &index, holder, now));
        // Rejected holders do not wait, so they cannot delay others.
        decide()?;
        let _waiter = Waiter::join(&self.waiting, MAX_WAITING).ok_or(NotEnrolled::Busy)?;
        let attempts = async {
            let _turn = self.turn.lock().await;
            while let Some(pending) = decide()? {
                match catalog.commit(pending.into_edit(catalog, holder.value)).await {
                    Ok(_) => break,
                    Err(Error::Conflict { .. } | Error::Unknown(_)) => catalog.fresh().await?,
                    Err(error) => return Err(error.into()),
                }
            }
            Ok(())
        };
        let within = TIMEOUT + 2 * catalog.allowance();
        tokio::time::timeout(within, attempts).await.map_err(|_| NotEnrolled::Busy)?
    }
}

/// Decides on an enrollment. Returns `None` if the holder is already in a plan of the stage.
fn decide(
    documents: &Documents<'_>,
    index: &Key<ApiKeyId>,
    holder: Holder<'_>,
    now: i64,
) -> Result<Option<Pending>, NotEnrolled> {
    let id = documents.get(index)?.map(|found| found.value);
    let found = id.map(|id| documents.get(&keys::api_key(&id))).transpose()?.flatten();
    let new = || ApiKey::new(holder.value.name(), now);
    let mut key = found.as_ref().map_or_else(new, |found| found.value.clone());
    if !key.enabled {
        return Err(NotEnrolled::Disabled(key.id));
    }
    let joined = documents.plans_of(&key)?;
    let mut stages = joined.iter().flat_map(|plan| &plan.value.api_stages);
    if stages.any(|one| one.api == *holder.api && one.stage == *holder.stage) {
        return Ok(None);
    }
    let (plan, edit) = open_plan(documents, holder)?;
    let id = &plan.value.id;
    if found.is_none() {
        key.description = Some(format!("Token holder, enrolled by usage plan {id}"));
    }
    let joining = documents.join_plan(&plan.value, &mut key, &[]).map_err(|error| match error {
        JoinError::TooManyPlans => NotEnrolled::TooManyPlans(key.id.clone()),
        JoinError::Catalog(error) => error.into(),
        _ => NotEnrolled::OtherPlans(key.id.clone(), id.clone()),
    })?;
    let edit = edit.and(joining).rely_on(&keys::usage_plan(id), &plan).joined_last(id, &key.id);
    Ok(Some(Pending { key, found, edit }))
}

/// The stage's plan that enrolls token holders, if it has room for another key. The edit has the
/// condition under which that room remains.
fn open_plan(
    documents: &Documents<'_>,
    holder: Holder<'_>,
) -> Result<(Stored<UsagePlan>, Edit), NotEnrolled> {
    let mut open: Option<(Stored<UsagePlan>, u64)> = None;
    for id in documents.list(&keys::plans_of_stage(holder.api, holder.stage))? {
        let Some(plan) = documents.get(&keys::usage_plan(&id.value))? else { continue };
        let Ok(Some(limit)) = holder_limit(&plan.value.tags) else { continue };
        if let Some((other, _)) = open.replace((plan, limit)) {
            return Err(NotEnrolled::Ambiguous(other.value.id, id.value));
        }
    }
    let (plan, limit) = open.ok_or(NotEnrolled::NoPlan)?;
    let room = limit.saturating_sub(documents.count(&keys::usage_plan_keys(&plan.value.id)));
    if room == 0 {
        return Err(NotEnrolled::Full(plan.value.id, limit));
    }
    let joined = keys::usage_plan_joined(&plan.value.id);
    let edit = match documents.get(&joined)? {
        Some(last) if room <= LAST_PLACES => Edit::new().rely_on(&joined, &last),
        _ => Edit::new(),
    };
    Ok((plan, edit))
}

impl Pending {
    /// Encrypts a new key's value, which is not possible while the catalog is being read.
    fn into_edit(self, catalog: &Catalog, value: &HolderValue) -> Edit {
        let Self { key, found, edit } = self;
        match found {
            Some(found) => edit.update(&keys::api_key(&key.id), &found, &key),
            None => edit.and(catalog.create_api_key(&key, value.stored())),
        }
    }
}
