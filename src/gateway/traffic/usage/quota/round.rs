//! A round of leases: asks for tokens, has other nodes give back what they can spare, and finds out
//! when a quota is used up.

use super::ledger::Ledger;
use super::renewal::{LeaseRequest, Renewed};
use crate::usage::days::day::Day;
use crate::usage::lease_store::LeaseStore;
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// Maximum number of times that other nodes are asked to give back half of their tokens before a
/// quota counts as used up.
const MAX_RECALLS: u32 = 16;
/// Maximum number of keys that other nodes are asked about at once.
const MAX_RECALLED: usize = 100;

/// Takes leases, and notifies the requests that wait for them. Returns whether the cluster could be
/// asked.
pub(crate) async fn renew<S: LeaseStore>(
    store: &S,
    plan: &UsagePlanId,
    requests: Vec<LeaseRequest>,
    day: Day,
) -> bool {
    let ledger = Ledger { store, plan };
    let (mut unfilled, mut is_available) = request(&ledger, requests, day, false).await;
    // Further keys ask again. Without a recall, they cannot count as used up.
    unfilled.drain(unfilled.len().min(MAX_RECALLED)..).for_each(|it| it.quota.notify_waiters());
    for round in 1..=MAX_RECALLS {
        if unfilled.is_empty() {
            break;
        }
        // By what this node knows nothing is left. Others may hold tokens, or may have given some
        // back.
        let keys: Vec<&ApiKeyId> = unfilled.iter().map(|request| &request.quota.key).collect();
        let is_final = !store.recall(plan, &keys).await || round == MAX_RECALLS;
        // Without a majority nobody can say that a quota is used up.
        if store.fresh().await.is_err() {
            unfilled.iter().for_each(|request| request.quota.notify_waiters());
            return false;
        }
        (unfilled, is_available) = request(&ledger, unfilled, day, is_final).await;
    }
    is_available
}

/// Asks for leases once. Returns the requests for which nothing is left; if this is the final
/// attempt, their quotas count as used up instead.
async fn request<S: LeaseStore>(
    ledger: &Ledger<'_, S>,
    requests: Vec<LeaseRequest>,
    day: Day,
    is_final: bool,
) -> (Vec<LeaseRequest>, bool) {
    // A key whose own tokens are on their way back is not used up, and asks again.
    let returning =
        Vec::from_iter(requests.iter().map(|it| it.quota.returning.days().contains(&day)));
    let renewed = ledger.renew(&requests, day).await;
    let is_available = renewed.is_ok();
    let renewed = renewed.unwrap_or_default();
    let mut unfilled = Vec::new();
    for (index, request) in requests.into_iter().enumerate() {
        match renewed.get(index) {
            Some(Renewed::Exhausted) if returning[index] => request.quota.notify_waiters(),
            Some(Renewed::Exhausted) if is_final => request.quota.exhaust(day),
            Some(Renewed::Exhausted) => unfilled.push(request),
            Some(Renewed::Filled) | None => request.quota.notify_waiters(),
        }
    }
    (unfilled, is_available)
}
