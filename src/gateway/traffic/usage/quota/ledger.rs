//! The record of a plan's usage in the catalog.

use std::time::Duration;

use time::Date;

use crate::usage::lease_store::LeaseStore;
use turnpike_catalog::{Documents, Edit, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::usage::month;

/// Maximum number of attempts at a commit that conflicts with those of other nodes.
pub(crate) const MAX_ATTEMPTS: u32 = 30;
/// Maximum number of keys in a commit.
pub(crate) const MAX_BATCH: usize = 500;
/// Maximum number of keys whose commits run at the same time, after a conflict has split their batch.
pub(crate) const MAX_SPLIT: usize = 64;
/// Number of attempts at a whole batch. After them, each key gets its own commit, which conflicts less.
pub(crate) const WHOLE_ATTEMPTS: u32 = 2;
/// Number of months before the current one whose usage is kept: usage can be asked for over ninety
/// days.
const KEPT_MONTHS: u32 = 4;
/// Age up to which older months are looked for and deleted, in months.
const MAX_MONTH_AGE: u32 = 12;

/// Records leases and usage of one plan. [`renewal`](super::renewal) takes leases, and
/// [`usage_changes`](super::usage_changes) gives tokens back.
pub(crate) struct Ledger<'a, S> {
    pub(crate) store: &'a S,
    pub(crate) plan: &'a UsagePlanId,
}

impl<S: LeaseStore> Ledger<'_, S> {
    /// Prepares an attempt at a commit. Before all but the first, waits for what other nodes have
    /// written, and for a random time, so that two nodes that conflicted don't conflict again.
    pub(crate) async fn prepare(&self, attempt: u32) -> Result<(), turnpike_catalog::Error> {
        if attempt > 1 {
            // Random enough: the node's own number, scattered by a multiplicative hash.
            let scattered = self.store.unique_number().wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
            let delay = scattered % (3 * u64::from(attempt) + 1);
            tokio::time::sleep(Duration::from_millis(delay)).await;
            self.store.fresh().await?;
        }
        Ok(())
    }

    /// Adds the deletion of old months to the edit that begins a key's new month.
    pub(crate) fn discard_old(
        &self,
        documents: &Documents<'_>,
        mut edit: Edit,
        key: &ApiKeyId,
        today: Date,
    ) -> Edit {
        let mut first = month(today);
        for age in 1..=MAX_MONTH_AGE {
            first = month(first.previous_day().unwrap_or(first));
            let old = (age > KEPT_MONTHS).then(|| keys::usage(self.plan, key, first));
            if let Some(old) = old.filter(|old| documents.exists(old)) {
                edit = edit.discard(&old);
            }
        }
        edit
    }
}

pub(crate) fn log_unavailable(error: &turnpike_catalog::Error) {
    tracing::warn!(%error, "failed to read or write quotas");
}
