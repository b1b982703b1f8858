//! Finds a domain name that its certificate does not cover.

use super::Flaw;
use turnpike_catalog::{Catalog, keys};
use turnpike_control::Control;
use turnpike_identity::certificate::Facts;
use turnpike_identity::pem;
use turnpike_model::arn;
use turnpike_model::rest::{Certificate, DomainName};

/// Maximum number of a certificate's names in a message.
const MAX_NAMES: usize = 5;

/// Adds the mistakes of a domain name to the call's warnings.
pub(crate) fn warn_of_domain_name(control: &Control, domain: &DomainName) {
    for (problem, remedy) in flaws(&control.catalog, domain) {
        control.warn_of_mistake(&problem, &remedy);
    }
}

pub(super) fn flaws(catalog: &Catalog, domain: &DomainName) -> Vec<Flaw> {
    let name = domain.name.to_ascii_lowercase();
    let wildcard = name.split_once('.').map(|(_, parent)| format!("*.{parent}"));
    let mut flaws = Vec::new();
    for certificate in [&domain.certificate, &domain.regional_certificate] {
        let mut names = names(catalog, certificate).unwrap_or_default();
        if names.is_empty() || names.iter().any(|it| *it == name || Some(it) == wildcard.as_ref()) {
            continue;
        }
        names.truncate(MAX_NAMES);
        flaws.push((
            format!("the certificate of {name} is for {}, so clients reject it", names.join(", ")),
            "correct the domain name, or choose a certificate that covers it".to_owned(),
        ));
    }
    flaws.dedup();
    flaws
}

/// The names of a certificate that the cluster has, or has requested.
fn names(catalog: &Catalog, certificate: &Certificate) -> Option<Vec<String>> {
    let body = match certificate.arn.as_deref().and_then(arn::certificate_id) {
        Some(id) => {
            if let Some(request) = catalog.get(&keys::certificate_request(id)).ok()? {
                return Some(request.value.names);
            }
            catalog.get(&keys::certificate(id)).ok()??.value.body
        }
        None => certificate.uploaded.clone()?,
    };
    Some(Facts::read(pem::certificates(body.as_bytes()).ok()?.first()?)?.names)
}
