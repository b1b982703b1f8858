//! Decides whether a server's certificate and handshake signature are accepted.
//!
//! rustls decides first. It rejects some certificates that OpenSSL accepts and that are common in
//! private networks; only those are examined again, by `certificate` and `chain`.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::{self, WebPkiSupportedAlgorithms};
use rustls::pki_types::{CertificateDer, ServerName, SignatureVerificationAlgorithm, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{
    CertificateError, DigitallySignedStruct, Error, PeerMisbehaved, RootCertStore, SignatureScheme,
};

use super::certificate::Certificate;
use super::chain;

/// The `rsa_pss_pss_*` schemes (RFC 8446, 4.2.3), which rustls lacks, each with the scheme that
/// differs from it only in the key's type identifier.
const PSS_KEY_SCHEMES: [(u16, SignatureScheme); 3] = [
    (0x0809, SignatureScheme::RSA_PSS_SHA256),
    (0x080a, SignatureScheme::RSA_PSS_SHA384),
    (0x080b, SignatureScheme::RSA_PSS_SHA512),
];

/// The servers that are accepted.
#[derive(Debug)]
pub(super) enum Trust {
    /// Servers with a current certificate for their name, issued by one of these authorities.
    Authorities(Arc<RootCertStore>),
    /// Servers with a current certificate for their name, from any issuer:
    /// `insecureSkipVerification`. Source: API reference, `TlsConfig`.
    AnyAuthority,
    /// All servers.
    Anyone,
}

/// The verifier of all outgoing TLS connections, except those between nodes.
#[derive(Debug)]
pub(super) struct Verifier {
    pub(super) trust: Trust,
    pub(super) algorithms: WebPkiSupportedAlgorithms,
}

impl Verifier {
    fn verify_issued(
        &self,
        roots: &RootCertStore,
        (leaf, others): (&CertificateDer<'_>, &[CertificateDer<'_>]),
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let all = self.algorithms.all;
        let verified = ParsedCertificate::try_from(leaf).and_then(|leaf| {
            verify_server_cert_signed_by_trust_anchor(&leaf, roots, others, now, all)?;
            verify_server_name(&leaf, name)
        });
        let Err(rejection) = verified else { return Ok(()) };
        let leaf = Certificate::parse(leaf)?;
        let is_trusted_itself = chain::is_anchor(&leaf, roots);
        if !is_trusted_itself && !leaf.is_legacy() {
            return Err(rejection);
        }
        leaf.check_dates(now)?;
        leaf.check_purpose()?;
        if !is_trusted_itself {
            chain::verify(&leaf, others, roots, all, now)?;
        }
        Ok(leaf.check_name(name)?)
    }

    fn algorithms_of(
        &self,
        scheme: SignatureScheme,
    ) -> Result<&'static [&'static dyn SignatureVerificationAlgorithm], Error> {
        let found = self.algorithms.mapping.iter().find(|(known, _)| *known == scheme);
        Ok(found.ok_or(PeerMisbehaved::SignedHandshakeWithUnadvertisedSigScheme)?.1)
    }
}

impl ServerCertVerifier for Verifier {
    fn verify_server_cert(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        name: &ServerName<'_>,
        _ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        match &self.trust {
            Trust::Authorities(roots) => self.verify_issued(roots, (leaf, others), name, now)?,
            Trust::AnyAuthority => {
                let leaf = Certificate::parse(leaf)?;
                leaf.check_dates(now)?;
                leaf.check_name(name)?;
            }
            Trust::Anyone => {}
        }
        Ok(ServerCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if matches!(self.trust, Trust::Anyone) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        if ParsedCertificate::try_from(leaf).is_ok() {
            return crypto::verify_tls12_signature(message, leaf, signed, &self.algorithms);
        }
        let (key, algorithms) =
            (Certificate::parse(leaf)?.key(), self.algorithms_of(signed.scheme)?);
        validity(chain::has_signed(&key, algorithms, message, signed.signature()))
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        leaf: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        if matches!(self.trust, Trust::Anyone) {
            return Ok(HandshakeSignatureValid::assertion());
        }
        let code = u16::from(signed.scheme);
        if let Some((_, scheme)) = PSS_KEY_SCHEMES.iter().find(|(known, _)| *known == code) {
            let leaf = Certificate::parse(leaf)?;
            let key = leaf.pss_key().ok_or(CertificateError::BadSignature)?;
            let mut algorithms = self.algorithms_of(*scheme)?.iter();
            return validity(
                algorithms.any(|it| it.verify_signature(key, message, signed.signature()).is_ok()),
            );
        }
        if ParsedCertificate::try_from(leaf).is_ok() {
            return crypto::verify_tls13_signature(message, leaf, signed, &self.algorithms);
        }
        let key = Certificate::parse(leaf)?.key();
        crypto::verify_tls13_signature_with_raw_key(message, &key, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        let mut schemes = self.algorithms.supported_schemes();
        schemes.extend(PSS_KEY_SCHEMES.map(|(code, _)| SignatureScheme::from(code)));
        schemes
    }
}

fn validity(is_valid: bool) -> Result<HandshakeSignatureValid, Error> {
    is_valid.then(HandshakeSignatureValid::assertion).ok_or(CertificateError::BadSignature.into())
}
