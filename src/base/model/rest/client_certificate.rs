//! A client certificate, by which backends recognize requests from the gateway.

use serde::{Deserialize, Serialize};

use super::Strings;
use crate::id::ClientCertificateId;

/// A client certificate. Its encrypted private key is a document of its own.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ClientCertificate {
    /// The ID.
    pub id: ClientCertificateId,
    /// The description.
    pub description: Option<String>,
    /// The certificate in PEM.
    pub pem: String,
    /// Time of creation, in seconds since 1970.
    pub created: i64,
    /// Time of expiry, in seconds since 1970.
    pub expires: i64,
    /// Tags.
    pub tags: Strings,
}
