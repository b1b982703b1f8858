//! Whether a role's trust policy and the caller's policies let the caller assume the role
//! (docs/internals/aws/identities.md#trust-policies).

use super::Target;
use turnpike_control::access::Conditions;
use turnpike_identity::policy::AccessRequest;
use turnpike_model::iam::Role;

impl Target<'_> {
    /// A trust policy that names the caller is enough, within the caller's permissions boundary and
    /// the policies of its session. One that names the account leaves the decision to the caller's
    /// policies.
    pub(super) fn is_trusted(&self, role: &Role, action: &str, conditions: &Conditions) -> bool {
        let Ok(trust) = turnpike_iam::trust_policy(role) else { return false };
        let context = |key: &str| conditions.get(key).cloned().unwrap_or_default();
        let request = AccessRequest {
            action,
            resource: self.text("RoleArn"),
            also_in: None,
            context: &context,
        };
        self.caller.decide(&request, Some(&trust)).is_allowed()
    }
}
