//! Finds the domain names, portals and stages that use certificates.

use std::collections::HashMap;

use turnpike_catalog::{CertificateUse, Documents, Edit, EncodedDocument, keys};
use turnpike_control::Settings;
use turnpike_control::wire::Error;
use turnpike_model::arn;
use turnpike_model::portal_site::PortalDomain;
use turnpike_model::rest::DomainName;

/// The resources that may use some certificates. [`of`] parses the domain names, when the catalog is
/// no longer locked.
pub(super) struct Candidates {
    domains: Vec<EncodedDocument<DomainName>>,
    portals: Vec<EncodedDocument<PortalDomain>>,
    stages: Result<Vec<CertificateUse>, turnpike_catalog::Error>,
}

/// Finds the resources that may use the certificates whose ARNs contain `text`.
pub(super) fn candidates(documents: &Documents<'_>, text: &str) -> Candidates {
    let mut domains = documents.piece(&keys::domain_names(), None, usize::MAX);
    domains.retain(|domain| domain.mentions(text));
    let portals = documents.piece(&keys::portal_domains(), None, usize::MAX);
    Candidates { domains, portals, stages: documents.certificate_uses(text) }
}

/// The condition that no domain name has changed since `documents` was read. Stages need no
/// condition: a stage that starts to use a certificate rewrites the certificate's document.
pub(super) fn unchanged(documents: &Documents<'_>) -> Edit {
    Edit::new()
        .unchanged(documents, &keys::domain_names())
        .unchanged(documents, &keys::portal_domains())
}

/// ARNs of domain names, portals and stages, by the ARNs of the certificates that they use.
pub(super) fn of(
    settings: &Settings,
    candidates: Candidates,
) -> Result<HashMap<String, Vec<String>>, Error> {
    let (region, mut uses) = (&settings.region, HashMap::<String, Vec<String>>::new());
    for domain in candidates.domains {
        let domain = domain.read()?;
        let name = arn::domain_name(region, &settings.account, &domain.label());
        for certificate in domain.certificate_arns() {
            let users = uses.entry(certificate.to_owned()).or_default();
            if !users.contains(&name) {
                users.push(name.clone());
            }
        }
    }
    for domain in candidates.portals {
        let PortalDomain { portal, certificate_arn } = domain.read()?;
        let (partition, account) = (arn::partition(region), &settings.account);
        let name = format!("arn:{partition}:apigateway:{region}:{account}:/portals/{portal}");
        uses.entry(certificate_arn).or_default().push(name);
    }
    for CertificateUse { api, stage, certificate, is_rest } in candidates.stages? {
        let (partition, apis) = (arn::partition(region), if is_rest { "restapis" } else { "apis" });
        let name = format!("arn:{partition}:apigateway:{region}::/{apis}/{api}/stages/{stage}");
        uses.entry(certificate).or_default().push(name);
    }
    Ok(uses)
}
