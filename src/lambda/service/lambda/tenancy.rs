//! A function's `TenancyConfig`, which only `CreateFunction` can set.

use super::{Target, errors};
use turnpike_control::wire::Error;

/// The only value of `TenantIsolationMode`.
pub(super) const PER_TENANT: &str = "PER_TENANT";

impl Target<'_> {
    /// Returns whether the new function is in tenant isolation mode.
    pub(super) async fn read_tenancy(&self) -> Result<bool, Error> {
        if self.body.object("TenancyConfig")?.is_none() {
            return Ok(false);
        }
        if self.functions.may_have_node_without_tenants().await {
            return Err(errors::invalid(
                "TenancyConfig requires that every node supports tenant isolation, but a node is \
                 unreachable or runs an older release. Start and upgrade all nodes first.",
            ));
        }
        Ok(true)
    }
}
