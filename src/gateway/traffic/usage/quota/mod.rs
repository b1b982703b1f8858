//! Quotas.

pub(super) mod balance;
pub(super) mod demand;
pub(super) mod lease_size;
pub(super) mod leased_tokens;
pub(super) mod leases;
pub(super) mod ledger;
pub(super) mod leftovers;
pub(super) mod local_quota;
pub(super) mod pacing;
pub(super) mod renewal;
pub(super) mod returning;
pub(super) mod round;
pub(super) mod settlement;
pub(super) mod unsettled;
pub(super) mod usage_changes;
