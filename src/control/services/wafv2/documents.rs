//! Finds resources in the catalog. Definitions can be large, so they are decoded outside its lock.

use super::Target;
use super::errors::{invalid, not_found};
use super::kinds::{self, KINDS, noun};
use turnpike_catalog::{Catalog, Edit, EncodedDocument, Key, Stored, keys};
use turnpike_control::Effect;
use turnpike_control::wire::Error;
use turnpike_model::waf::{Kind, Referenced, Resource, parse_arn};

pub(super) fn key(resource: &Resource) -> Key<Resource> {
    keys::waf_resource(resource.kind.as_str(), &resource.id)
}

pub(super) fn by_id(
    catalog: &Catalog,
    kind: Kind,
    id: &str,
) -> Result<Option<Stored<Resource>>, Error> {
    Ok(catalog.get(&keys::waf_resource(kind.as_str(), id))?)
}

pub(super) fn by_arn(catalog: &Catalog, arn: &str) -> Result<Option<Stored<Resource>>, Error> {
    let Some((kind, id)) = parse_arn(arn) else { return Ok(None) };
    Ok(by_id(catalog, kind, id)?.filter(|found| found.value.arn == arn))
}

pub(super) fn by_name(
    catalog: &Catalog,
    kind: Kind,
    name: &str,
) -> Result<Option<Resource>, Error> {
    let in_arn = format!("/{name}/");
    for document in all(catalog, kind).iter().filter(|it| it.mentions(&in_arn)) {
        let resource = document.read()?;
        if resource.name == name {
            return Ok(Some(resource));
        }
    }
    Ok(None)
}

/// All resources of a type, not yet decoded.
pub(super) fn all(catalog: &Catalog, kind: Kind) -> Vec<EncodedDocument<Resource>> {
    catalog.pick_all(&keys::waf_resources(kind.as_str()))
}

/// The resources that a resource references, directly or indirectly.
pub(super) fn referenced(catalog: &Catalog, resource: &Resource) -> Result<Referenced, Error> {
    resource.gather(|kind, id| Ok(by_id(catalog, kind, id)?.map(|found| found.value)))
}

/// The rule groups and web ACLs that reference a resource, directly or indirectly.
pub(super) fn dependents(catalog: &Catalog, resource: &Resource) -> Result<Vec<Resource>, Error> {
    let (mut found, mut arns) = (Vec::new(), vec![resource.arn.clone()]);
    for document in [Kind::RuleGroup, Kind::WebAcl].into_iter().flat_map(|it| all(catalog, it)) {
        if arns.iter().any(|arn| document.mentions(arn)) {
            let other = document.read()?;
            if other.references().into_iter().any(|arn| arns.iter().any(|known| known == arn)) {
                arns.extend((other.kind == Kind::RuleGroup).then(|| other.arn.clone()));
                found.push(other);
            }
        }
    }
    Ok(found)
}

/// Returns an edit that fails if any resource changes later. The edit protects decisions based
/// on later reads: unique names, quotas and references.
pub(super) fn unchanged(catalog: &Catalog) -> Edit {
    catalog.read(|documents| {
        let of_kind =
            |kind: Kind| Edit::new().unchanged(documents, &keys::waf_resources(kind.as_str()));
        KINDS.into_iter().map(of_kind).collect()
    })
}

impl Target<'_> {
    /// The type that the operation works on.
    pub(super) fn kind(&self) -> Kind {
        kinds::of_operation(self.context.operation())
    }

    /// The ARN that a resource gets if this call creates it.
    pub(super) fn new_arn(&self, kind: Kind, name: &str, id: &str) -> String {
        let own = self.context.arn(&format!("regional/{kind}/{name}/{id}"));
        let region = self.context.control.region_for(&self.context.call);
        turnpike_model::arn::in_region(&own, &region).unwrap_or(own)
    }

    /// Returns the ARN for the name and ID in these members. The resource may not exist.
    pub(super) fn arn_by(&self, kind: Kind, [name, id]: [&str; 2]) -> Result<String, Error> {
        let (name, id): (String, String) = (self.input.required(name)?, self.input.required(id)?);
        let found = by_id(self.catalog, kind, &id)?.filter(|found| found.value.name == name);
        Ok(found.map_or_else(|| self.new_arn(kind, &name, &id), |found| found.value.arn))
    }

    /// The ARN of the resource that the call names. Reads accept an ARN instead of a name and ID.
    pub(super) fn named_arn(&self) -> Result<String, Error> {
        match self.input.get("ARN")?.filter(|_| self.context.route.operation.effect == Effect::Read)
        {
            Some(arn) => Ok(arn),
            None => self.arn_by(self.kind(), ["Name", "Id"]),
        }
    }

    /// The resource of this type with this ARN.
    pub(super) fn find(&self, kind: Kind, arn: &str) -> Result<Stored<Resource>, Error> {
        if parse_arn(arn).is_none_or(|(found, _)| found != kind) {
            return Err(invalid(format!(
                "Invalid ARN '{arn}': expected {}.",
                self.new_arn(kind, "NAME", "ID")
            )));
        }
        by_arn(self.catalog, arn)?.ok_or_else(|| not_found(&format!("The {} {arn}", noun(kind))))
    }
}
