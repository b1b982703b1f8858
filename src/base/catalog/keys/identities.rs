//! Keys of IAM's documents. Names of users, groups, roles and policies are unique without regard to
//! case, and are written in small letters here.

use super::{Key, Prefix, Sealed, part};
use turnpike_model::iam::{
    AccessKey, Group, InstanceProfile, ManagedPolicy, OpenIdProvider, Role, User,
};

/// The beginning of the keys of everything that says who callers are and what they may do.
const IDENTITIES: &str = "identity/";

fn prefix<T>(kind: &str) -> Prefix<T> {
    Prefix::new(format!("{IDENTITIES}{kind}/"))
}

fn key<T>(kind: &str, name: &str) -> Key<T> {
    Key::new(format!("{IDENTITIES}{kind}/{}", part(&name.to_ascii_lowercase())))
}

/// Whether a change of this document can change who callers are or what they may do.
pub fn is_identity(key: &str) -> bool {
    key.starts_with(IDENTITIES)
}

/// All users.
pub fn users() -> Prefix<User> {
    prefix("users")
}

/// A user.
pub fn user(name: &str) -> Key<User> {
    key("users", name)
}

/// All groups.
pub fn groups() -> Prefix<Group> {
    prefix("groups")
}

/// A group.
pub fn group(name: &str) -> Key<Group> {
    key("groups", name)
}

/// All roles.
pub fn roles() -> Prefix<Role> {
    prefix("roles")
}

/// A role.
pub fn role(name: &str) -> Key<Role> {
    key("roles", name)
}

/// The records of all deleted roles.
pub fn deleted_roles<T>() -> Prefix<T> {
    prefix("deletedroles")
}

/// The record that a role was deleted, by the hash of its ARN.
pub fn deleted_role<T>(hash: &str) -> Key<T> {
    key("deletedroles", hash)
}

/// The functions that were granted to a deleted role after its deletion.
pub fn deleted_role_grants<T>(hash: &str) -> Prefix<T> {
    prefix(&format!("deletedroles/{}", part(hash)))
}

/// All managed policies of the account's own.
pub fn managed_policies() -> Prefix<ManagedPolicy> {
    prefix("policies")
}

/// A managed policy of the account's own.
pub fn managed_policy(name: &str) -> Key<ManagedPolicy> {
    key("policies", name)
}

/// All OpenID Connect providers.
pub fn open_id_providers() -> Prefix<OpenIdProvider> {
    prefix("oidcproviders")
}

/// An OpenID Connect provider. Its name is a part of condition keys, which have no case.
pub fn open_id_provider(name: &str) -> Key<OpenIdProvider> {
    key("oidcproviders", name)
}

/// The roles of Cognito's identity pools, by a hash of the pool's ID.
pub fn identity_pools<T>() -> Prefix<T> {
    prefix("pools")
}

/// All instance profiles.
pub fn instance_profiles() -> Prefix<InstanceProfile> {
    prefix("instanceprofiles")
}

/// An instance profile.
pub fn instance_profile(name: &str) -> Key<InstanceProfile> {
    key("instanceprofiles", name)
}

/// The login profile of the user with this unique ID, which a new name does not change.
pub fn login_profile<T>(user_id: &str) -> Key<T> {
    key("loginprofiles", user_id)
}

/// The sessions of the console that were signed out of, in the order in which they expire.
pub fn sign_outs<T>() -> Prefix<T> {
    prefix("signouts")
}

/// One of them; it `expires` in seconds since 1970.
pub fn sign_out<T>(expires: i64, session: &str) -> Key<T> {
    key("signouts", &format!("{expires:012}-{session}"))
}

/// An access key.
pub fn access_key(id: &str) -> Key<AccessKey> {
    Key::new(format!("{IDENTITIES}accesskeys/{}", part(id)))
}

/// The secret of an access key.
pub fn access_key_secret(id: &str) -> Key<Sealed> {
    Key::new(format!("{IDENTITIES}accesskeys/{}/secret", part(id)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_that_differ_in_case_are_the_same_and_ids_are_not() {
        assert_eq!(user("Ann").as_str(), user("ann").as_str());
        assert_ne!(user("ann").as_str(), group("ann").as_str());
        assert_ne!(access_key("AKIA1").as_str(), access_key("akia1").as_str());
        for key in [user("a").as_str(), access_key_secret("A").as_str(), "identity/root"] {
            assert!(is_identity(key), "{key}");
        }
        assert!(!is_identity("restapis/identity/"));
    }
}
