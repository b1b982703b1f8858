//! Certificates for the TLS of custom domain names, which operators import or request, and trust
//! stores for those of their callers.

use serde::{Deserialize, Serialize};

use super::rest::Strings;

/// A certificate that was imported or requested. Its private key is a document of its own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ImportedCertificate {
    /// The ID, with which its ARN ends.
    pub id: String,
    /// The certificate, in PEM. Empty while a requested one was never issued.
    pub body: String,
    /// The certificates between it and its root, in PEM.
    pub chain: Option<String>,
    /// Time of the first import, in seconds since 1970.
    pub created: i64,
    /// Time of the last import or issue, in seconds since 1970.
    pub imported: i64,
    /// Tags.
    pub tags: Strings,
}

impl ImportedCertificate {
    /// The certificate with its chain, in PEM.
    pub fn whole(&self) -> String {
        format!("{}{}", self.body, self.chain.as_deref().unwrap_or_default())
    }
}

/// A request for a certificate, which the cluster gets from a certificate authority and renews.
/// What was issued is an [`ImportedCertificate`] with the same ID.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CertificateRequest {
    /// The certificate's ID.
    pub id: String,
    /// The host names that it is for, in lower case. The certificate is listed by the first.
    pub names: Vec<String>,
    /// The kind of its private key.
    pub key: KeyAlgorithm,
    /// The way of validation that the caller has asked for. It is shown, and decides nothing.
    pub validation: String,
    /// What the caller has marked the request with, to recognize a repeated call.
    pub token: Option<String>,
    /// Time of the request, in seconds since 1970.
    pub created: i64,
    /// Time of the next attempt to get a certificate, in seconds since 1970.
    pub due: i64,
    /// Number of attempts since the last certificate. Each counts from its begin.
    pub attempts: u32,
    /// Why the last attempt has failed, if it has.
    pub problem: Option<String>,
    /// How the request has ended, if there will be no further attempt.
    pub end: Option<RequestEnd>,
    /// The state of renewal information. If it is missing, the authority is asked again.
    #[serde(default)]
    pub renewal: Renewal,
}

/// The state of a certificate's renewal information (RFC 9773).
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Renewal {
    /// Time of the next check, in seconds since 1970.
    pub next_check: i64,
    /// Start and end of the window that the authority last suggested, in seconds since 1970.
    pub window: Option<[i64; 2]>,
    /// Number of consecutive predecessors that were replaced long before their planned renewal.
    pub early: u32,
}

/// How a request for a certificate has ended without one.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum RequestEnd {
    /// The authority issues no certificate for these names.
    Refused,
    /// The names could not be validated in time.
    TimedOut,
}

/// The kind of a private key, as it is written in requests.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum KeyAlgorithm {
    /// RSA with 2048 bits.
    #[serde(rename = "RSA_2048")]
    Rsa2048,
    /// ECDSA with the curve P-256.
    #[serde(rename = "EC_prime256v1")]
    P256,
    /// ECDSA with the curve P-384.
    #[serde(rename = "EC_secp384r1")]
    P384,
}

impl KeyAlgorithm {
    /// All kinds.
    pub const ALL: [Self; 3] = [Self::Rsa2048, Self::P256, Self::P384];

    /// Its name in requests and lists.
    pub fn name(self) -> &'static str {
        match self {
            Self::Rsa2048 => "RSA_2048",
            Self::P256 => "EC_prime256v1",
            Self::P384 => "EC_secp384r1",
        }
    }
}

/// What proves to a certificate authority that a host name is the cluster's (RFC 8555, 8). It is no
/// secret: whoever asks for it is told.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AcmeChallenge {
    /// The host name, in lower case.
    pub host: String,
    /// What the authority asks with.
    pub token: String,
    /// What it wants to be answered.
    pub authorization: String,
}

/// Certificates of authorities, by which those of callers are verified.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TrustStore {
    /// The certificates, in PEM.
    pub pem: String,
    /// Distinguishes it from what had the same name before.
    pub version: String,
}
