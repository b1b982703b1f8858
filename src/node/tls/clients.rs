//! Verifies the certificates of callers by the trust store of a custom domain name
//! (docs/internals/aws/certificates.md#mutual-tls).

use std::sync::Arc;

use rustls::client::danger::HandshakeSignatureValid;
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::crypto::aws_lc_rs::default_provider;
use rustls::pki_types::{CertificateDer, TrustAnchor, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{
    CertificateError, DigitallySignedStruct, DistinguishedName, Error, OtherError, SignatureScheme,
};
use webpki::{EndEntityCert, KeyUsage, VerifiedPath, anchor_from_trusted_cert};

use super::rejections;
use turnpike_http::certificates::{Certificate, Issuers, Role, handshake};
use turnpike_identity::certificate::{Facts, read_chain};

/// Maximum number of certificates between the caller's and the one in the trust store.
const MAX_INTERMEDIATES: u32 = 2;

/// A trust store, ready for handshakes.
#[derive(Debug)]
pub(super) struct TrustedClients {
    entries: Vec<CertificateDer<'static>>,
    /// The entries that may issue certificates.
    anchors: Vec<TrustAnchor<'static>>,
    /// When each anchor expires, in seconds since 1970.
    expiries: Vec<u64>,
    /// Whom clients are told that their certificates should be from.
    subjects: Vec<DistinguishedName>,
    algorithms: WebPkiSupportedAlgorithms,
}

impl TrustedClients {
    /// Reads a trust store in PEM. Entries that are no certificates are left out.
    pub(super) fn read(pem: &str) -> Self {
        let mut trusted = Self {
            entries: Vec::new(),
            anchors: Vec::new(),
            expiries: Vec::new(),
            subjects: Vec::new(),
            algorithms: default_provider().signature_verification_algorithms,
        };
        for certificate in read_chain(pem.as_bytes()).unwrap_or_default() {
            let anchor = anchor_from_trusted_cert(&certificate).map(|anchor| anchor.to_owned());
            if let (Ok(anchor), Some(facts)) = (anchor, Facts::read(&certificate)) {
                trusted.subjects.push(DistinguishedName::in_sequence(anchor.subject.as_ref()));
                if !Certificate::parse(&certificate).is_ok_and(|it| it.forbids_issuing()) {
                    trusted.anchors.push(anchor);
                    trusted.expiries.push(u64::try_from(facts.not_after).unwrap_or_default());
                }
                trusted.entries.push(certificate);
            }
        }
        trusted
    }

    fn verify(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), CertificateError> {
        // Self-signed certificates of callers are themselves in the trust store.
        if self.entries.iter().any(|entry| **entry == **leaf) {
            return Certificate::parse(leaf)?.check_dates(now);
        }
        let Err(rejection) = self.verify_usual(leaf, others, now) else { return Ok(()) };
        let (leaf, role) = (Certificate::parse(leaf)?, Role::Client);
        if !leaf.is_unusual(role, others) {
            return Err(reason(&rejection));
        }
        let (anchors, algorithms) = (self.current(now).collect(), self.algorithms.all);
        Issuers { anchors, algorithms, role, max_depth: MAX_INTERMEDIATES }
            .verify(&leaf, others, now)
    }

    fn verify_usual(
        &self,
        leaf: &CertificateDer<'_>,
        others: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<(), webpki::Error> {
        let leaf = EndEntityCert::try_from(leaf)?;
        let verified = leaf.verify_for_usage(
            self.algorithms.all,
            &self.anchors,
            others,
            now,
            KeyUsage::client_auth(),
            None,
            Some(&|path| self.check(path, now)),
        );
        verified.map(drop)
    }

    /// The authorities that have not expired. One that was renewed with the same key is the same
    /// anchor twice.
    fn current(&self, now: UnixTime) -> impl Iterator<Item = &TrustAnchor<'static>> {
        let all = self.anchors.iter().zip(&self.expiries);
        all.filter(move |(_, expires)| **expires > now.as_secs()).map(|(anchor, _)| anchor)
    }

    /// Whether a path is short enough, and ends with an entry that has not expired.
    fn check(&self, path: &VerifiedPath<'_>, now: UnixTime) -> Result<(), webpki::Error> {
        if path.intermediate_certificates().count() > MAX_INTERMEDIATES as usize {
            return Err(webpki::Error::MaximumPathDepthExceeded);
        }
        let is_valid = self.current(now).any(|it| it == path.anchor());
        is_valid.then_some(()).ok_or(webpki::Error::UnknownIssuer)
    }
}

/// Translates a rejection, which determines the alert that the client gets.
fn reason(error: &webpki::Error) -> CertificateError {
    match *error {
        webpki::Error::CertExpired { time, not_after } => {
            CertificateError::ExpiredContext { time, not_after }
        }
        webpki::Error::CertNotValidYet { time, not_before } => {
            CertificateError::NotValidYetContext { time, not_before }
        }
        webpki::Error::InvalidCertValidity => CertificateError::Expired,
        webpki::Error::UnknownIssuer => CertificateError::UnknownIssuer,
        webpki::Error::BadDer => CertificateError::BadEncoding,
        webpki::Error::RequiredEkuNotFoundContext(_) => CertificateError::InvalidPurpose,
        webpki::Error::UnsupportedCriticalExtension => CertificateError::UnhandledCriticalExtension,
        _ => CertificateError::Other(OtherError(Arc::new(error.clone()))),
    }
}

impl ClientCertVerifier for TrustedClients {
    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        &self.subjects
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        let verified = self.verify(end_entity, intermediates, now);
        verified.inspect_err(|error| rejections::certificate(end_entity, error))?;
        Ok(ClientCertVerified::assertion())
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        handshake::verify_tls12(message, certificate, signed, &self.algorithms)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        certificate: &CertificateDer<'_>,
        signed: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        handshake::verify_tls13(message, certificate, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        handshake::schemes(&self.algorithms)
    }
}

#[cfg(test)]
mod tests {
    use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
    use time::{Duration, OffsetDateTime};

    use super::*;

    struct Made {
        parameters: CertificateParams,
        key: KeyPair,
        pem: String,
        der: CertificateDer<'static>,
    }

    /// A certificate that an issuer or nobody else has signed, and that expires after some days.
    fn make(name: &str, issuer: Option<&Made>, is_authority: bool, days: i64) -> Made {
        let mut parameters = CertificateParams::new(Vec::new()).expect("parameters");
        parameters.distinguished_name = rcgen::DistinguishedName::new();
        parameters.distinguished_name.push(DnType::CommonName, name);
        parameters.not_after = OffsetDateTime::now_utc() + Duration::days(days);
        if is_authority {
            parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        }
        let key = KeyPair::generate().expect("a key");
        let made = match issuer {
            Some(issuer) => {
                parameters.signed_by(&key, &Issuer::from_params(&issuer.parameters, &issuer.key))
            }
            None => parameters.self_signed(&key),
        };
        let made = made.expect("a certificate");
        Made { pem: made.pem(), der: made.der().clone(), parameters, key }
    }

    #[test]
    fn callers_are_verified_by_the_trust_store() {
        let root = make("root", None, true, 1);
        let other = make("root", None, true, 1);
        let old_root = make("old root", None, true, -1);
        let [one, two, three] = {
            let one = make("one", Some(&root), true, 1);
            let two = make("two", Some(&one), true, 1);
            let three = make("three", Some(&two), true, 1);
            [one, two, three]
        };
        let own = make("own", None, true, 1);
        let outdated = make("renewed", None, true, -1);
        let renewed = {
            let mut parameters = outdated.parameters.clone();
            parameters.not_after = OffsetDateTime::now_utc() + Duration::days(1);
            parameters.self_signed(&outdated.key).expect("a certificate").pem()
        };
        let store =
            [&root.pem, &old_root.pem, &own.pem, &outdated.pem, &renewed].map(String::as_str);
        let trusted = TrustedClients::read(&store.concat());
        for (case, leaf, intermediates, expected) in [
            ("signed by a root", make("a", Some(&root), false, 1), &[][..], true),
            ("by another root of the same name", make("a", Some(&other), false, 1), &[], false),
            ("by a root that has expired", make("a", Some(&old_root), false, 1), &[], false),
            ("by a root that was renewed", make("a", Some(&outdated), false, 1), &[], true),
            ("expired", make("a", Some(&root), false, -1), &[], false),
            ("four in a row", make("a", Some(&two), false, 1), &[&one, &two], true),
            ("five in a row", make("a", Some(&three), false, 1), &[&one, &two, &three], false),
            ("an entry itself", own, &[], true),
            ("signed by itself", make("a", None, false, 1), &[], false),
        ] {
            let intermediates: Vec<_> = intermediates.iter().map(|made| made.der.clone()).collect();
            let verified = trusted.verify_client_cert(&leaf.der, &intermediates, UnixTime::now());
            assert_eq!(verified.is_ok(), expected, "{case}: {verified:?}");
        }
        assert_eq!(trusted.root_hint_subjects().len(), 5);
    }
}
