//! Users, groups, roles and policies as IAM shows them. Lists leave out some members of them.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Value, json};

use super::Target;
use super::entities::Entity;
use turnpike_control::wire::{Members, tag_list};
use turnpike_model::iam::{AccessKey, Group, ManagedPolicy, PolicyVersion, Role, User};
use turnpike_observe::clock::rfc3339;

/// What stands for itself in a policy that is shown: everything else is percent-encoded.
const PLAIN: &AsciiSet =
    &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~').remove(b'*');

/// A policy as answers contain it.
pub(super) fn document(text: &str) -> String {
    utf8_percent_encode(text, PLAIN).to_string()
}

fn boundary(arn: Option<&String>) -> Option<Value> {
    arn.map(|arn| json!({"PermissionsBoundaryType": "Policy", "PermissionsBoundaryArn": arn}))
}

impl Target<'_> {
    pub(super) fn shown<E: Entity>(
        &self,
        entity: &E,
        name: &str,
        id: &str,
        created: i64,
    ) -> Members {
        Members::new()
            .set("Path", entity.path())
            .set(name, entity.name())
            .set(id, entity.id())
            .set("Arn", self.arn(entity))
            .set("CreateDate", rfc3339(created))
    }

    /// A user as lists have it.
    pub(super) fn listed_user(&self, user: &User) -> Members {
        self.shown(user, "UserName", "UserId", user.created)
    }

    /// A user whole.
    pub(super) fn show_user(&self, user: &User) -> Members {
        self.listed_user(user)
            .some("PermissionsBoundary", boundary(user.boundary.as_ref()))
            .unless_empty("Tags", tag_list(&user.tags))
    }

    pub(super) fn show_group(&self, group: &Group) -> Members {
        self.shown(group, "GroupName", "GroupId", group.created)
    }

    /// A role as lists have it; `trust` is its trust policy as it is now.
    pub(super) fn listed_role(&self, role: &Role, trust: &str) -> Members {
        self.shown(role, "RoleName", "RoleId", role.created)
            .set("AssumeRolePolicyDocument", document(trust))
            .some("Description", role.description.as_deref())
            .set("MaxSessionDuration", role.max_session)
    }

    /// A role whole.
    pub(super) fn show_role(&self, role: &Role, trust: &str) -> Members {
        self.listed_role(role, trust)
            .some("PermissionsBoundary", boundary(role.boundary.as_ref()))
            .unless_empty("Tags", tag_list(&role.tags))
            .set("RoleLastUsed", json!({}))
    }

    /// A managed policy as lists have it, with the numbers of identities that it is attached to and
    /// that have it as their boundary.
    pub(super) fn listed_policy(
        &self,
        arn: &str,
        policy: &ManagedPolicy,
        (attached, boundaries): (u32, u32),
    ) -> Members {
        Members::new()
            .set("PolicyName", policy.name.as_str())
            .set("PolicyId", policy.id.as_str())
            .set("Arn", arn)
            .set("Path", policy.path.as_str())
            .set("DefaultVersionId", format!("v{}", policy.default_version))
            .set("AttachmentCount", attached)
            .set("PermissionsBoundaryUsageCount", boundaries)
            .set("IsAttachable", true)
            .set("CreateDate", rfc3339(policy.created))
            .set("UpdateDate", rfc3339(policy.updated))
    }
}

/// A version of a managed policy; lists leave out the document.
pub(super) fn version(policy: &ManagedPolicy, version: &PolicyVersion, whole: bool) -> Members {
    Members::new()
        .some("Document", whole.then(|| document(&version.document)))
        .set("VersionId", format!("v{}", version.number))
        .set("IsDefaultVersion", version.number == policy.default_version)
        .set("CreateDate", rfc3339(version.created))
}

/// An access key without its secret. AWS's clients ignore its expiry.
pub(super) fn access_key(key: &AccessKey, now: i64) -> Members {
    let is_over = key.expires.is_some_and(|end| end <= now);
    let status = match key.is_active {
        _ if is_over => "Expired",
        true => "Active",
        false => "Inactive",
    };
    Members::new()
        .set("UserName", key.user.as_str())
        .set("AccessKeyId", key.id.as_str())
        .set("Status", status)
        .set("CreateDate", rfc3339(key.created))
        .some("Expiration", key.expires.map(rfc3339))
}
