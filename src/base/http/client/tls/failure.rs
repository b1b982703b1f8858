//! Explains failed TLS handshakes to operators.

use std::io;

use rustls::{AlertDescription, CertificateError, Error};

/// The text of a handshake's error, followed by what the operator can do about it.
pub fn describe_tls_failure(error: &io::Error) -> String {
    let advice = match error.get_ref().and_then(|inner| inner.downcast_ref()) {
        Some(
            Error::PeerIncompatible(_)
            | Error::AlertReceived(
                AlertDescription::HandshakeFailure
                | AlertDescription::ProtocolVersion
                | AlertDescription::InsufficientSecurity,
            ),
        ) => {
            "the endpoint must support TLS 1.3, or TLS 1.2 with ECDHE and AES-GCM or ChaCha20; \
             if it requires a client certificate, set one on the stage"
        }
        Some(Error::InvalidCertificate(CertificateError::UnknownIssuer)) => {
            "add the certificate's authority to the node's trust store (SSL_CERT_FILE), and make \
             the endpoint send its intermediate certificates"
        }
        Some(Error::InvalidCertificate(
            CertificateError::BadSignature
            | CertificateError::UnsupportedSignatureAlgorithmContext { .. }
            | CertificateError::UnsupportedSignatureAlgorithmForPublicKeyContext { .. },
        )) => "certificates need SHA-256 or stronger, and RSA keys need at least 2048 bits",
        Some(Error::InvalidMessage(_)) => "check that the endpoint's port serves TLS",
        _ => return error.to_string(),
    };
    format!("{error}; {advice}")
}
