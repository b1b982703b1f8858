//! Keys of certificates, of what the cluster needs to get them from an authority, and of trust
//! stores.

use super::{Key, Prefix, keys};
use crate::Sealed;
use turnpike_model::certificate::{
    AcmeChallenge, CertificateRequest, ImportedCertificate, TrustStore,
};

keys! {
    /// All certificates that were imported or requested.
    certificates() -> Prefix<ImportedCertificate> = "certificates/";
    /// A certificate that was imported or requested.
    certificate(id: &str) -> Key<ImportedCertificate> = "certificates/{id}";
    /// The private key of such a certificate.
    certificate_key(id: &str) -> Key<Sealed> = "certificates/{id}/key";
    /// All requests for certificates.
    certificate_requests() -> Prefix<CertificateRequest> = "acme/requests/";
    /// The request for a certificate. It is not below the certificate, so that a change of it is no
    /// change of what clients are shown.
    certificate_request(id: &str) -> Key<CertificateRequest> = "acme/requests/{id}";
    /// All challenges of certificate authorities.
    acme_challenges() -> Prefix<AcmeChallenge> = "acme/challenges/";
    /// The challenge for a host name.
    acme_challenge(host: &str) -> Key<AcmeChallenge> = "acme/challenges/{host}";
    /// The credentials of the cluster's account at the authority with this directory.
    acme_account(directory: &str) -> Key<Sealed> = "acme/accounts/{directory}";
    /// A trust store that was uploaded.
    trust_store(name: &str) -> Key<TrustStore> = "truststores/{name}";
    /// The trust store of a domain name, as it was when the domain name was last told to use it.
    domain_trust_store(label: &str) -> Key<TrustStore> = "domainnames/{label}/truststore";
}

/// Parses the key of a certificate: its ID. Returns `None` for every other key.
pub fn parse_certificate(key: &str) -> Option<&str> {
    key.strip_prefix("certificates/").filter(|id| !id.contains('/'))
}
