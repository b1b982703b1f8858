//! Keys of domain names, their base path mappings, routing rules and access associations.

use super::{Key, Prefix, keys, named, part};
use crate::Sealed;
use turnpike_model::id::ApiId;
use turnpike_model::rest::{AccessAssociation, BasePathMapping, DomainName, RoutingRule};

keys! {
    /// All domain names.
    domain_names() -> Prefix<DomainName> = "domainnames/";
    /// A domain name, by its label.
    domain_name(label: &str) -> Key<DomainName> = "domainnames/{label}";
    /// The private key of a domain name's uploaded certificate.
    domain_name_key(label: &str) -> Key<Sealed> = "domainnames/{label}/key";
    /// The base path mappings of a domain name.
    base_path_mappings(label: &str) -> Prefix<BasePathMapping> = "domainnames/{label}/mappings/";
    /// The base path mappings that point to an API.
    mappings_of(api: &ApiId) -> Prefix<BasePathMapping> = "restapis/{api}/mappings/";
    /// The routing rules of a domain name.
    routing_rules(label: &str) -> Prefix<RoutingRule> = "domainnames/{label}/routingrules/";
    /// A routing rule.
    routing_rule(label: &str, id: &str) -> Key<RoutingRule>
        = "domainnames/{label}/routingrules/{id}";
    /// The routing rules that point to an API.
    routing_rules_of(api: &ApiId) -> Prefix<RoutingRule> = "restapis/{api}/routingrules/";
    /// All access associations.
    access_associations() -> Prefix<AccessAssociation> = "domainaccess/";
    /// An access association.
    access_association(arn: &str) -> Key<AccessAssociation> = "domainaccess/{arn}";
}

/// Parses the key of a domain name or of one of its mappings or rules: the domain's label; `None`
/// for every other key.
pub fn parse_domain_name(key: &str) -> Option<&str> {
    let rest = key.strip_prefix("domainnames/")?;
    let (label, below) = rest.split_once('/').unwrap_or((rest, ""));
    (below.is_empty() || below.starts_with("mappings/") || below.starts_with("routingrules/"))
        .then_some(label)
}

/// A base path mapping.
pub fn base_path_mapping(label: &str, base_path: &str) -> Key<BasePathMapping> {
    Key::new(format!("domainnames/{}/mappings/{}", part(label), part(named(base_path))))
}

/// A base path mapping, indexed by the API that it points to.
pub fn mapping_of(mapping: &BasePathMapping) -> Key<BasePathMapping> {
    let (domain, base_path) = (part(&mapping.domain), part(named(&mapping.base_path)));
    Key::new(format!("restapis/{}/mappings/{domain}:{base_path}", part(&mapping.api)))
}

/// A routing rule, indexed by the API that it points to.
pub fn routing_rule_of(rule: &RoutingRule) -> Key<RoutingRule> {
    let (api, domain, id) = (part(&rule.api), part(&rule.domain), part(&rule.id));
    Key::new(format!("restapis/{api}/routingrules/{domain}:{id}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_of_a_domain_name_and_its_mappings_are_read_back() {
        let label = "*.example.com";
        assert_eq!(parse_domain_name(domain_name(label).as_str()), Some(label));
        assert_eq!(parse_domain_name(base_path_mapping(label, "").as_str()), Some(label));
        assert_eq!(parse_domain_name(domain_name_key(label).as_str()), None);
        assert_eq!(parse_domain_name("restapis/abc"), None);
    }
}
