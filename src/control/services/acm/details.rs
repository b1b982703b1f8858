//! What a certificate is, in this service's words.

use x509_parser::oid_registry::{
    OID_EC_P256, OID_NIST_EC_P384, OID_NIST_EC_P521, OID_PKCS1_SHA256WITHRSA,
    OID_PKCS1_SHA384WITHRSA, OID_PKCS1_SHA512WITHRSA, OID_SIG_ECDSA_WITH_SHA256,
    OID_SIG_ECDSA_WITH_SHA384, OID_SIG_ECDSA_WITH_SHA512,
};
use x509_parser::prelude::{FromDer, X509Certificate};
use x509_parser::public_key::PublicKey;

use turnpike_identity::certificate::{Facts, read_chain};
use turnpike_model::certificate::ImportedCertificate;

/// What a certificate says of itself.
pub(super) struct Details {
    pub(super) facts: Facts,
    /// The name that it is listed by: the subject's common name, or the first host name.
    pub(super) name: String,
    /// The issuer's organization, or its common name if it has none.
    pub(super) issuer: String,
    /// `RSA_2048`, `EC_prime256v1`.
    pub(super) key_algorithm: String,
    /// `SHA256WITHRSA`.
    pub(super) signature_algorithm: &'static str,
    /// What the key may be used for.
    pub(super) key_usages: Vec<&'static str>,
    /// What the certificate may be used for, with the OIDs.
    pub(super) extended_key_usages: Vec<(&'static str, &'static str)>,
}

impl Details {
    /// Reads an imported certificate, which was checked when it was imported.
    pub(super) fn read(certificate: &ImportedCertificate) -> Option<Self> {
        let chain = read_chain(certificate.body.as_bytes()).ok()?;
        let der = chain.first()?;
        let facts = Facts::read(der)?;
        let (_, parsed) = X509Certificate::from_der(der).ok()?;
        let common = parsed.subject().iter_common_name().next().and_then(|name| name.as_str().ok());
        let name = common.filter(|name| !name.is_empty()).map(str::to_owned);
        let mut issuer =
            parsed.issuer().iter_organization().chain(parsed.issuer().iter_common_name());
        let issuer = issuer.find_map(|name| name.as_str().ok()).unwrap_or(&facts.issuer).to_owned();
        Some(Self {
            issuer,
            name: name.or_else(|| facts.names.first().cloned()).unwrap_or_default(),
            key_algorithm: key_algorithm(&parsed),
            signature_algorithm: signature_algorithm(&parsed),
            key_usages: key_usages(&parsed),
            extended_key_usages: extended_key_usages(&parsed),
            facts,
        })
    }

    /// Whether the certificate can still be used.
    pub(super) fn status(&self, now: i64) -> &'static str {
        if self.facts.not_after <= now { "EXPIRED" } else { "ISSUED" }
    }
}

fn key_algorithm(certificate: &X509Certificate<'_>) -> String {
    let key = certificate.public_key();
    match key.parsed() {
        Ok(PublicKey::RSA(rsa)) => format!("RSA_{}", rsa.key_size()),
        _ => {
            let curve = key.algorithm.parameters.as_ref().and_then(|curve| curve.as_oid().ok());
            let known = [
                (OID_EC_P256, "EC_prime256v1"),
                (OID_NIST_EC_P384, "EC_secp384r1"),
                (OID_NIST_EC_P521, "EC_secp521r1"),
            ];
            let known = known.iter().find(|(oid, _)| Some(oid) == curve.as_ref());
            known.map_or("ED25519", |(_, name)| *name).to_owned()
        }
    }
}

fn signature_algorithm(certificate: &X509Certificate<'_>) -> &'static str {
    let known = [
        (OID_PKCS1_SHA256WITHRSA, "SHA256WITHRSA"),
        (OID_PKCS1_SHA384WITHRSA, "SHA384WITHRSA"),
        (OID_PKCS1_SHA512WITHRSA, "SHA512WITHRSA"),
        (OID_SIG_ECDSA_WITH_SHA256, "SHA256WITHECDSA"),
        (OID_SIG_ECDSA_WITH_SHA384, "SHA384WITHECDSA"),
        (OID_SIG_ECDSA_WITH_SHA512, "SHA512WITHECDSA"),
    ];
    let algorithm = &certificate.signature_algorithm.algorithm;
    known.iter().find(|(oid, _)| oid == algorithm).map_or("OTHER", |(_, name)| *name)
}

fn key_usages(certificate: &X509Certificate<'_>) -> Vec<&'static str> {
    let Ok(Some(usage)) = certificate.key_usage() else { return vec!["ANY"] };
    let usage = usage.value;
    let all = [
        (usage.digital_signature(), "DIGITAL_SIGNATURE"),
        (usage.non_repudiation(), "NON_REPUDIATION"),
        (usage.key_encipherment(), "KEY_ENCIPHERMENT"),
        (usage.data_encipherment(), "DATA_ENCIPHERMENT"),
        (usage.key_agreement(), "KEY_AGREEMENT"),
        (usage.key_cert_sign(), "CERTIFICATE_SIGNING"),
        (usage.crl_sign(), "CRL_SIGNING"),
        (usage.encipher_only(), "ENCIPHER_ONLY"),
        (usage.decipher_only(), "DECIPHER_ONLY"),
    ];
    all.iter().filter(|(is_set, _)| *is_set).map(|(_, name)| *name).collect()
}

fn extended_key_usages(certificate: &X509Certificate<'_>) -> Vec<(&'static str, &'static str)> {
    let Ok(Some(usage)) = certificate.extended_key_usage() else { return vec![("NONE", "")] };
    let usage = usage.value;
    let all = [
        (usage.any, "ANY", "2.5.29.37.0"),
        (usage.server_auth, "TLS_WEB_SERVER_AUTHENTICATION", "1.3.6.1.5.5.7.3.1"),
        (usage.client_auth, "TLS_WEB_CLIENT_AUTHENTICATION", "1.3.6.1.5.5.7.3.2"),
        (usage.code_signing, "CODE_SIGNING", "1.3.6.1.5.5.7.3.3"),
        (usage.email_protection, "EMAIL_PROTECTION", "1.3.6.1.5.5.7.3.4"),
        (usage.time_stamping, "TIME_STAMPING", "1.3.6.1.5.5.7.3.8"),
        (usage.ocsp_signing, "OCSP_SIGNING", "1.3.6.1.5.5.7.3.9"),
    ];
    all.iter().filter(|(is_set, _, _)| *is_set).map(|(_, name, oid)| (*name, *oid)).collect()
}
