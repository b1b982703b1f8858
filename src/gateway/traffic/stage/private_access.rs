//! The callers that may use a private domain name
//! (docs/internals/aws/authorization.md#private-domain-names).

use turnpike_identity::policy::ResourcePolicy;
use turnpike_model::rest::{AccessAssociation, DomainName};

/// The access associations and the policy of a private domain name.
#[derive(Debug)]
pub struct PrivateAccess {
    /// The domain name's label: its name, `+` and its ID.
    pub label: String,
    /// The policy, or the reason why all callers are denied.
    pub policy: Result<ResourcePolicy, String>,
    /// The IDs of the associated VPC endpoints.
    pub(super) endpoints: Vec<String>,
}

impl PrivateAccess {
    /// Returns `None` for a public domain name. Associations of other domain names are ignored.
    pub(super) fn of(domain: &DomainName, associations: Vec<AccessAssociation>) -> Option<Self> {
        domain.id.as_ref()?;
        let label = domain.label();
        let policy = match domain.policy.as_deref().filter(|text| !text.trim().is_empty()) {
            // The resource is `/domainnames/…`, so the short form expands without an API's ID.
            Some(text) => ResourcePolicy::of_api(text, "")
                .map_err(|error| format!("the domain name's policy is invalid: {error}")),
            None => Err("the domain name has no policy; add one that allows the caller".to_owned()),
        };
        let own = associations.into_iter().filter(|association| association.is_of(&label));
        let endpoints = own.map(|association| association.source).collect();
        Some(Self { label, policy, endpoints })
    }
}
