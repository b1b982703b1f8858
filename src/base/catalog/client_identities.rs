//! The client certificates that stages present to backends. A `clientCertificateId` is the ID of a
//! generated certificate, or the ARN of an ACM certificate.

use super::{Catalog, Documents, EncodedDocument, Error, Sealed, keys};
use turnpike_model::arn;
use turnpike_model::certificate::ImportedCertificate;
use turnpike_model::id::{ApiId, ClientCertificateId, StageName};
use turnpike_model::rest::ClientCertificate;

/// A client certificate with its decrypted private key.
pub struct ClientIdentity {
    /// The certificate and its chain, in PEM.
    pub chain: String,
    /// The private key, in PEM or DER.
    pub key: Vec<u8>,
}

/// A client certificate and its encrypted private key, not yet parsed.
pub struct EncodedIdentity {
    certificate: Source,
    key: EncodedDocument<Sealed>,
}

enum Source {
    Generated(EncodedDocument<ClientCertificate>),
    Acm(EncodedDocument<ImportedCertificate>),
}

/// A stage that has a client certificate.
pub struct CertificateUse {
    /// The API.
    pub api: ApiId,
    /// The stage.
    pub stage: StageName,
    /// The stage's `clientCertificateId`.
    pub certificate: String,
    /// Whether the API is a REST API.
    pub is_rest: bool,
}

impl EncodedIdentity {
    /// The commits that wrote the certificate and the key.
    pub fn revisions(&self) -> [u64; 2] {
        let certificate = match &self.certificate {
            Source::Generated(document) => document.revision(),
            Source::Acm(document) => document.revision(),
        };
        [certificate, self.key.revision()]
    }

    /// Parses and decrypts both. Returns `None` if another cluster has encrypted the key.
    pub fn open(&self, catalog: &Catalog) -> Result<Option<ClientIdentity>, Error> {
        let chain = match &self.certificate {
            Source::Generated(document) => document.read()?.pem,
            Source::Acm(document) => document.read()?.whole(),
        };
        Ok(catalog.unseal(&self.key.read()?).map(|key| ClientIdentity { chain, key }))
    }
}

impl Documents<'_> {
    /// The certificate that a `clientCertificateId` refers to, if it exists and has a key.
    pub fn client_identity(&self, id: &str) -> Option<EncodedIdentity> {
        let (certificate, key) = match arn::certificate_id(id) {
            Some(id) => {
                (Source::Acm(self.pick(&keys::certificate(id))?), keys::certificate_key(id))
            }
            None => {
                let id = ClientCertificateId::new(id);
                let certificate = self.pick(&keys::client_certificate(&id))?;
                (Source::Generated(certificate), keys::client_certificate_key(&id))
            }
        };
        Some(EncodedIdentity { certificate, key: self.pick(&key)? })
    }

    /// The stages whose `clientCertificateId` contains `text`. Only stages that mention the text
    /// are parsed.
    pub fn certificate_uses(&self, text: &str) -> Result<Vec<CertificateUse>, Error> {
        let mut uses = Vec::new();
        for (api, stage) in self.all_stage_keys() {
            let rest = self.pick(&keys::stage(&api, &stage));
            let certificate = match (&rest, self.pick(&keys::api_stage(&api, &stage))) {
                (Some(found), _) if found.mentions(text) => found.read()?.client_certificate_id,
                (_, Some(found)) if found.mentions(text) => found.read()?.client_certificate_id,
                _ => None,
            };
            if let Some(certificate) = certificate.filter(|id| id.contains(text)) {
                uses.push(CertificateUse { api, stage, certificate, is_rest: rest.is_some() });
            }
        }
        Ok(uses)
    }
}
