//! IAM's quotas (docs/internals/aws/identities.md#quotas).

use super::errors;
use turnpike_control::wire::Error;

/// Maximum duration of a session in seconds, if a role doesn't say it.
pub(super) const SESSION: u32 = 3600;
/// Maximum number of users.
pub(super) const USERS: u64 = 5000;
/// Maximum number of groups.
pub(super) const GROUPS: u64 = 300;
/// Maximum number of roles.
pub(super) const ROLES: u64 = 1000;
/// Maximum number of managed policies.
pub(super) const POLICIES: u64 = 1500;
/// Maximum number of OpenID Connect providers.
pub(super) const PROVIDERS: u64 = 100;
/// Maximum number of client IDs of a provider.
pub(super) const CLIENT_IDS: usize = 100;
/// Maximum number of thumbprints of a provider.
pub(super) const THUMBPRINTS: usize = 5;
/// Maximum number of access keys of a user.
pub(super) const ACCESS_KEYS: usize = 2;
/// Maximum number of groups that a user is in.
pub(super) const GROUPS_OF_USER: usize = 10;
/// Maximum number of managed policies that are attached to a user, group or role.
pub(super) const ATTACHED: usize = 10;
/// Maximum number of versions of a managed policy.
pub(super) const VERSIONS: usize = 5;
/// Maximum size of a managed policy. White space doesn't count, here and below.
pub(super) const MANAGED_POLICY: usize = 6144;
/// Maximum size of a role's trust policy.
pub(super) const TRUST_POLICY: usize = 2048;

/// Maximum size of all policies together that a simulation evaluates beside those that are stored:
/// the largest that a role can have inline.
pub(super) const SIMULATED: usize = 10_240;

/// Refuses one more than a quota allows; `name` is AWS's.
pub(super) fn check(count: u64, quota: u64, name: &str) -> Result<(), Error> {
    if count < quota { Ok(()) } else { Err(errors::quota(name, quota)) }
}

/// The size of a policy that counts.
pub(super) fn size(document: &str) -> usize {
    document.chars().filter(|char| !char.is_whitespace()).count()
}
