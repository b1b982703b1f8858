//! Self-signed certificates, which take the place of requested ones during local work: the node has
//! an emulator, and no authority could reach it.

use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, KeyPair,
    PKCS_ECDSA_P256_SHA256, PKCS_ECDSA_P384_SHA384, PKCS_RSA_SHA256, RsaKeySize,
};
use time::{Duration, OffsetDateTime};

use turnpike_control::wire::Error;
use turnpike_model::certificate::{CertificateRequest, KeyAlgorithm};

/// Some clients reject server certificates that are valid for more than 398 days.
const VALIDITY: Duration = Duration::days(395);

/// A certificate and its private key, in PEM.
pub(super) struct Pair {
    pub(super) certificate: String,
    pub(super) key: String,
}

/// Creates the certificate for a request on another thread, because an RSA key takes a while.
pub(super) async fn issue(request: CertificateRequest) -> Result<Pair, Error> {
    let issued = tokio::task::spawn_blocking(move || sign(request)).await;
    issued.ok().flatten().ok_or_else(Error::internal)
}

fn sign(CertificateRequest { names, key, created, .. }: CertificateRequest) -> Option<Pair> {
    let key = match key {
        KeyAlgorithm::Rsa2048 => KeyPair::generate_rsa_for(&PKCS_RSA_SHA256, RsaKeySize::_2048),
        KeyAlgorithm::P256 => KeyPair::generate_for(&PKCS_ECDSA_P256_SHA256),
        KeyAlgorithm::P384 => KeyPair::generate_for(&PKCS_ECDSA_P384_SHA384),
    };
    let (key, now) = (key.ok()?, OffsetDateTime::from_unix_timestamp(created).ok()?);
    let mut subject = DistinguishedName::new();
    subject.push(DnType::CommonName, names.first()?.as_str());
    let mut parameters = CertificateParams::new(names).ok()?;
    parameters.distinguished_name = subject;
    parameters.extended_key_usages = vec![ExtendedKeyUsagePurpose::ServerAuth];
    (parameters.not_before, parameters.not_after) = (now - Duration::DAY, now + VALIDITY);
    Some(Pair { certificate: parameters.self_signed(&key).ok()?.pem(), key: key.serialize_pem() })
}
