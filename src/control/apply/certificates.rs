//! The certificate of a host.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};

use crate::staged::{Staged, call_json};
use turnpike_api_file::{CertificateSource, HostSettings, digest};
use turnpike_catalog::keys;
use turnpike_control::wire::Error;
use turnpike_identity::pem;
use turnpike_model::arn::certificate_id;
use turnpike_model::certificate::{CertificateRequest, ImportedCertificate};
use turnpike_model::json::text;
use turnpike_model::service::ServiceHost;

/// The source of a certificate that an authority issues.
pub(crate) const ACME: &str = "ACME";

/// A certificate, and its request if an authority issues it.
type Certificate = (ImportedCertificate, Option<CertificateRequest>);

fn find(staged: &Staged<'_>, arn: Option<&str>) -> Result<Option<Certificate>, Error> {
    let Some(id) = arn.and_then(certificate_id) else { return Ok(None) };
    let requested = staged.value(&keys::certificate_request(id))?;
    Ok(staged.value(&keys::certificate(id))?.map(|found| (found, requested)))
}

/// Describes a stored certificate for a comparison.
pub(crate) fn stored(staged: &Staged<'_>, arn: Option<&str>) -> Result<Option<String>, Error> {
    Ok(find(staged, arn)?.map(|(certificate, requested)| match requested {
        Some(requested) if requested.end.is_some() => format!("{ACME}, which has failed"),
        Some(_) => ACME.to_owned(),
        None => format!("file {}", digest(&certificate.whole(), 8)),
    }))
}

/// Describes a file's certificate in the same way. One that a diff lacks is taken to be the `stored` one.
pub(crate) fn wanted(host: &HostSettings<'_>, stored: Option<&str>) -> Option<String> {
    match (host.source, host.certificate) {
        (CertificateSource::Outside, _) => None,
        (CertificateSource::Authority, _) => Some(ACME.to_owned()),
        (CertificateSource::File, Some(pem)) => Some(format!("file {}", digest(&pem, 8))),
        (CertificateSource::File, None) => {
            Some(stored.filter(|it| !it.starts_with(ACME)).unwrap_or("file").to_owned())
        }
    }
}

/// The request of a host's certificate, while an authority has not issued it.
pub(crate) fn awaited(
    staged: &Staged<'_>,
    own: &ServiceHost,
) -> Result<Option<CertificateRequest>, Error> {
    Ok(find(staged, own.certificate.as_deref())?
        .filter(|it| it.0.body.is_empty())
        .and_then(|it| it.1))
}

/// Imports or requests the files' certificate in the place of the host's.
pub(crate) async fn replace(
    staged: &Staged<'_>,
    host: &HostSettings<'_>,
    own: &mut ServiceHost,
) -> Result<(), Error> {
    let was_awaited = awaited(staged, own)?.is_some();
    let replaced = std::mem::replace(&mut own.certificate, obtain(staged, host).await?);
    // A certificate that was never issued has served nobody, and the one before it still does.
    match was_awaited {
        true => delete(staged, replaced).await?,
        false => own.former_certificate = replaced.or(own.former_certificate.take()),
    }
    attach(staged, host.name, own).await
}

/// Returns the ARN of the new certificate. A diff has no key to import.
async fn obtain(staged: &Staged<'_>, host: &HostSettings<'_>) -> Result<Option<String>, Error> {
    let name = host.name;
    let (action, input) = match host.certificate.zip(host.key) {
        _ if host.source == CertificateSource::Authority => {
            if !staged.control.settings.has_authority && !staged.control.signs_certificates() {
                return Err(Error::bad_request(format!(
                    "The nodes have no authority for the certificate of {name}. Set --acme-directory on the \
                     nodes, or give the domain a certificate and a key, or `tls: false` behind a proxy."
                )));
            }
            ("RequestCertificate", json!({"DomainName": name, "ValidationMethod": "DNS"}))
        }
        Some((given, key)) => {
            let all = pem::certificates(given.as_bytes()).unwrap_or_default();
            let (leaf, issuers) = all.split_at(all.len().min(1));
            let [certificate, chain] =
                [leaf, issuers].map(|it| BASE64.encode(pem::write_certificates(it)));
            let chain = Some(chain).filter(|it| !it.is_empty());
            (
                "ImportCertificate",
                json!({"Certificate": certificate, "CertificateChain": chain, "PrivateKey": BASE64.encode(key)}),
            )
        }
        None => return Ok(None),
    };
    let created =
        call_json(&staged.control, &format!("CertificateManager.{action}"), input).await?;
    Ok(Some(text(&created["CertificateArn"]).to_owned()))
}

/// Makes the domain name use the files' certificate, unless an authority still has to issue it.
pub(crate) async fn attach(
    staged: &Staged<'_>,
    name: &str,
    own: &mut ServiceHost,
) -> Result<(), Error> {
    own.is_pending = awaited(staged, own)?.is_some();
    if own.is_pending {
        return Ok(());
    } else if own.certificate.is_some() || own.former_certificate.is_some() {
        let key = keys::domain_name(name);
        let mut domain = staged.require(&key)?;
        if own.certificate.is_none() {
            // No operation removes a domain name's certificate.
            domain.regional_certificate.arn = None;
            staged.write(&key, &domain).await?;
        } else if domain.certificate_arns().next() != own.certificate.as_deref() {
            let body =
                json!({"domainNameConfigurations": [configuration(own.certificate.as_deref())]});
            staged.call("PATCH", &format!("/v2/domainnames/{name}"), body).await?;
        }
    }
    delete(staged, own.former_certificate.take()).await
}

/// A domain name's configuration with a certificate.
pub(crate) fn configuration(certificate: Option<&str>) -> Value {
    certificate.map_or(
        json!({"certificateName": "outside the cluster"}),
        |arn| json!({"certificateArn": arn}),
    )
}

/// A certificate that something else has come to use stays.
pub(crate) async fn delete(staged: &Staged<'_>, arn: Option<String>) -> Result<(), Error> {
    let Some(arn) = arn else { return Ok(()) };
    let input = json!({"CertificateArn": arn});
    let deleted = call_json(&staged.control, "CertificateManager.DeleteCertificate", input).await;
    deleted.map(drop).or_else(|error| if error.parts().0 < 500 { Ok(()) } else { Err(error) })
}
