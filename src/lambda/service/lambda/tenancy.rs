//! A function's `TenancyConfig`, which only `CreateFunction` can set.

use super::{Target, errors};
use turnpike_catalog::Feature;
use turnpike_control::wire::Error;

/// The only value of `TenantIsolationMode`.
pub(super) const PER_TENANT: &str = "PER_TENANT";

impl Target<'_> {
    /// Returns whether the new function is in tenant isolation mode.
    pub(super) async fn read_tenancy(&self) -> Result<bool, Error> {
        if self.body.object("TenancyConfig")?.is_none() {
            return Ok(false);
        }
        self.control.catalog.require(Feature::TENANT_ISOLATION).await.map_err(|missing| {
            errors::invalid(format!("{} Start and upgrade all nodes first.", missing.reason()))
        })?;
        Ok(true)
    }
}
