//! Reads and writes documents as bytes, for the resources that AWS's operations cannot carry from
//! one cluster to another. Secrets are decrypted and encrypted on the way.

use std::collections::BTreeMap;

use super::{Catalog, Document, Edit, Error, Sealed, keys};
use turnpike_model::annotations::Annotations;
use turnpike_model::balancer::{LoadBalancer, TargetGroup};
use turnpike_model::http::{Api, Deployment, Stage};
use turnpike_model::portal::{EndpointPage, Portal, Product, ProductPage};
use turnpike_model::portal_site::{PortalDomain, Publication, SiteState};
use turnpike_model::rest::{KeyLink, Strings};
use turnpike_model::service::{ServiceDeployment, ServiceRecord};
use turnpike_model::waf::Association;

/// Maximum number of documents, and approximate maximum of their bytes, that one page reads.
const PAGE_DOCUMENTS: usize = 500;
const PAGE_BYTES: usize = 2 << 20;
/// Maximum number of names of one kind in the inventory.
const MAX_NAMES: usize = 10_000;
/// The folders in which the second segment of a key is still part of the kind.
const GROUPS: [&str; 6] =
    ["acls/", "acme/", "balancers/", "identity/", "logdeliveries/", "logpolicies/"];

/// Documents by key, and the key after which the next page starts.
pub type ExportedPage = (Vec<(String, Vec<u8>)>, Option<String>);

/// The test for the bytes of a document that can be exported and imported. `None` for other kinds:
/// undelivered events and previews stay behind.
fn validator(key: &str) -> Option<fn(&[u8]) -> bool> {
    fn decodes<T: Document>(bytes: &[u8]) -> bool {
        T::decode(bytes).is_ok()
    }
    Some(match key.split('/').collect::<Vec<_>>()[..] {
        ["apikeylinks", _] => decodes::<KeyLink>,
        ["apis" | "restapis", _, "annotations"] | ["apis" | "restapis", _, "annotations", _] => {
            decodes::<Annotations>
        }
        // AWS's operations check the other kinds of API, so only services come this way.
        ["apis", _] => |bytes| Api::decode(bytes).is_ok_and(|it| it.file.is_some()),
        ["apis", _, "deployments", _] => decodes::<Deployment>,
        ["apis", _, "snapshots", _] => decodes::<ServiceDeployment>,
        ["apis", _, "stages", _] => {
            |bytes| Stage::decode(bytes).is_ok_and(|it| it.service.is_some())
        }
        ["acls", "stages", _] => decodes::<Association>,
        ["services", _] => decodes::<ServiceRecord>,
        ["servicecredentials", _] => |_| true,
        ["balancers", "groups", _] => decodes::<TargetGroup>,
        ["balancers", "loadbalancers", _] => decodes::<LoadBalancer>,
        ["balancertags", _] => decodes::<Strings>,
        ["portaldomains", _] => decodes::<PortalDomain>,
        ["portalproducts", _] => decodes::<Product>,
        ["portalproducts", _, "endpoints", _] => decodes::<EndpointPage>,
        ["portalproducts", _, "pages", _] => decodes::<ProductPage>,
        ["portals", _] => decodes::<Portal>,
        ["portalsites", _, "live", "content"] => decodes::<Publication>,
        ["portalsites", _, "live", "state"] => decodes::<SiteState>,
        ["sales", "portals", _, "outbox" | "deliveryerror" | "signinerror", ..] => return None,
        ["sales", _, ..] => |_| true,
        _ => return None,
    })
}

impl Catalog {
    /// Reads one page of the transferable documents whose keys start with `prefix`.
    pub fn export_documents(&self, prefix: &str, after: &str) -> Result<ExportedPage, Error> {
        let mut size = 0;
        let found: Vec<_> = self.read(|all| {
            let page = all.view.scan_after(prefix, after).take(PAGE_DOCUMENTS);
            let fitting = page.take_while(|(_, document)| {
                let has_room = size < PAGE_BYTES;
                size += document.value.len();
                has_room
            });
            fitting.collect()
        });
        let is_full = found.len() == PAGE_DOCUMENTS || size >= PAGE_BYTES;
        let position = found.last().filter(|_| is_full).map(|(key, _)| key.to_string());
        let mut documents = Vec::new();
        for (key, document) in found.iter().filter(|(key, _)| validator(key).is_some()) {
            let conversion = self.read(|all| all.conversion(key, &document.value));
            let converted = conversion.and_then(|it| it.apply(&document.value).ok()?.bytes);
            let mut bytes = converted.unwrap_or_else(|| document.value.to_vec());
            if keys::sealed(key).is_some() {
                let secret = Sealed::decode(&bytes).ok().and_then(|sealed| self.unseal(&sealed));
                let unreadable = || {
                    Error::Invalid(format!("The secret {key} cannot be decrypted. Set it again."))
                };
                bytes = secret.ok_or_else(unreadable)?;
            }
            documents.push((key.to_string(), bytes));
        }
        Ok((documents, position))
    }

    /// The edit that writes an exported document, or deletes it if there are no bytes. The caller
    /// must validate documents below `sales/`, whose types the catalog does not know.
    pub fn import_document(&self, key: &str, bytes: Option<Vec<u8>>) -> Result<Edit, Error> {
        let invalid = |reason: &str| Error::Invalid(format!("The document {key:.200} {reason}."));
        let is_valid =
            validator(key).ok_or_else(|| invalid("is not of a kind that can be imported"))?;
        let Some(content) = &bytes else { return Ok(Edit::new().set_encoded(key, None)) };
        if let Some(key) = keys::sealed(key) {
            return Ok(Edit::new().put(&key, &self.seal(content)));
        }
        // The portal would take over the name's requests.
        if let Some(name) = key.strip_prefix("portaldomains/")
            && self.read(|all| all.exists(&keys::domain_name(name)))
        {
            return Err(invalid("claims a custom domain name of APIs"));
        }
        if !is_valid(content) {
            return Err(invalid("is not valid. Import it as ExportDocuments has returned it"));
        }
        Ok(Edit::new().set_encoded(key, bytes))
    }

    /// Lists each kind of document that the catalog has. For the `named` kinds, it lists the names of
    /// the resources too.
    pub fn inventory(&self, named: &[&str]) -> BTreeMap<String, Vec<String>> {
        let mut kinds = BTreeMap::new();
        let mut after = String::new();
        while let Some((key, _)) = self.read(|all| all.view.scan_after("", &after).next()) {
            if keys::is_usage_permission(&key) {
                after = key.to_string();
                continue;
            }
            let segments = if GROUPS.iter().any(|group| key.starts_with(group)) { 2 } else { 1 };
            let kind = key.split('/').take(segments).collect::<Vec<_>>().join("/");
            let prefix = format!("{kind}/");
            let limit = if named.contains(&kind.as_str()) { MAX_NAMES } else { 0 };
            let names = self.read(|all| {
                all.view
                    .children(&prefix)
                    .take(limit)
                    .map(|(key, _)| key[prefix.len()..].to_owned())
                    .collect()
            });
            // `0` is the character after `/`, so this skips everything of the kind.
            after = format!("{kind}0");
            kinds.insert(kind, names);
        }
        kinds
    }
}
