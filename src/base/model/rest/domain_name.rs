//! A custom domain name, under which APIs are served.

use serde::{Deserialize, Serialize};

use super::{EndpointAccessMode, EndpointType, IpAddressType, Strings, spelled};

/// A domain name.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct DomainName {
    /// The name, in lower case, with `*` perhaps as its first label.
    pub name: String,
    /// The ID of a private domain name: several of them may have the same name.
    pub id: Option<String>,
    /// The endpoint types: one, or edge and regional during a migration between them.
    pub endpoints: Vec<EndpointType>,
    /// IP versions of its endpoints.
    pub ip_address_type: IpAddressType,
    /// The certificate of its edge endpoint, or of its private one.
    pub certificate: Certificate,
    /// The certificate of its regional endpoint.
    pub regional_certificate: Certificate,
    /// Time of the last certificate upload, in seconds since 1970.
    pub certificate_uploaded: i64,
    /// The distinguishing part of the target host names, behind AWS's `d` or `d-`: thirteen
    /// characters for an edge endpoint, of which a regional one uses the first ten.
    pub target: String,
    /// The minimum TLS version, by AWS's policy name.
    pub security_policy: String,
    /// How strictly its endpoint verifies the host name of a request.
    pub endpoint_access_mode: Option<EndpointAccessMode>,
    /// How requests are routed.
    pub routing_mode: RoutingMode,
    /// The trust store for client certificates.
    pub mutual_tls: Option<MutualTls>,
    /// The ARN of the certificate that proves ownership of the name.
    pub ownership_verification_certificate_arn: Option<String>,
    /// The policy for managing a private domain name, as JSON text.
    pub management_policy: Option<String>,
    /// The policy for calling a private domain name, as JSON text.
    pub policy: Option<String>,
    /// Tags.
    pub tags: Strings,
}

impl DomainName {
    /// The label in keys and ARNs: the name, and `+` and the ID for a private one.
    pub fn label(&self) -> String {
        label(&self.name, self.id.as_deref())
    }

    /// The ARNs of all certificates that it names.
    pub fn certificate_arns(&self) -> impl Iterator<Item = &str> {
        let certificates = [&self.certificate.arn, &self.regional_certificate.arn];
        let all = certificates.into_iter().chain([&self.ownership_verification_certificate_arn]);
        all.filter_map(|arn| arn.as_deref())
    }

    /// Whether it has an endpoint of this kind.
    pub fn has(&self, endpoint: EndpointType) -> bool {
        self.endpoints.contains(&endpoint)
    }
}

/// The label of a domain name in keys and ARNs.
pub fn label(name: &str, id: Option<&str>) -> String {
    match id {
        Some(id) => format!("{name}+{id}"),
        None => name.to_owned(),
    }
}

/// The host name in the label of a domain name.
pub fn name_in_label(label: &str) -> &str {
    label.split_once('+').map_or(label, |(name, _)| name)
}

/// A certificate, by name or by ARN.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Certificate {
    /// Its name.
    pub name: Option<String>,
    /// Its ARN.
    pub arn: Option<String>,
    /// The uploaded certificate with its chain, in PEM. The encrypted private key is a document of
    /// its own.
    pub uploaded: Option<String>,
}

impl Certificate {
    /// Whether there is one.
    pub fn is_some(&self) -> bool {
        self.name.is_some() || self.arn.is_some()
    }
}

/// The trust store for client certificates.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MutualTls {
    /// `s3://…`
    pub truststore_uri: String,
    /// The version of the object.
    pub truststore_version: Option<String>,
    /// What is wrong with the trust store, or with entries of it.
    #[serde(default)]
    pub warnings: Vec<String>,
}

spelled!(
    /// How requests to a domain name are routed.
    RoutingMode {
        /// Its base path mappings.
        BasePathMappingOnly = "BASE_PATH_MAPPING_ONLY",
        /// Its routing rules.
        RoutingRuleOnly = "ROUTING_RULE_ONLY",
        /// Its rules, and its mappings where no rule matches.
        RoutingRuleThenBasePathMapping = "ROUTING_RULE_THEN_BASE_PATH_MAPPING",
    }
);
