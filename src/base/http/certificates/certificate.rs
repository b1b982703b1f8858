//! The checks of a single X.509 certificate, of any version.

use std::net::IpAddr;
use std::time::Duration;

use rustls::CertificateError;
use rustls::pki_types::{CertificateDer, ServerName, SubjectPublicKeyInfoDer, UnixTime};
use x509_parser::certificate::X509Certificate;
use x509_parser::extensions::{GeneralName, ParsedExtension, X509Extension};
use x509_parser::oid_registry::{OID_PKCS1_RSASSAPSS, OID_X509_EXT_NAME_CONSTRAINTS};
use x509_parser::time::ASN1Time;
use x509_parser::x509::X509Version;

/// Maximum number of a certificate's names in an error.
const MAX_REPORTED_NAMES: usize = 10;

/// The side of a connection that a certificate identifies.
#[derive(Clone, Copy, Debug)]
pub enum Role {
    /// The side that accepted the connection.
    Server,
    /// The side that opened the connection.
    Client,
}

/// A parsed certificate.
pub struct Certificate<'a>(pub(super) X509Certificate<'a>);

impl<'a> Certificate<'a> {
    /// Parses a certificate in DER.
    pub fn parse(der: &'a [u8]) -> Result<Self, CertificateError> {
        match x509_parser::parse_x509_certificate(der) {
            Ok(([], parsed)) if parsed.extensions_map().is_ok() => Ok(Self(parsed)),
            _ => Err(CertificateError::BadEncoding),
        }
    }

    pub(super) fn key(&self) -> SubjectPublicKeyInfoDer<'a> {
        self.0.tbs_certificate.subject_pki.raw.into()
    }

    /// The bare RSA key, if the certificate restricts it to PSS signatures.
    pub(super) fn pss_key(&self) -> Option<&[u8]> {
        let key = self.0.public_key();
        (key.algorithm.algorithm == OID_PKCS1_RSASSAPSS).then_some(&key.subject_public_key.data)
    }

    /// Whether rustls rejects it and its `chain` for their form alone: it is older than version 3,
    /// is marked as an authority, or names a server only in the common name; or one of them has
    /// critical certificate policies.
    pub fn is_unusual(&self, role: Role, chain: &[CertificateDer<'_>]) -> bool {
        let lacks_names = self.alternative_names().is_ok_and(|names| names.is_empty());
        let mut chain = chain.iter().filter_map(|der| Certificate::parse(der).ok());
        [X509Version::V1, X509Version::V2].contains(&self.0.version())
            || self.0.is_ca()
            || (matches!(role, Role::Server) && lacks_names)
            || self.has_critical_policies()
            || chain.any(|it| it.has_critical_policies())
    }

    fn has_critical_policies(&self) -> bool {
        self.0.extensions().iter().any(|it| it.critical && is_about_policies(it))
    }

    /// Checks that it is valid at this time.
    pub fn check_dates(&self, time: UnixTime) -> Result<(), CertificateError> {
        let unix = |time: ASN1Time| {
            UnixTime::since_unix_epoch(Duration::from_secs(time.timestamp().max(0).unsigned_abs()))
        };
        let validity = self.0.validity();
        let (not_before, not_after) = (unix(validity.not_before), unix(validity.not_after));
        if time < not_before {
            return Err(CertificateError::NotValidYetContext { time, not_before });
        }
        if time > not_after {
            return Err(CertificateError::ExpiredContext { time, not_after });
        }
        Ok(())
    }

    /// Checks that no extension forbids its use in the chain of this role, and that all critical
    /// extensions are understood.
    pub(crate) fn check_purpose(&self, role: Role) -> Result<(), CertificateError> {
        let usage = self.0.extended_key_usage().map_err(|_| CertificateError::BadEncoding)?;
        let is_allowed = usage.is_none_or(|usage| match role {
            Role::Server => usage.value.server_auth,
            Role::Client => usage.value.client_auth,
        });
        if !is_allowed {
            return Err(CertificateError::InvalidPurpose);
        }
        let mut critical = self.0.extensions().iter().filter(|extension| extension.critical);
        let are_understood = critical.all(|extension| {
            is_about_policies(extension)
                || matches!(
                    extension.parsed_extension(),
                    ParsedExtension::BasicConstraints(_)
                        | ParsedExtension::KeyUsage(_)
                        | ParsedExtension::ExtendedKeyUsage(_)
                        | ParsedExtension::SubjectAlternativeName(_)
                )
        });
        are_understood.then_some(()).ok_or(CertificateError::UnhandledCriticalExtension)
    }

    /// Whether it states that its key signs no certificates. In a trust store, it then identifies
    /// only its owner. Older authorities have no extensions, so their absence states nothing.
    pub fn forbids_issuing(&self) -> bool {
        matches!(self.0.basic_constraints(), Ok(Some(it)) if !it.value.ca)
            || matches!(self.0.key_usage(), Ok(Some(it)) if !it.value.key_cert_sign())
    }

    /// Whether it may issue a chain that has `below` more authorities. Name constraints are not
    /// evaluated here, so an authority that has any may not.
    pub(super) fn may_issue(&self, below: u32) -> bool {
        let Ok(Some(constraints)) = self.0.basic_constraints() else { return false };
        !self.forbids_issuing()
            && constraints.value.path_len_constraint.is_none_or(|most| below <= most)
            && self.0.key_usage().is_ok()
            && self.0.extensions().iter().all(|it| it.oid != OID_X509_EXT_NAME_CONSTRAINTS)
    }

    /// Checks that it is for this host. The common name applies only if there are no alternative
    /// names (RFC 6125, 6.4.4).
    pub(crate) fn check_name(&self, host: &ServerName<'_>) -> Result<(), CertificateError> {
        let mut names = self.alternative_names()?;
        if names.is_empty() {
            let common = self.0.subject().iter_common_name().last().and_then(|it| it.as_str().ok());
            names.extend(common.map(|it| it.parse().map_or(Name::Dns(it), Name::Address)));
        }
        if names.iter().any(|name| name.covers(host)) {
            return Ok(());
        }
        let presented = names.iter().take(MAX_REPORTED_NAMES).map(|name| match name {
            Name::Dns(name) => format!("{name:?}"),
            Name::Address(address) => address.to_string(),
        });
        Err(CertificateError::NotValidForNameContext {
            expected: host.to_owned(),
            presented: presented.collect(),
        })
    }

    fn alternative_names(&self) -> Result<Vec<Name<'_>>, CertificateError> {
        let found = self.0.subject_alternative_name().map_err(|_| CertificateError::BadEncoding)?;
        let all = found.iter().flat_map(|extension| &extension.value.general_names);
        let hosts = all.filter_map(|name| match *name {
            GeneralName::DNSName(name) => Some(Some(Name::Dns(name))),
            GeneralName::IPAddress(bytes) => Some(address_of(bytes).map(Name::Address)),
            GeneralName::Invalid(..) => Some(None),
            _ => None,
        });
        hosts.collect::<Option<_>>().ok_or(CertificateError::BadEncoding)
    }
}

/// Whether an extension lists or maps certificate policies. No policy is required here, so it
/// restricts nothing (RFC 5280, 6.1). `policyConstraints` can require one, and is not among them.
fn is_about_policies(extension: &X509Extension<'_>) -> bool {
    matches!(
        extension.parsed_extension(),
        ParsedExtension::CertificatePolicies(_)
            | ParsedExtension::PolicyMappings(_)
            | ParsedExtension::InhibitAnyPolicy(_)
    )
}

fn address_of(bytes: &[u8]) -> Option<IpAddr> {
    let v4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    v4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}

/// A host that a certificate names.
enum Name<'a> {
    Dns(&'a str),
    Address(IpAddr),
}

impl Name<'_> {
    /// A wildcard stands for exactly one label, and needs at least two more.
    fn covers(&self, host: &ServerName<'_>) -> bool {
        match (self, host) {
            (Self::Address(own), ServerName::IpAddress(host)) => *own == IpAddr::from(*host),
            (Self::Dns(own), ServerName::DnsName(host)) => {
                let (own, host) = (own.trim_end_matches('.'), host.as_ref().trim_end_matches('.'));
                match (own.strip_prefix("*."), host.split_once('.')) {
                    (Some(own), Some((_, host))) => {
                        own.contains('.') && own.eq_ignore_ascii_case(host)
                    }
                    _ => own.eq_ignore_ascii_case(host),
                }
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_cover_hosts() {
        for (name, host, expected) in [
            ("a.example", "A.Example.", true),
            ("a.example", "b.a.example", false),
            ("*.a.example", "b.a.example", true),
            ("*.a.example", "a.example", false),
            ("*.a.example", "c.b.a.example", false),
            ("*.example", "a.example", false),
            ("b*.a.example", "bc.a.example", false),
            ("*", "localhost", false),
            ("*.0.0.1", "127.0.0.1", false),
            ("a.example\0.b.example", "a.example", false),
        ] {
            let parsed = ServerName::try_from(host).expect("a host");
            assert_eq!(Name::Dns(name).covers(&parsed), expected, "{name} {host}");
        }
    }
}
