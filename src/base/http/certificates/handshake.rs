//! Verifies the signature with which a peer proves that it has its certificate's private key.

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, SignatureVerificationAlgorithm};
use rustls::server::ParsedCertificate;
use rustls::{CertificateError, DigitallySignedStruct, Error, PeerMisbehaved, SignatureScheme};

use super::certificate::Certificate;
use super::chain::has_signed;

/// The `rsa_pss_pss_*` schemes (RFC 8446, 4.2.3), which rustls lacks, each with the scheme that
/// differs from it only in the key's type identifier.
const PSS_KEY_SCHEMES: [(u16, SignatureScheme); 3] = [
    (0x0809, SignatureScheme::RSA_PSS_SHA256),
    (0x080a, SignatureScheme::RSA_PSS_SHA384),
    (0x080b, SignatureScheme::RSA_PSS_SHA512),
];

/// The schemes that can be verified.
pub fn schemes(algorithms: &WebPkiSupportedAlgorithms) -> Vec<SignatureScheme> {
    let mut schemes = algorithms.supported_schemes();
    schemes.extend(PSS_KEY_SCHEMES.map(|(code, _)| SignatureScheme::from(code)));
    schemes
}

/// Verifies a signature of TLS 1.2.
pub fn verify_tls12(
    message: &[u8],
    leaf: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    if ParsedCertificate::try_from(leaf).is_ok() {
        return crypto::verify_tls12_signature(message, leaf, signed, algorithms);
    }
    let key = Certificate::parse(leaf)?.key();
    let algorithms = algorithms_of(algorithms, signed.scheme)?;
    validity(has_signed(&key, algorithms, message, signed.signature()))
}

/// Verifies a signature of TLS 1.3.
pub fn verify_tls13(
    message: &[u8],
    leaf: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &WebPkiSupportedAlgorithms,
) -> Result<HandshakeSignatureValid, Error> {
    if let Some(scheme) = for_pss_key(signed.scheme) {
        return verify_pss(message, leaf, signed, algorithms_of(algorithms, scheme)?);
    }
    if ParsedCertificate::try_from(leaf).is_ok() {
        return crypto::verify_tls13_signature(message, leaf, signed, algorithms);
    }
    let key = Certificate::parse(leaf)?.key();
    crypto::verify_tls13_signature_with_raw_key(message, &key, signed, algorithms)
}

fn for_pss_key(scheme: SignatureScheme) -> Option<SignatureScheme> {
    let found = PSS_KEY_SCHEMES.iter().find(|(known, _)| *known == u16::from(scheme));
    found.map(|(_, scheme)| *scheme)
}

fn verify_pss(
    message: &[u8],
    leaf: &CertificateDer<'_>,
    signed: &DigitallySignedStruct,
    algorithms: &[&dyn SignatureVerificationAlgorithm],
) -> Result<HandshakeSignatureValid, Error> {
    let leaf = Certificate::parse(leaf)?;
    let key = leaf.pss_key().ok_or(CertificateError::BadSignature)?;
    validity(
        algorithms.iter().any(|it| it.verify_signature(key, message, signed.signature()).is_ok()),
    )
}

fn algorithms_of(
    algorithms: &WebPkiSupportedAlgorithms,
    scheme: SignatureScheme,
) -> Result<&'static [&'static dyn SignatureVerificationAlgorithm], Error> {
    let found = algorithms.mapping.iter().find(|(known, _)| *known == scheme);
    Ok(found.ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?.1)
}

fn validity(is_valid: bool) -> Result<HandshakeSignatureValid, Error> {
    is_valid.then(HandshakeSignatureValid::assertion).ok_or(CertificateError::BadSignature.into())
}
