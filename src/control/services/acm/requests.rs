//! RequestCertificate: a certificate that the cluster gets from an authority and renews
//! (docs/internals/aws/certificates.md#requested-certificates). The node that leads does the work.

use uuid::Uuid;

use super::{Target, errors, json, self_signed, tags};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::system_tags;
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::certificate::{CertificateRequest, ImportedCertificate, KeyAlgorithm, Renewal};
use turnpike_model::text::is_alphanumeric_or;

/// Maximum number of certificates that the cluster gets from an authority.
const MAX_REQUESTS: usize = 2500;
/// Maximum number of host names of a certificate.
const MAX_NAMES: usize = 100;
/// Maximum length of a host name, in bytes.
const MAX_NAME: usize = 253;
/// Seconds for which an idempotency token is known.
const TOKEN_AGE: i64 = 60 * 60;

impl Target<'_> {
    /// Returns at once. An authority issues the certificate later, unless it is self-signed.
    pub(super) async fn request_certificate(&self) -> Result<Answer, Error> {
        if !self.control.settings.has_authority && !self.control.signs_certificates() {
            return Err(errors::not_issued());
        }
        let request = self.requested()?;
        let tags = system_tags::added_to(tags::read(self.body)?);
        let catalog = &self.control.catalog;
        let all = keys::certificate_requests();
        let (known, unchanged) = catalog.read(|documents| {
            let known = documents.piece(&all, None, MAX_REQUESTS);
            (known, Edit::new().unchanged(documents, &all))
        });
        if request.token.is_some() {
            for known in &known {
                let known = known.read()?;
                if is_repeated(&known, &request) {
                    return Ok(json(Members::new().set("CertificateArn", self.arn(&known.id))));
                }
            }
        }
        if known.len() == MAX_REQUESTS {
            return Err(errors::too_many(MAX_REQUESTS));
        }
        let (body, edit) = self.first_certificate(&request).await?;
        let certificate = ImportedCertificate {
            id: request.id.clone(),
            body,
            chain: None,
            created: request.created,
            imported: request.created,
            tags,
        };
        let edit = edit
            .create(&keys::certificate(&request.id), &certificate)
            .create(&keys::certificate_request(&request.id), &request);
        // So that of two calls with the same token one finds the other's certificate.
        let edit = if request.token.is_some() { edit.and(unchanged) } else { edit };
        catalog.commit(edit).await?;
        Ok(json(Members::new().set("CertificateArn", self.arn(&request.id))))
    }

    /// The body of a new certificate and the edit that stores its key; both are empty unless it is
    /// self-signed. The request stays due, so an authority that is configured later replaces it.
    async fn first_certificate(
        &self,
        request: &CertificateRequest,
    ) -> Result<(String, Edit), Error> {
        if !self.control.signs_certificates() {
            return Ok((String::new(), Edit::new()));
        }
        let pair = self.context.once(self_signed::issue(request.clone())).await?;
        let key = self.control.catalog.seal(pair.key.as_bytes());
        tracing::warn!(
            names = request.names.join(", "),
            "the requested certificate is self-signed, because the node has no --acme-directory"
        );
        Ok((pair.certificate.clone(), Edit::new().put(&keys::certificate_key(&request.id), &key)))
    }

    pub(super) fn requested(&self) -> Result<CertificateRequest, Error> {
        if self.body.has("CertificateAuthorityArn") {
            return Err(errors::invalid_parameter(
                "Turnpike does not support private certificate authorities. Remove \
                 CertificateAuthorityArn.",
            ));
        }
        let first = self.body.text("DomainName")?.ok_or_else(|| errors::missing("domainName"))?;
        let mut names = Vec::new();
        let more = self.body.texts("SubjectAlternativeNames")?.unwrap_or_default();
        for name in std::iter::once(first).chain(more) {
            let name = name.to_ascii_lowercase();
            let domain = name.strip_prefix("*.").filter(|_| self.control.signs_certificates());
            check_name(domain.unwrap_or(&name))?;
            if !names.contains(&name) {
                names.push(name);
            }
        }
        if names.len() > MAX_NAMES {
            return Err(errors::too_many_names(MAX_NAMES));
        }
        let token = self.body.text("IdempotencyToken")?;
        let now = self.control.clock.seconds();
        Ok(CertificateRequest {
            id: Uuid::new_v4().to_string(),
            names,
            key: self.key_algorithm()?,
            validation: self.body.text("ValidationMethod")?.unwrap_or_else(|| "DNS".to_owned()),
            token,
            created: now,
            due: now,
            attempts: 0,
            problem: None,
            end: None,
            renewal: Renewal::default(),
        })
    }

    fn key_algorithm(&self) -> Result<KeyAlgorithm, Error> {
        let Some(given) = self.body.text("KeyAlgorithm")? else {
            return Ok(KeyAlgorithm::Rsa2048);
        };
        KeyAlgorithm::ALL.into_iter().find(|known| known.name() == given).ok_or_else(|| {
            let known = KeyAlgorithm::ALL.map(KeyAlgorithm::name).join(", ");
            errors::invalid_parameter(format!(
                "Unsupported key algorithm {given}. Expected one of {known}."
            ))
        })
    }

    /// The certificate with an ARN, which must have been imported.
    pub(super) fn find_imported(
        &self,
        documents: &Documents<'_>,
        arn: &str,
    ) -> Result<Stored<ImportedCertificate>, Error> {
        let found = self.find(documents, arn)?;
        if documents.exists(&keys::certificate_request(&found.value.id)) {
            return Err(errors::invalid(format!(
                "Certificate {arn} cannot be reimported: it was issued through RequestCertificate \
                 and is renewed automatically."
            )));
        }
        Ok(found)
    }
}

/// Whether a request repeats an earlier one.
fn is_repeated(known: &CertificateRequest, request: &CertificateRequest) -> bool {
    known.token == request.token
        && known.names == request.names
        && known.created + TOKEN_AGE > request.created
}

/// Refuses what is no host name with a domain, and what no node could prove to be the cluster's.
fn check_name(name: &str) -> Result<(), Error> {
    if name.starts_with("*.") {
        return Err(errors::invalid_parameter(format!(
            "Turnpike cannot request a certificate for {name}: wildcard names require DNS \
             validation, which Turnpike does not support. Request a certificate for each host \
             name, or import one with ImportCertificate."
        )));
    }
    let is_label = |label: &str| {
        (1..=63).contains(&label.len())
            && is_alphanumeric_or(label, "-")
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    let is_address = name.rsplit('.').next().is_some_and(|last| last.parse::<u64>().is_ok());
    if name.len() > MAX_NAME || !name.contains('.') || !name.split('.').all(is_label) || is_address
    {
        return Err(errors::invalid(format!(
            "1 validation error detected: Value '{name}' at 'domainName' failed to satisfy constraint: Member must be a \
             fully qualified domain name"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_that_can_be_validated_are_requested() {
        let long = format!("{}.example", "a".repeat(64));
        for (name, expected) in [
            ("api.example.com", None),
            ("a-b.xn--bcher-kva.example", None),
            ("1.example", None),
            ("*.example.com", Some("require DNS validation")),
            ("example", Some("fully qualified")),
            ("10.0.0.1", Some("fully qualified")),
            ("a..example", Some("fully qualified")),
            ("-a.example", Some("fully qualified")),
            ("a.example.", Some("fully qualified")),
            ("a/b.example", Some("fully qualified")),
            (&long, Some("fully qualified")),
            ("", Some("fully qualified")),
        ] {
            let refused = check_name(name).err().map(|error| error.to_string());
            match (&refused, expected) {
                (Some(refused), Some(expected)) => assert!(refused.contains(expected), "{refused}"),
                _ => assert_eq!(refused.as_deref(), expected, "{name}"),
            }
        }
    }
}
