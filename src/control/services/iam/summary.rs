//! How many identities there are, and may be.

use serde_json::json;

use super::entities::{Entity, Holder};
use super::{Target, limits};
use turnpike_control::wire::Members;
use turnpike_control::wire::query::Output;
use turnpike_model::iam::{Group, ManagedPolicy, Role, User};

impl Target<'_> {
    pub(super) fn get_account_summary(&self) -> Output {
        let [users, groups, roles, policies] = self.read(|documents| {
            Ok([
                documents.count(&User::all()),
                documents.count(&Group::all()),
                documents.count(&Role::all()),
                documents.count(&ManagedPolicy::all()),
            ])
        })?;
        let attached = limits::ATTACHED as u64;
        let entries = [
            ("Users", users),
            ("UsersQuota", limits::USERS),
            ("Groups", groups),
            ("GroupsQuota", limits::GROUPS),
            ("Roles", roles),
            ("RolesQuota", limits::ROLES),
            ("Policies", policies),
            ("PoliciesQuota", limits::POLICIES),
            ("AccessKeysPerUserQuota", limits::ACCESS_KEYS as u64),
            ("GroupsPerUserQuota", limits::GROUPS_OF_USER as u64),
            ("AttachedPoliciesPerUserQuota", attached),
            ("AttachedPoliciesPerGroupQuota", attached),
            ("AttachedPoliciesPerRoleQuota", attached),
            ("VersionsPerPolicyQuota", limits::VERSIONS as u64),
            ("PolicySizeQuota", limits::MANAGED_POLICY as u64),
            ("UserPolicySizeQuota", User::INLINE_SIZE as u64),
            ("GroupPolicySizeQuota", Group::INLINE_SIZE as u64),
            ("RolePolicySizeQuota", Role::INLINE_SIZE as u64),
            ("AssumeRolePolicySizeQuota", limits::TRUST_POLICY as u64),
            ("AccountAccessKeysPresent", 1),
            ("AccountMFAEnabled", 0),
        ];
        let entries = entries.map(|(key, value)| json!({"key": key, "value": value}));
        Ok(Some(Members::new().set("SummaryMap", json!({"entry": entries}))))
    }
}
