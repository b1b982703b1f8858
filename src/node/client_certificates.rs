//! Finds when the certificates that the gateway presents to backends expire.

use std::collections::BTreeSet;

use turnpike_catalog::{Catalog, keys};
use turnpike_identity::certificate::{Facts, read_chain};
use turnpike_model::arn;

/// The ID and the expiry of each generated certificate, and of each ACM certificate that a stage
/// presents.
pub(super) fn expiries(catalog: &Catalog) -> Vec<(String, i64)> {
    let used = catalog.read(|documents| {
        // Most clusters have no certificates, and need no walk through their stages.
        if !documents.has_at_least(&keys::certificates(), 1) {
            return Vec::new();
        }
        let uses = documents.certificate_uses(":certificate/").unwrap_or_default();
        let ids: BTreeSet<_> =
            uses.iter().filter_map(|it| arn::certificate_id(&it.certificate)).collect();
        ids.into_iter().filter_map(|id| documents.pick(&keys::certificate(id))).collect()
    });
    let of_acm = used.into_iter().filter_map(|document| {
        let chain = read_chain(document.read().ok()?.body.as_bytes()).ok()?;
        Some((document.name().to_owned(), Facts::read(chain.first()?)?.not_after))
    });
    let generated = catalog.values(&keys::client_certificates()).unwrap_or_default();
    generated.into_iter().map(|it| (it.id.to_string(), it.expires)).chain(of_acm).collect()
}
