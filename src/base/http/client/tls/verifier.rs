//! Decides whether a server's certificate and handshake signature are accepted.
//!
//! rustls decides first. It rejects some certificates that OpenSSL accepts and that are common in
//! private networks; only those are examined again, by `crate::certificates`.

use std::sync::Arc;

use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::client::{verify_server_cert_signed_by_trust_anchor, verify_server_name};
use rustls::crypto::WebPkiSupportedAlgorithms;
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::ParsedCertificate;
use rustls::{DigitallySignedStruct, Error, RootCertStore, SignatureScheme};

use crate::certificates::{Certificate, Issuers, Role, handshake};

/// Maximum number of intermediate authorities in a path.
const MAX_DEPTH: u32 = 6;

/// The trusted certificates.
#[derive(Debug)]
pub(crate) struct Roots {
    /// Those that may issue certificates.
    issuers: RootCertStore,
    /// Those that identify only their own server.
    pinned: RootCertStore,
}

impl Roots {
    pub(crate) fn empty() -> Self {
        Self { issuers: RootCertStore::empty(), pinned: RootCertStore::empty() }
    }

    pub(super) fn add(&mut self, certificate: CertificateDer<'_>) -> Result<(), Error> {
        let is_pinned = Certificate::parse(&certificate).is_ok_and(|it| it.forbids_issuing());
        let store = if is_pinned { &mut self.pinned } else { &mut self.issuers };
        store.add(certificate)
    }
}

/// The servers that are accepted.
#[derive(Debug)]
pub(super) enum Trust {
    /// Servers with a current certificate for their name, issued by one of these authorities.
    Authorities(Arc<Roots>),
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
        roots: &Roots,
        (leaf, others): (&CertificateDer<'_>, &[CertificateDer<'_>]),
        name: &ServerName<'_>,
        now: UnixTime,
    ) -> Result<(), Error> {
        let all = self.algorithms.all;
        let verified = ParsedCertificate::try_from(leaf).and_then(|leaf| {
            verify_server_cert_signed_by_trust_anchor(&leaf, &roots.issuers, others, now, all)?;
            verify_server_name(&leaf, name)
        });
        let Err(rejection) = verified else { return Ok(()) };
        let leaf = Certificate::parse(leaf)?;
        let anchors = roots.issuers.roots.iter().collect();
        let issuers =
            Issuers { anchors, algorithms: all, role: Role::Server, max_depth: MAX_DEPTH };
        let pinned = Issuers { anchors: roots.pinned.roots.iter().collect(), ..issuers };
        if issuers.contains(&leaf) || pinned.contains(&leaf) {
            leaf.check_dates(now)?;
            leaf.check_purpose(Role::Server)?;
        } else if leaf.is_unusual(Role::Server, others) {
            issuers.verify(&leaf, others, now)?;
        } else {
            return Err(rejection);
        }
        Ok(leaf.check_name(name)?)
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
        handshake::verify_tls12(message, leaf, signed, &self.algorithms)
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
        handshake::verify_tls13(message, leaf, signed, &self.algorithms)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        handshake::schemes(&self.algorithms)
    }
}
