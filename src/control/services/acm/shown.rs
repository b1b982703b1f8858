//! A certificate as it is shown, whether it was imported, issued, or only requested.

use serde_json::{Value, json};

use super::details::Details;
use turnpike_catalog::{Documents, EncodedDocument, keys};
use turnpike_control::wire::{Error, Members};
use turnpike_model::certificate::{CertificateRequest, ImportedCertificate, RequestEnd};

/// A certificate with all that is known of it.
pub(super) struct Shown {
    pub(super) certificate: ImportedCertificate,
    /// What it says of itself, once there is one.
    pub(super) details: Option<Details>,
    /// How the cluster gets it, if it was not imported.
    request: Option<CertificateRequest>,
}

/// The request for a certificate, to be read when the catalog is no longer locked.
pub(super) fn request(
    documents: &Documents<'_>,
    id: &str,
) -> Option<EncodedDocument<CertificateRequest>> {
    documents.pick(&keys::certificate_request(id))
}

impl Shown {
    /// Nothing if there is neither a certificate nor a request for one.
    pub(super) fn new(
        certificate: ImportedCertificate,
        request: Option<EncodedDocument<CertificateRequest>>,
    ) -> Result<Option<Self>, Error> {
        let request = request.map(|request| request.read()).transpose()?;
        let details = Details::read(&certificate);
        let is_known = details.is_some() || request.is_some();
        Ok(is_known.then_some(Self { certificate, details, request }))
    }

    pub(super) fn status(&self, now: i64) -> &'static str {
        let end = self.request.as_ref().and_then(|request| request.end);
        match (&self.details, end) {
            (Some(details), _) => details.status(now),
            (None, None) => "PENDING_VALIDATION",
            (None, Some(RequestEnd::Refused)) => "FAILED",
            (None, Some(RequestEnd::TimedOut)) => "VALIDATION_TIMED_OUT",
        }
    }

    /// The kind of its key, as lists and filters have it.
    pub(super) fn key_algorithm(&self) -> &str {
        let requested = || self.request.as_ref().map(|request| request.key.name());
        let known = self.details.as_ref().map(|details| details.key_algorithm.as_str());
        known.or_else(requested).unwrap_or_default()
    }

    /// The host names; the name that the certificate is listed by, if it has none.
    pub(super) fn names(&self) -> &[String] {
        match (&self.request, &self.details) {
            (Some(request), _) => &request.names,
            (None, Some(details)) if details.facts.names.is_empty() => {
                std::slice::from_ref(&details.name)
            }
            (None, Some(details)) => &details.facts.names,
            (None, None) => &[],
        }
    }

    /// What both operations show.
    pub(super) fn members(&self, arn: &str, now: i64) -> Members {
        let Self { certificate, details, request } = self;
        let requested = request.as_ref().and_then(|request| request.names.first());
        let name = requested.or(details.as_ref().map(|details| &details.name));
        let facts = details.as_ref().map(|details| &details.facts);
        let came = facts.map(|_| certificate.imported);
        let (kind, time, eligibility) = match request {
            Some(_) if facts.is_some() => ("AMAZON_ISSUED", "IssuedAt", "ELIGIBLE"),
            Some(_) => ("AMAZON_ISSUED", "IssuedAt", "INELIGIBLE"),
            None => ("IMPORTED", "ImportedAt", "INELIGIBLE"),
        };
        Members::new()
            .set("CertificateArn", arn)
            .some("DomainName", name.cloned())
            .set("Status", self.status(now))
            .set("Type", kind)
            .set("CreatedAt", certificate.created)
            .some(time, came)
            .some("NotBefore", facts.map(|facts| facts.not_before))
            .some("NotAfter", facts.map(|facts| facts.not_after))
            .set("RenewalEligibility", eligibility)
    }

    /// What DescribeCertificate shows of a request.
    pub(super) fn add_request(&self, members: Members) -> Members {
        let Some(request) = &self.request else { return members };
        let status = match (&self.details, request.end) {
            (Some(_), _) => "SUCCESS",
            (None, None) => "PENDING_VALIDATION",
            (None, Some(_)) => "FAILED",
        };
        let validation = |name: &String| {
            // Terraform waits for a record; nobody looks it up.
            let record = json!({
                "Name": format!("_turnpike.{}.", name.trim_start_matches("*.")),
                "Type": "CNAME",
                "Value": "_turnpike.acm-validations.aws.",
            });
            json!({
                "DomainName": name,
                "ValidationDomain": name,
                "ValidationStatus": status,
                "ValidationMethod": request.validation,
                "ResourceRecord": record,
            })
        };
        let validations: Vec<Value> = request.names.iter().map(validation).collect();
        let options =
            json!({"CertificateTransparencyLoggingPreference": "ENABLED", "Export": "DISABLED"});
        members
            .set("DomainValidationOptions", validations)
            .set("Options", options)
            .some("FailureReason", request.problem.clone())
    }
}
