//! Client certificates: GenerateClientCertificate, GetClientCertificates, GetClientCertificate,
//! UpdateClientCertificate, DeleteClientCertificate.
//!
//! The private key is sealed in a document of its own: no answer has it, and no list reads it.

use std::time::{Duration, SystemTime};

use rcgen::{
    CertificateParams, DistinguishedName, DnType, ExtendedKeyUsagePurpose, KeyPair, KeyUsagePurpose,
};

use super::{Target, bounded, patch_description};
use turnpike_catalog::{Documents, Edit, Guarded, Stored, keys};
use turnpike_control::Control;
use turnpike_control::wire::{Answer, Error, Members, Page, operations, patched};
use turnpike_model::arn;
use turnpike_model::id::{ApiId, ClientCertificateId, StageName};
use turnpike_model::rest::ClientCertificate;
use turnpike_services::acm::client_use;

/// AWS's message for a certificate that there isn't.
pub(super) const MISSING: &str = "Invalid Client Certificate identifier specified";
const MAX_DESCRIPTION: usize = 1024;
/// Maximum number of client certificates of an account: AWS's own limit is 60.
const MAX_CERTIFICATES: u64 = 500;
/// How long a certificate is valid, as AWS has it.
const VALID_SECONDS: i64 = 365 * 24 * 60 * 60;

impl Target<'_> {
    /// Makes a key pair and a self-signed certificate. The private key is sealed in a document of
    /// its own, and no operation shows it.
    pub(super) async fn generate_client_certificate(&self) -> Result<Answer, Error> {
        let description = self.body.non_empty("description")?;
        let description = bounded(description, "description", MAX_DESCRIPTION)?;
        let tags = super::tagging::read(self.body)?;
        // Each has a second document below it, its key.
        if self.control.catalog.read(|documents| documents.count(&keys::client_certificates()))
            >= 2 * MAX_CERTIFICATES
        {
            return Err(Error::limit_exceeded(format!(
                "There may be at most {MAX_CERTIFICATES} client certificates"
            )));
        }
        let created = self.control.clock.seconds();
        let expires = created + VALID_SECONDS;
        let (pem, key) = generate(created, expires).map_err(|_| Error::internal())?;
        let id = self.new_id(
            ClientCertificateId::random(),
            ClientCertificateId::new,
            keys::client_certificate,
        )?;
        let certificate = ClientCertificate { id, description, pem, created, expires, tags };
        let edit =
            Edit::new().create(&keys::client_certificate(&certificate.id), &certificate).create(
                &keys::client_certificate_key(&certificate.id),
                &self.control.catalog.seal(key.as_bytes()),
            );
        self.commit(edit).await?;
        Ok(Answer::json(201, members(&certificate)))
    }

    /// Pages are in the order of ids.
    pub(super) fn get_client_certificates(&self) -> Result<Answer, Error> {
        let page = Page::read(self.call)?;
        let found = self.list(&keys::client_certificates())?;
        Ok(page.list(found, |certificate| certificate.id.as_str(), members))
    }

    /// Shows the certificate as PEM, for backends that are to trust it.
    pub(super) fn get_client_certificate(&self, id: &str) -> Result<Answer, Error> {
        let id = ClientCertificateId::new(id);
        let found = self.read(|documents| find(documents, &id))?;
        Ok(Answer::json(200, members(&found.value)))
    }

    /// Changes the description alone: a certificate that is to be another is a new one.
    pub(super) async fn update_client_certificate(&self, id: &str) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateClientCertificateInput")?;
        let id = ClientCertificateId::new(id);
        let found = self.read(|documents| find(documents, &id))?;
        let changed = patched(&found.value, &operations, |certificate, operation| {
            patch_description(&mut certificate.description, operation, MAX_DESCRIPTION)
        })?;
        self.save(Edit::new(), &keys::client_certificate(&id), &found, &changed).await?;
        Ok(Answer::json(200, members(&changed)))
    }

    /// Refuses while a stage of any API presents it. The private key goes with it.
    pub(super) async fn delete_client_certificate(&self, id: &str) -> Result<Answer, Error> {
        let id = ClientCertificateId::new(id);
        let (found, uses) = self.read(|documents| {
            Ok((find(documents, &id)?, documents.certificate_uses(id.as_str())?))
        })?;
        if let Some(used) = uses.iter().find(|used| used.certificate == id.as_str()) {
            return Err(in_use(&id, &used.api, &used.stage));
        }
        // A stage that takes the certificate meanwhile writes it anew (`rely_on_certificate`): its
        // revision tells.
        let key = keys::client_certificate(&id);
        self.commit(Edit::new().delete(&key, &found).discard_below(&key)).await?;
        Ok(Answer::empty(202))
    }
}

/// Checks that the caller may use a certificate, and that it exists. The edit rewrites the
/// certificate unchanged, so that a concurrent deletion or re-import conflicts with it.
pub(crate) fn rely_on_certificate(control: &Control, id: Option<&str>) -> Result<Edit, Error> {
    let Some(id) = id else { return Ok(Edit::new()) };
    if let Some(own) = arn::certificate_id(id) {
        return rely_on_acm(control, id, own);
    }
    let key = keys::client_certificate(&ClientCertificateId::new(id));
    match control.catalog.get(&key)? {
        Some(found) => Ok(Edit::new().update(&key, &found, &found.value)),
        None => Err(Error::bad_request(MISSING)),
    }
}

fn rely_on_acm(control: &Control, given: &str, id: &str) -> Result<Edit, Error> {
    let (key, settings) = (keys::certificate(id), &control.settings);
    control.catalog.check_guarded(key.as_str(), Guarded::ClientCertificate(given.to_owned()))?;
    let found = control.catalog.get(&key)?;
    let found =
        found.filter(|_| arn::certificate(&settings.region, &settings.account, id) == given);
    let found = found.ok_or_else(|| Error::bad_request(MISSING))?;
    client_use::check(&found.value, control.clock.seconds()).map_err(|why| {
        Error::bad_request(format!("Certificate {given} cannot be a client certificate: {why}."))
    })?;
    Ok(Edit::new().update(&key, &found, &found.value))
}

fn in_use(id: &ClientCertificateId, api: &ApiId, stage: &StageName) -> Error {
    Error::bad_request(format!(
        "Client certificate '{id}' cannot be deleted, it is used by the stage '{stage}' of the API '{api}'."
    ))
}

fn find(
    documents: &Documents<'_>,
    id: &ClientCertificateId,
) -> Result<Stored<ClientCertificate>, Error> {
    documents.get(&keys::client_certificate(id))?.ok_or_else(|| Error::not_found(MISSING))
}

/// A self-signed certificate for clients, and its private key, both in PEM.
fn generate(created: i64, expires: i64) -> Result<(String, String), rcgen::Error> {
    let at = |seconds: i64| {
        SystemTime::UNIX_EPOCH + Duration::from_secs(u64::try_from(seconds).unwrap_or_default())
    };
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    params.distinguished_name.push(DnType::CommonName, "ApiGateway");
    params.not_before = at(created).into();
    params.not_after = at(expires).into();
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth];
    let key = KeyPair::generate()?;
    let certificate = params.self_signed(&key)?;
    Ok((certificate.pem(), key.serialize_pem()))
}

fn members(certificate: &ClientCertificate) -> Members {
    Members::new()
        .set("clientCertificateId", certificate.id.as_str())
        .some("description", certificate.description.clone())
        .set("pemEncodedCertificate", certificate.pem.as_str())
        .set("createdDate", certificate.created)
        .set("expirationDate", certificate.expires)
        .unless_empty("tags", serde_json::json!(certificate.tags))
}
