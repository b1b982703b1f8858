//! Records of deleted roles.
//!
//! An API may invoke a function with a role that the cluster does not have, because its author
//! needed the permission to invoke that function. The author of an API with an existing role did
//! not. Without a record, deleting that role would turn its restrictions into full access.

use serde::{Deserialize, Serialize};

use super::Iam;
use turnpike_catalog::{Document, Edit, Error, keys};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_model::iam::Role;

/// The record of a deleted role.
#[derive(Serialize, Deserialize)]
struct DeletedRole {
    arn: String,
}

/// A function that an authorized caller has configured with a role after the role's deletion.
#[derive(Serialize, Deserialize)]
struct Grant {
    /// The function's ARN, or a prefix of ARNs followed by `*`.
    function: String,
}

impl Document for DeletedRole {}
impl Document for Grant {}

impl Iam {
    /// The edit that records the deletion of a role, and revokes the grants of an earlier role with
    /// the same ARN.
    pub fn record_deletion(&self, role: &Role) -> Edit {
        let arn = self.arn("role", &role.path, &role.name);
        let key = keys::deleted_role(&hash(&arn));
        Edit::new().discard_below(&key).put(&key, &DeletedRole { arn })
    }

    /// The edit that lets a role which the cluster does not have invoke a function, or all functions
    /// with a prefix that is followed by `*`. It is empty unless the role was deleted.
    pub fn grant_to_missing_role(&self, role: &str, function: &str) -> Edit {
        let role = hash(role);
        let record = keys::deleted_role::<DeletedRole>(&role);
        if !self.0.catalog.read(|documents| documents.exists(&record)) {
            return Edit::new();
        }
        let key = keys::deleted_role_grants(&role).key(&hash(function));
        Edit::new().put(&key, &Grant { function: function.to_owned() })
    }

    /// Returns `true` if a role that the cluster does not have may invoke the function with this ARN.
    pub fn missing_role_may_invoke(&self, role: &str, function: &str) -> Result<bool, Error> {
        let role = hash(role);
        let covers = |grant: &Grant| match grant.function.strip_suffix('*') {
            Some(prefix) => function.starts_with(prefix),
            None => function == grant.function,
        };
        self.0.catalog.read(|documents| {
            if !documents.exists(&keys::deleted_role::<DeletedRole>(&role)) {
                return Ok(true);
            }
            let grants = documents.list(&keys::deleted_role_grants(&role))?;
            Ok(grants.iter().any(|grant| covers(&grant.value)))
        })
    }
}

/// The name of an ARN in a key. ARNs can be long, and keys of identities ignore case.
fn hash(arn: &str) -> String {
    hex_sha256(arn.as_bytes())
}
