//! Which domain names use which certificates.

use std::collections::HashMap;

use turnpike_catalog::{Documents, Edit, EncodedDocument, keys};
use turnpike_control::Settings;
use turnpike_control::wire::Error;
use turnpike_model::arn;
use turnpike_model::rest::DomainName;

/// Domain names that may use the certificates whose ARNs have this text in them. Their documents
/// are looked at here and read by [`of`], when the catalog is no longer locked.
pub(super) fn candidates(
    documents: &Documents<'_>,
    text: &str,
) -> Vec<EncodedDocument<DomainName>> {
    let all = documents.piece(&keys::domain_names(), None, usize::MAX);
    all.into_iter().filter(|domain| domain.mentions(text)).collect()
}

/// The condition that no domain name has changed since `documents` was read.
pub(super) fn unchanged(documents: &Documents<'_>) -> Edit {
    Edit::new().unchanged(documents, &keys::domain_names())
}

/// ARNs of domain names, by the ARNs of the certificates that they use.
pub(super) fn of(
    settings: &Settings,
    domains: &[EncodedDocument<DomainName>],
) -> Result<HashMap<String, Vec<String>>, Error> {
    let mut uses: HashMap<String, Vec<String>> = HashMap::new();
    for domain in domains {
        let domain = domain.read()?;
        let name = arn::domain_name(&settings.region, &settings.account, &domain.label());
        for certificate in domain.certificate_arns() {
            let users = uses.entry(certificate.to_owned()).or_default();
            if !users.contains(&name) {
                users.push(name.clone());
            }
        }
    }
    Ok(uses)
}
