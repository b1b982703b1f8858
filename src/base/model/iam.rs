//! Users, groups, roles, managed policies, access keys and identity providers of IAM.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::rest::Strings;

/// The name of an identity or a policy. Names that differ only in case are the same.
pub type Name = String;

/// The policies of a user, group or role.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Policies {
    /// Inline policies by name, as JSON text.
    pub inline: BTreeMap<Name, String>,
    /// ARNs of the managed policies that are attached, in the order in which they were.
    pub attached: Vec<String>,
}

/// A user.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct User {
    /// Its name.
    pub name: Name,
    /// Its path: `/`, or more between slashes.
    pub path: String,
    /// Its unique ID, `AIDA…`: a user that is created again has another one.
    pub id: String,
    /// Time of its creation, in seconds since 1970.
    pub created: i64,
    /// Its own policies.
    pub policies: Policies,
    /// The ARN of the managed policy that is its permissions boundary.
    pub boundary: Option<String>,
    /// The names of its groups.
    pub groups: Vec<Name>,
    /// The IDs of its access keys.
    pub access_keys: Vec<String>,
    /// Tags.
    pub tags: Strings,
}

/// A group of users.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Group {
    /// Its name.
    pub name: Name,
    /// Its path.
    pub path: String,
    /// Its unique ID, `AGPA…`.
    pub id: String,
    /// Time of its creation, in seconds since 1970.
    pub created: i64,
    /// The policies that its users have.
    pub policies: Policies,
}

/// A role, whose permissions others get for a session.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Role {
    /// Its name.
    pub name: Name,
    /// Its path.
    pub path: String,
    /// Its unique ID, `AROA…`.
    pub id: String,
    /// Time of its creation, in seconds since 1970.
    pub created: i64,
    /// Its description.
    pub description: Option<String>,
    /// The trust policy, as JSON text: who may assume the role.
    pub trust: String,
    /// The unique IDs of the users and roles that the trust policy names, by their ARNs: whoever
    /// gets such a name later is not trusted.
    pub trusted: Strings,
    /// Maximum duration of a session, in seconds.
    pub max_session: u32,
    /// Its policies.
    pub policies: Policies,
    /// The ARN of the managed policy that is its permissions boundary.
    pub boundary: Option<String>,
    /// Tags.
    pub tags: Strings,
}

/// A managed policy of the account's own.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ManagedPolicy {
    /// Its name.
    pub name: Name,
    /// Its path.
    pub path: String,
    /// Its unique ID, `ANPA…`.
    pub id: String,
    /// Time of its creation, in seconds since 1970.
    pub created: i64,
    /// Time of its last change, in seconds since 1970.
    pub updated: i64,
    /// Its description.
    pub description: Option<String>,
    /// Its versions, in the order of their numbers.
    pub versions: Vec<PolicyVersion>,
    /// Number of the version that counts.
    pub default_version: u32,
    /// Number of the latest version, which may have been deleted.
    pub latest_version: u32,
    /// Tags.
    pub tags: Strings,
}

/// A version of a managed policy.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct PolicyVersion {
    /// Its number: 1 is `v1`.
    pub number: u32,
    /// Time of its creation, in seconds since 1970.
    pub created: i64,
    /// The policy as JSON text.
    pub document: String,
}

/// An access key of a user. Its secret is a document of its own.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct AccessKey {
    /// Its ID, `AKIA…`.
    pub id: String,
    /// The name of its user.
    pub user: Name,
    /// Time of its creation, in seconds since 1970.
    pub created: i64,
    /// Whether it can be used.
    pub is_active: bool,
    /// When it ceases to be valid, in seconds since 1970.
    pub expires: Option<i64>,
}

/// An OpenID Connect provider, whose tokens can be exchanged for sessions of roles.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OpenIdProvider {
    /// The issuer's URL, with its scheme.
    pub url: String,
    /// The audiences whose tokens are accepted.
    pub client_ids: Vec<String>,
    /// SHA-1 hashes of certificates, in hexadecimal. They are only shown.
    pub thumbprints: Vec<String>,
    /// Time of its creation, in seconds since 1970.
    pub created: i64,
    /// Tags.
    pub tags: Strings,
}

impl OpenIdProvider {
    /// What ARNs call providers.
    pub const KIND: &str = "oidc-provider";

    /// The name that the provider with this URL has in ARNs and condition keys.
    pub fn name_of(url: &str) -> &str {
        url.split_once("://").map_or(url, |(_, name)| name)
    }
}

impl ManagedPolicy {
    /// The version that counts.
    pub fn default_document(&self) -> Option<&str> {
        let version = self.versions.iter().find(|one| one.number == self.default_version)?;
        Some(&version.document)
    }
}

/// An instance profile. It is only stored, because no instance gets credentials from a cluster.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InstanceProfile {
    /// Its name.
    pub name: String,
    /// Its path.
    pub path: String,
    /// Its unique ID.
    pub id: String,
    /// The time of its creation, in seconds since 1970.
    pub created: i64,
    /// The name of its role.
    pub role: Option<String>,
    /// Its tags.
    pub tags: Strings,
}
