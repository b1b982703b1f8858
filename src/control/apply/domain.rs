//! A service's domain name and its certificate.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};

use crate::messages::ApplyRequest;
use crate::staged::{Staged, call_json};
use turnpike_api_file::{Environment, SettingDifference, digest};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::Error;
use turnpike_model::arn::certificate_id;
use turnpike_model::certificate::{CertificateRequest, ImportedCertificate};
use turnpike_model::json::text;
use turnpike_model::service::{ServiceDomain, ServiceRecord};
use turnpike_model::waf::Association;

/// The source of a certificate that an authority issues.
const ACME: &str = "ACME";

/// A certificate, and its request if an authority issues it.
type Certificate = (ImportedCertificate, Option<CertificateRequest>);

/// Gives the service the file's domain name. Returns the change of the certificate, if there is one.
pub(crate) async fn write(
    staged: &Staged<'_>,
    (file, request): (&Environment, &ApplyRequest),
    record: &mut ServiceRecord,
) -> Result<Option<SettingDifference>, Error> {
    if record.domain.as_ref().map(|it| it.name.as_str()) != file.domain() {
        remove(staged, record).await?;
    }
    let Some(name) = file.domain() else { return Ok(None) };
    let mut own = match record.domain.take() {
        Some(own) => own,
        None => claim(staged, record, name).await?,
    };
    let found = certificate(staged, own.certificate.as_deref())?;
    let before = found.as_ref().map(|(certificate, requested)| match requested {
        Some(requested) if requested.end.is_some() => format!("{ACME}, which has failed"),
        Some(_) => ACME.to_owned(),
        None => format!("file {}", digest(&certificate.whole(), 8)),
    });
    let given = request.certificate.as_ref().filter(|_| file.certificate().is_some());
    let after =
        given.map(|it| format!("file {}", digest(&(it.certificate.clone() + &it.chain), 8)));
    let after = after.or(file.uses_acme().then(|| ACME.to_owned()));
    if before != after {
        let replaced =
            std::mem::replace(&mut own.certificate, obtain(staged, (file, request), name).await?);
        // A certificate that was never issued has served nobody, and the one before it still does.
        match found.is_some_and(|it| it.0.body.is_empty()) {
            true => delete_certificate(staged, replaced).await?,
            false => own.former_certificate = replaced.or(own.former_certificate),
        }
    }
    record.domain = Some(own);
    attach(staged, record).await?;
    Ok((before != after).then(|| SettingDifference::new("domain.certificate", before, after)))
}

/// Creates a domain name, or takes one that leads only to the service.
async fn claim(
    staged: &Staged<'_>,
    record: &ServiceRecord,
    name: &str,
) -> Result<ServiceDomain, Error> {
    let catalog = &staged.control.catalog;
    let mappings = catalog.values(&keys::base_path_mappings(name))?;
    if staged.get(&keys::domain_name(name))?.is_none() {
        let body = json!({"domainName": name, "domainNameConfigurations": [configuration(None)]});
        staged.call("POST", "/v2/domainnames", body).await?;
        let body = json!({"apiId": record.api, "stage": record.stage});
        staged.call("POST", &format!("/v2/domainnames/{name}/apimappings"), body).await?;
    } else if !matches!(&mappings[..], [only] if only.api == record.api && only.base_path.is_empty())
    {
        let owner = staged.value(&keys::file_owner(keys::domain_name(name).as_str()))?;
        let user = owner.map_or("exists already".to_owned(), |it| {
            format!("belongs to the service {}", it.service)
        });
        return Err(Error::conflict(format!(
            "The domain name {name} {user}. Use another one, or remove it there."
        )));
    }
    Ok(ServiceDomain { name: name.to_owned(), certificate: None, former_certificate: None })
}

/// Imports or requests the file's certificate, and returns its ARN. A diff has no key to import.
async fn obtain(
    staged: &Staged<'_>,
    (file, request): (&Environment, &ApplyRequest),
    name: &str,
) -> Result<Option<String>, Error> {
    let (action, input) = match request
        .certificate
        .as_ref()
        .zip(request.secrets.certificate_key.as_ref())
    {
        _ if file.uses_acme() => {
            if !staged.control.settings.has_authority && !staged.control.signs_certificates() {
                return Err(Error::bad_request(format!(
                    "The nodes have no authority for the certificate of {name}. Set --acme-directory on the \
                     nodes, or give the domain a certificate and a key, or `tls: false` behind a proxy."
                )));
            }
            ("RequestCertificate", json!({"DomainName": name, "ValidationMethod": "DNS"}))
        }
        Some((given, key)) if file.certificate().is_some() => {
            let [certificate, chain, key] =
                [&given.certificate, &given.chain, key].map(|it| BASE64.encode(it));
            let chain = Some(chain).filter(|it| !it.is_empty());
            (
                "ImportCertificate",
                json!({"Certificate": certificate, "CertificateChain": chain, "PrivateKey": key}),
            )
        }
        Some(_) | None => return Ok(None),
    };
    let created =
        call_json(&staged.control, &format!("CertificateManager.{action}"), input).await?;
    Ok(Some(text(&created["CertificateArn"]).to_owned()))
}

/// Makes the domain name use the file's certificate, unless an authority still has to issue it.
/// Returns the request in that case.
pub(crate) async fn attach(
    staged: &Staged<'_>,
    record: &mut ServiceRecord,
) -> Result<Option<CertificateRequest>, Error> {
    let Some(own) = &mut record.domain else { return Ok(None) };
    if let Some((_, requested)) =
        certificate(staged, own.certificate.as_deref())?.filter(|it| it.0.body.is_empty())
    {
        return Ok(requested);
    }
    if own.certificate.is_some() || own.former_certificate.is_some() {
        let key = keys::domain_name(&own.name);
        let mut domain = staged.require(&key)?;
        if own.certificate.is_none() {
            // No operation removes a domain name's certificate.
            domain.regional_certificate.arn = None;
            staged.write(&key, &domain).await?;
        } else if domain.certificate_arns().next() != own.certificate.as_deref() {
            let body =
                json!({"domainNameConfigurations": [configuration(own.certificate.as_deref())]});
            staged.call("PATCH", &format!("/v2/domainnames/{}", own.name), body).await?;
        }
    }
    delete_certificate(staged, own.former_certificate.take()).await.map(|()| None)
}

/// Deletes the service's domain name with its certificates.
pub(crate) async fn remove(staged: &Staged<'_>, record: &mut ServiceRecord) -> Result<(), Error> {
    let Some(ServiceDomain { name, certificate, former_certificate }) = record.domain.take() else {
        return Ok(());
    };
    let mappings = staged.control.catalog.values(&keys::base_path_mappings(&name))?;
    if let Some(other) = mappings.iter().find(|it| it.api != record.api) {
        let api = &other.api;
        return Err(Error::conflict(format!(
            "The domain name {name} also leads to the API {api}. Remove that mapping first."
        )));
    }
    staged.call("DELETE", &format!("/v2/domainnames/{name}"), Value::Null).await?;
    delete_certificate(staged, certificate).await?;
    delete_certificate(staged, former_certificate).await
}

/// Gives a renamed stage the domain names and the web ACL of the former one.
pub(crate) async fn follow_stage(staged: &Staged<'_>, record: &ServiceRecord) -> Result<(), Error> {
    let (Some(former), ServiceRecord { api, stage, .. }) = (&record.former_stage, record) else {
        return Ok(());
    };
    for mapping in staged.control.catalog.values(&keys::mappings_of_api(api))? {
        let path = format!("/v2/domainnames/{}/apimappings/{}", mapping.domain, mapping.id());
        staged.call("PATCH", &path, json!({"stage": stage})).await?;
    }
    let Some(association) = staged.value(&keys::waf_association(api, former))? else {
        return Ok(());
    };
    let moved = Association { stage: stage.clone(), ..association };
    staged.edit(Edit::new().put(&keys::waf_association(api, stage), &moved)).await
}

/// The value of `domain` for an export.
pub(crate) fn setting(staged: &Staged<'_>, own: &ServiceDomain) -> Result<Value, Error> {
    let name = &own.name;
    Ok(match certificate(staged, own.certificate.as_deref())? {
        None => json!({"name": name, "tls": false}),
        Some((_, Some(_))) => json!(name),
        Some((_, None)) => {
            json!({"name": name, "certificate": format!("{name}.pem"), "key": format!("{name}.key")})
        }
    })
}

fn configuration(certificate: Option<&str>) -> Value {
    certificate.map_or(
        json!({"certificateName": "outside the cluster"}),
        |arn| json!({"certificateArn": arn}),
    )
}

fn certificate(staged: &Staged<'_>, arn: Option<&str>) -> Result<Option<Certificate>, Error> {
    let Some(id) = arn.and_then(certificate_id) else { return Ok(None) };
    let requested = staged.value(&keys::certificate_request(id))?;
    Ok(staged.value(&keys::certificate(id))?.map(|found| (found, requested)))
}

/// A certificate that something else has come to use stays.
async fn delete_certificate(staged: &Staged<'_>, arn: Option<String>) -> Result<(), Error> {
    if let Some(arn) = arn {
        let deleted = call_json(
            &staged.control,
            "CertificateManager.DeleteCertificate",
            json!({"CertificateArn": arn}),
        )
        .await;
        deleted
            .map(drop)
            .or_else(|error| if error.parts().0 < 500 { Ok(()) } else { Err(error) })?;
    }
    Ok(())
}
