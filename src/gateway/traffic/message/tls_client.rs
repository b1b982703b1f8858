//! What a caller with TLS has said in the handshake.

use std::borrow::Cow;
use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use time::OffsetDateTime;
use time::format_description::BorrowedFormatItem;
use time::macros::format_description;

use turnpike_identity::certificate::{Facts, decimal_serial};

/// Length of a line of PEM, in characters.
const LINE: usize = 64;
/// Format of a certificate's times, which is OpenSSL's: `Aug  5 09:36:04 2021 GMT`.
const TIME: &[BorrowedFormatItem<'_>] = format_description!(
    "[month repr:short] [day padding:space] [hour]:[minute]:[second] [year] GMT"
);

/// What a caller with TLS has said in the handshake.
#[derive(Debug)]
pub struct TlsClient {
    /// The host that it has asked for.
    server_name: Option<Box<str>>,
    /// The certificate that it has presented, which was verified.
    certificate: Option<ClientCertificate>,
    /// Whether it may send requests for other hosts as well.
    shares_connections: bool,
    /// The TLS version and the cipher suite, by their names in rustls.
    negotiated: Option<[&'static str; 2]>,
}

/// A verified certificate of a caller.
#[derive(Debug)]
pub struct ClientCertificate {
    pem: String,
    facts: Facts,
    /// The serial number in decimal.
    serial: String,
}

impl TlsClient {
    /// Notes what was said; the certificate is in DER.
    pub fn new(server_name: Option<&str>, certificate: Option<&[u8]>) -> Self {
        let certificate = certificate.and_then(ClientCertificate::read);
        let server_name = server_name.map(Box::from);
        Self { server_name, certificate, shares_connections: false, negotiated: None }
    }

    /// The same client with the negotiated TLS version and cipher suite.
    #[must_use]
    pub fn with_negotiated(self, negotiated: Option<[&'static str; 2]>) -> Self {
        Self { negotiated, ..self }
    }

    /// The TLS version, such as `TLSv1.3`.
    pub fn version(&self) -> Option<String> {
        self.negotiated.map(|[version, _]| version.replace('_', "."))
    }

    /// The IANA name of the cipher suite.
    pub fn cipher_suite(&self) -> Option<String> {
        self.negotiated.map(|[_, suite]| suite.replace("TLS13_", "TLS_"))
    }

    /// The same client with HTTP/2. It sends requests for all hosts that the node's certificate
    /// covers over one connection, unless it is told otherwise (RFC 9113, 9.1.1).
    #[must_use]
    pub fn with_http2(self) -> Self {
        Self { shares_connections: true, ..self }
    }

    /// Whether the client may send requests for other hosts than the one of the handshake.
    pub fn shares_connections(&self) -> bool {
        self.shares_connections
    }

    /// Whether the handshake was for this host.
    pub fn asked_for(&self, host: &str) -> bool {
        let host = host.strip_suffix('.').unwrap_or(host);
        self.server_name.as_deref().is_some_and(|name| name.eq_ignore_ascii_case(host))
    }

    /// The certificate that the caller has presented.
    pub fn certificate(&self) -> Option<&ClientCertificate> {
        self.certificate.as_ref()
    }
}

impl ClientCertificate {
    fn read(der: &[u8]) -> Option<Self> {
        let text = BASE64.encode(der);
        let mut pem = "-----BEGIN CERTIFICATE-----\n".to_owned();
        for line in text.as_bytes().chunks(LINE) {
            pem.extend(line.iter().map(|byte| char::from(*byte)));
            pem.push('\n');
        }
        pem.push_str("-----END CERTIFICATE-----\n");
        Some(Self { pem, facts: Facts::read(der)?, serial: decimal_serial(der)? })
    }

    /// Whether it has expired by a time since 1970.
    pub fn has_expired(&self, at: Duration) -> bool {
        u64::try_from(self.facts.not_after).unwrap_or_default() < at.as_secs()
    }

    /// A member of `$context.identity.clientCert`.
    pub fn member(&self, name: &str) -> Option<Cow<'_, str>> {
        let Self { pem, facts, serial } = self;
        Some(match name {
            "clientCertPem" => Cow::Borrowed(pem),
            "subjectDN" => Cow::Borrowed(&facts.subject),
            "issuerDN" => Cow::Borrowed(&facts.issuer),
            "serialNumber" => Cow::Borrowed(serial),
            "validity.notBefore" => Cow::Owned(written(facts.not_before)),
            "validity.notAfter" => Cow::Owned(written(facts.not_after)),
            _ => return None,
        })
    }
}

fn written(seconds: i64) -> String {
    let time = OffsetDateTime::from_unix_timestamp(seconds).unwrap_or(OffsetDateTime::UNIX_EPOCH);
    time.format(TIME).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn a_certificate_is_told_in_awss_members() {
        let mut parameters = CertificateParams::new(Vec::new()).expect("parameters");
        parameters.distinguished_name = rcgen::DistinguishedName::new();
        parameters.distinguished_name.push(rcgen::DnType::CommonName, "a client");
        parameters.not_before = date_time_ymd(2019, 5, 28);
        parameters.not_after = date_time_ymd(2031, 8, 5);
        parameters.serial_number = Some(vec![10, 255].into());
        let key = KeyPair::generate().expect("a key");
        let made = parameters.self_signed(&key).expect("a certificate");
        let client = TlsClient::new(Some("api.example.com"), Some(made.der()));
        let certificate = client.certificate().expect("a certificate");
        for (name, expected) in [
            ("clientCertPem", Some(made.pem().replace("\r\n", "\n"))),
            ("subjectDN", Some("CN=a client".to_owned())),
            ("issuerDN", Some("CN=a client".to_owned())),
            ("serialNumber", Some("2815".to_owned())),
            ("validity.notBefore", Some("May 28 00:00:00 2019 GMT".to_owned())),
            ("validity.notAfter", Some("Aug  5 00:00:00 2031 GMT".to_owned())),
            ("validity", None),
        ] {
            assert_eq!(certificate.member(name).map(Cow::into_owned), expected, "{name}");
        }
        assert!(client.asked_for("API.example.com.") && !client.asked_for("example.com"));
        assert!(!TlsClient::new(None, None).asked_for(""));
    }
}
