//! Lambda's tenant isolation mode, in which each environment serves only one tenant.
//!
//! The tenant is a part of the pool's key, so an invocation finds only its own tenant's
//! environments.

use super::Functions;
use super::error::InvokeError;
use turnpike_catalog::keys;
use turnpike_model::function::Version;

/// The header of an invocation that names its tenant.
pub const TENANT_HEADER: &str = "x-amz-tenant-id";
/// Maximum length of a tenant ID, in bytes: AWS's limit.
const MAX_ID: usize = 256;
/// The characters of a tenant ID, as AWS's error quotes them.
const PATTERN: &str = r"[a-zA-Z0-9\._:\/=+\-@ ]+";

impl Functions {
    /// Returns whether a function is in tenant isolation mode, or `None` if this node does not know
    /// the function. `function` is a name or an ARN.
    pub fn isolates_tenants(&self, function: &str) -> Option<bool> {
        let key = keys::function(&self.arn_scope().parse(function, None).ok()?.name);
        let found = self.inner.catalog.read(|documents| documents.get(&key)).ok()??;
        Some(found.value.latest.isolates_tenants)
    }
}

/// Checks that an invocation has a valid tenant ID exactly if the version requires one.
pub(super) fn check(version: &Version, tenant: Option<&str>) -> Result<(), InvokeError> {
    tenant.map(check_id).transpose()?;
    match (version.isolates_tenants, tenant) {
        (true, None) => Err(InvokeError::invalid(
            "The invoked function is enabled with tenancy configuration. Add a valid tenant ID in \
             your request and try again.",
        )),
        (false, Some(_)) => Err(InvokeError::invalid(
            "The invoked function is not enabled with tenancy configuration. Remove the tenant ID \
             from your request and try again.",
        )),
        (true, Some(_)) | (false, None) => Ok(()),
    }
}

/// The error omits the value, which can come from an API's caller and goes to logs.
fn check_id(id: &str) -> Result<(), InvokeError> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._:/=+-@ ".contains(&byte);
    let constraint = if id.len() > MAX_ID {
        format!("have length less than or equal to {MAX_ID}")
    } else if id.is_empty() || !id.bytes().all(is_allowed) {
        format!("satisfy regular expression pattern: {PATTERN}")
    } else {
        return Ok(());
    };
    let message = format!(
        "1 validation error detected: Value at 'tenantId' failed to satisfy constraint: Member \
         must {constraint}"
    );
    Err(InvokeError { code: "ValidationException", ..InvokeError::invalid(message) })
}
