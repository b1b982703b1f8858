//! X.509 certificates: what they say of themselves, who has signed them, and whether a private key
//! is theirs.

use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use x509_parser::der_parser::asn1_rs::Tag;
use x509_parser::extensions::GeneralName;
use x509_parser::objects::{oid_registry, oid2abbrev};
use x509_parser::prelude::{AttributeTypeAndValue, FromDer, X509Certificate, X509Name};

use crate::pem::{self, Problem};
use turnpike_model::text::escaped;

/// What a certificate says of itself.
#[derive(Clone, Debug, PartialEq)]
pub struct Facts {
    /// The subject's distinguished name, in the certificate's order: `C=US,O=Example,CN=a.example`.
    pub subject: String,
    /// The issuer's.
    pub issuer: String,
    /// The serial number in hexadecimal, with a colon after each byte but the last.
    pub serial: String,
    /// The DNS names that it is for, in lower case. The first label may be `*`.
    pub names: Vec<String>,
    /// Since when it is valid, in seconds since 1970.
    pub not_before: i64,
    /// When it expires, in seconds since 1970.
    pub not_after: i64,
}

impl Facts {
    /// Reads a certificate in DER.
    pub fn read(certificate: &[u8]) -> Option<Self> {
        let (_, certificate) = X509Certificate::from_der(certificate).ok()?;
        let names = certificate.subject_alternative_name().ok()?;
        let names = names.iter().flat_map(|names| &names.value.general_names);
        let names = names.filter_map(|name| match name {
            GeneralName::DNSName(name) => Some(name.to_ascii_lowercase()),
            _ => None,
        });
        Some(Self {
            subject: distinguished(certificate.subject()),
            issuer: distinguished(certificate.issuer()),
            serial: certificate.raw_serial_as_string(),
            names: names.collect(),
            not_before: certificate.validity().not_before.timestamp(),
            not_after: certificate.validity().not_after.timestamp(),
        })
    }
}

/// A name with its parts in the certificate's order, as AWS writes it.
fn distinguished(name: &X509Name<'_>) -> String {
    let attribute = |attribute: &AttributeTypeAndValue<'_>| {
        let kind = attribute.attr_type();
        let kind =
            oid2abbrev(kind, oid_registry()).map_or_else(|_| kind.to_id_string(), str::to_owned);
        // Without escapes, a part of a value could be read as the next attribute.
        format!("{kind}={}", escaped(&text_of(attribute), ",+\"\\<>;="))
    };
    let parts =
        name.iter_rdn().map(|part| part.iter().map(attribute).collect::<Vec<_>>().join("+"));
    parts.collect::<Vec<_>>().join(",")
}

/// An attribute's value. Older authorities write it in UTF-16 or Latin-1. A value that is not a
/// string is written in hexadecimal, so that different names never look the same.
fn text_of(attribute: &AttributeTypeAndValue<'_>) -> String {
    let bytes = attribute.as_slice();
    let text = match (attribute.attr_value().tag(), bytes.as_chunks::<2>()) {
        (Tag::BmpString, (pairs, [])) => {
            char::decode_utf16(pairs.iter().copied().map(u16::from_be_bytes))
                .map(Result::ok)
                .collect()
        }
        (Tag::T61String, _) => Some(bytes.iter().copied().map(char::from).collect()),
        _ => attribute.as_str().ok().map(str::to_owned),
    };
    text.unwrap_or_else(|| format!("#{}", hex::encode(bytes)))
}

/// Why a certificate can't be used with a key.
#[derive(Clone, Copy, Debug, PartialEq, thiserror::Error)]
pub enum Unusable {
    /// The certificate is unreadable.
    #[error("{0}")]
    Certificate(Problem),
    /// The key is unreadable or unsupported.
    #[error("{0}")]
    Key(Problem),
    /// The key is another certificate's.
    #[error("the private key does not match the certificate")]
    OtherKey,
}

/// Reads the certificates of a PEM file: at least one.
pub fn read_chain(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, Unusable> {
    pem::certificates(pem).map_err(Unusable::Certificate)
}

/// A certificate, the first of its chain, with its private key in PEM.
pub fn with_key(chain: Vec<CertificateDer<'static>>, key: &[u8]) -> Result<CertifiedKey, Unusable> {
    pair(chain, pem::private_key(key).map_err(Unusable::Key)?)
}

/// A private key in PEM as it is stored: in DER, which takes a quarter less of every node's memory,
/// unless that would not tell which kind of key it is.
pub fn key_to_store(pem: &[u8]) -> Vec<u8> {
    match pem::private_key(pem) {
        Ok(key) if PrivateKeyDer::try_from(key.secret_der()).as_ref() == Ok(&key) => {
            key.secret_der().to_vec()
        }
        Ok(key) => pem::write_key(&key).into_bytes(),
        Err(_) => pem.to_vec(),
    }
}

/// A certificate, the first of its chain, with its stored private key: in PEM or in DER.
pub fn with_stored_key(
    chain: Vec<CertificateDer<'static>>,
    key: &[u8],
) -> Result<CertifiedKey, Unusable> {
    let read = pem::private_key(key).or_else(|why| key.to_vec().try_into().map_err(|_| why));
    pair(chain, read.map_err(Unusable::Key)?)
}

/// A certificate of any X.509 version, the first of its chain, with its private key.
pub fn pair(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<CertifiedKey, Unusable> {
    let key = default_provider().key_provider.load_private_key(key);
    let key = key.map_err(|_| Unusable::Key(Problem::UnsupportedKey))?;
    let leaf = chain.first().and_then(|der| X509Certificate::from_der(der).ok());
    let (_, leaf) = leaf.ok_or(Unusable::Certificate(Problem::InvalidCertificate))?;
    if key.public_key().is_some_and(|own| own.as_ref() != leaf.public_key().raw) {
        return Err(Unusable::OtherKey);
    }
    Ok(CertifiedKey::new(chain, key))
}

/// The serial number of a certificate in DER, in decimal.
pub fn decimal_serial(certificate: &[u8]) -> Option<String> {
    Some(X509Certificate::from_der(certificate).ok()?.1.serial.to_string())
}

/// Whether a certificate was signed by the owner of another one, or of itself.
pub fn is_signed_by(certificate: &[u8], issuer: &[u8]) -> bool {
    let read = |der| X509Certificate::from_der(der).map(|(_, certificate)| certificate).ok();
    let (Some(certificate), Some(issuer)) = (read(certificate), read(issuer)) else { return false };
    certificate.issuer().as_raw() == issuer.subject().as_raw()
        && certificate.verify_signature(Some(issuer.public_key())).is_ok()
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};

    use super::*;

    fn parameters(name: &str) -> CertificateParams {
        let mut parameters = CertificateParams::new(vec![name.to_owned()]).expect("parameters");
        parameters.distinguished_name = rcgen::DistinguishedName::new();
        parameters.distinguished_name.push(DnType::CountryName, "US");
        parameters.distinguished_name.push(DnType::OrganizationName, "A, B");
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters
    }

    #[test]
    fn a_certificate_tells_its_names_and_who_signed_it() {
        let keys = [(); 2].map(|()| KeyPair::generate().expect("a key"));
        let mut authority = parameters("ca");
        authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let root = authority.self_signed(&keys[0]).expect("a certificate");
        let mut leaf = parameters("A.example");
        leaf.serial_number = Some(vec![10, 0, 255].into());
        let issuer = Issuer::from_params(&authority, &keys[0]);
        let leaf = leaf.signed_by(&keys[1], &issuer).expect("a certificate");
        let facts = Facts::read(leaf.der()).expect("a certificate");
        assert_eq!(facts.subject, r"C=US,O=A\, B,CN=A.example");
        assert_eq!(facts.issuer, r"C=US,O=A\, B,CN=ca");
        assert_eq!(
            (facts.serial.as_str(), facts.names),
            ("0a:00:ff", vec!["a.example".to_owned()])
        );
        for (certificate, issuer, expected) in [
            (&leaf, &root, true),
            (&root, &root, true),
            (&root, &leaf, false),
            (&leaf, &leaf, false),
        ] {
            assert_eq!(is_signed_by(certificate.der(), issuer.der()), expected);
        }
        assert_eq!(Facts::read(b"nothing"), None);
    }

    #[test]
    fn a_key_belongs_to_one_certificate() {
        let keys = [(); 2].map(|()| KeyPair::generate().expect("a key"));
        let pem = parameters("a.example").self_signed(&keys[0]).expect("a certificate").pem();
        let read = |pem: &str, key: &str| {
            with_key(read_chain(pem.as_bytes())?, key.as_bytes()).map(|_| ())
        };
        let [own, other] = keys.map(|key| key.serialize_pem());
        assert_eq!(read(&pem, &own), Ok(()));
        assert_eq!(read(&pem, &other), Err(Unusable::OtherKey));
        assert!(matches!(read(&pem, &pem), Err(Unusable::Key(_))));
        assert!(matches!(read(&own, &own), Err(Unusable::Certificate(_))));
        assert_eq!(read("", &own), Err(Unusable::Certificate(Problem::Empty)));
    }
}
