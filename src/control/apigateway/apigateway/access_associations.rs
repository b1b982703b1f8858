//! Access associations: CreateDomainNameAccessAssociation, GetDomainNameAccessAssociations,
//! DeleteDomainNameAccessAssociation, RejectDomainNameAccessAssociation.

use super::Target;
use super::domain_name_lookup;
use super::tagging::{self, Shown};
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Members, Page};
use turnpike_model::arn::{self, Taggable};
use turnpike_model::rest::{AccessAssociation, name_in_label};

/// AWS's message for an association that there isn't.
pub(super) const MISSING: &str = "Invalid domain name access association identifier specified";
/// Maximum number of access associations.
const MAX_ASSOCIATIONS: u64 = 1000;
const MAX_SOURCE: usize = 64;

impl Target<'_> {
    /// Writes the association under its ARN, which is made of the domain name and the endpoint: the
    /// same pair a second time is a conflict.
    pub(super) async fn create_domain_name_access_association(&self) -> Result<Answer, Error> {
        let domain = self.body.required("domainNameArn", "Domain name ARN must be specified")?;
        let label = self.private_label(&domain)?;
        let source = self
            .body
            .required("accessAssociationSource", "Access association source must be specified")?;
        if !is_endpoint(&source) {
            return Err(Error::bad_request(format!(
                "Invalid VPC endpoint identifier specified: {source}"
            )));
        }
        let (region, account) = (&self.control.settings.region, &self.control.settings.account);
        let association = AccessAssociation {
            arn: arn::access_association(region, account, &label, &source),
            domain_arn: arn::domain_name(region, account, &label),
            source,
            tags: tagging::read(self.body)?,
        };
        let key = keys::access_association(&association.arn);
        let edit = self.read(|documents| {
            domain_name_lookup::find(documents, &label)?;
            if documents.exists(&key) {
                return Err(Error::conflict("Domain name access association already exists"));
            }
            if documents.count(&keys::access_associations()) >= MAX_ASSOCIATIONS {
                return Err(Error::limit_exceeded(format!(
                    "There may be at most {MAX_ASSOCIATIONS} domain name access associations"
                )));
            }
            check_unique(documents, &label, &association.source)?;
            Ok(Edit::new().unchanged(documents, &keys::access_associations()))
        })?;
        let edit = edit.create(&key, &association).require(&keys::domain_name(&label));
        self.publish(edit).await?;
        Ok(Answer::json(201, members(&association)))
    }

    /// Pages are in the order of ARNs. With `resourceOwner=OTHER_ACCOUNTS` the list is empty: there
    /// is one account.
    pub(super) fn get_domain_name_access_associations(&self) -> Result<Answer, Error> {
        let page = Page::read(self.call)?;
        if self.owner_is_another() {
            return Ok(Answer::list(Vec::new(), None));
        }
        let mut found = self.list(&keys::access_associations())?;
        // In a key a slash is written otherwise, so that the order of keys is another.
        found.sort_by(|one, other| one.arn.cmp(&other.arn));
        Ok(page.list(found, |association| &association.arn, members))
    }

    /// Removes the association alone; its domain name stays.
    pub(super) async fn delete_domain_name_access_association(
        &self,
        arn: &str,
    ) -> Result<Answer, Error> {
        let found = self.read(|documents| find(documents, arn))?;
        self.publish(Edit::new().delete(&keys::access_association(arn), &found)).await?;
        Ok(Answer::empty(202))
    }

    /// Whoever owns the domain name ends an association that another account made; here both are
    /// one.
    pub(super) async fn reject_domain_name_access_association(&self) -> Result<Answer, Error> {
        let required = |name: &str, missing: &str| {
            self.call.non_empty(name).ok_or_else(|| Error::bad_request(missing))
        };
        let arn = required(
            "domainNameAccessAssociationArn",
            "Domain name access association ARN must be specified",
        )?;
        let domain = required("domainNameArn", "Domain name ARN must be specified")?;
        let label = self.private_label(&domain)?;
        let found = self.read(|documents| {
            domain_name_lookup::find(documents, &label)?;
            find(documents, &arn)
        })?;
        if !found.value.is_of(&label) {
            return Err(Error::not_found(MISSING));
        }
        self.publish(Edit::new().delete(&keys::access_association(&arn), &found)).await?;
        Ok(Answer::empty(202))
    }

    /// The label of the private domain name of this cluster that an ARN names.
    fn private_label(&self, text: &str) -> Result<String, Error> {
        let label = label_in(text)?;
        if !self.control.is_local(self.call, text) {
            return Err(Error::not_found("Invalid domain name identifier specified"));
        }
        Ok(label)
    }
}

/// Ends all associations of a domain name that is deleted.
pub(super) fn release(documents: &Documents<'_>, label: &str, edit: Edit) -> Result<Edit, Error> {
    let all = keys::access_associations();
    let found = documents.list(&all)?;
    let ended =
        found.iter().map(|found| &found.value).filter(|association| association.is_of(label));
    Ok(ended.fold(edit.unchanged(documents, &all), |edit, association| {
        edit.discard(&keys::access_association(&association.arn))
    }))
}

fn find(documents: &Documents<'_>, arn: &str) -> Result<Stored<AccessAssociation>, Error> {
    documents.get(&keys::access_association(arn))?.ok_or_else(|| Error::not_found(MISSING))
}

/// Rejects a VPC endpoint that reaches another private domain name with the same name: its requests
/// would be ambiguous.
fn check_unique(documents: &Documents<'_>, label: &str, source: &str) -> Result<(), Error> {
    let all = documents.piece(&keys::access_associations(), None, usize::MAX);
    for other in all.iter().filter(|other| other.mentions(source)) {
        let other = other.read()?;
        let name = name_in_label(label);
        if other.source == source && other.label().is_some_and(|it| name_in_label(&it) == name) {
            return Err(Error::conflict(format!(
                "VPC endpoint {source} is already associated with another private domain name \
                 {name}. Delete that association, or use a different VPC endpoint."
            )));
        }
    }
    Ok(())
}

/// The label of the private domain name that an ARN names.
fn label_in(text: &str) -> Result<String, Error> {
    match Taggable::parse(text) {
        Some(Taggable::DomainName(label)) if label.contains('+') => Ok(label),
        Some(Taggable::DomainName(_)) => Err(Error::bad_request(
            "Domain name access associations are for private domain names only.",
        )),
        _ => Err(Error::bad_request("Invalid ARN specified in the request")),
    }
}

/// Whether a text is the id of a VPC endpoint.
fn is_endpoint(text: &str) -> bool {
    let id = text.strip_prefix("vpce-").unwrap_or_default();
    (1..=MAX_SOURCE).contains(&id.len()) && id.bytes().all(|byte| byte.is_ascii_alphanumeric())
}

fn members(association: &AccessAssociation) -> Members {
    let members = Members::new()
        .set("domainNameAccessAssociationArn", association.arn.as_str())
        .set("domainNameArn", association.domain_arn.as_str())
        .set("accessAssociationSourceType", "VPCE")
        .set("accessAssociationSource", association.source.as_str());
    tagging::show(members, &association.tags, Shown::UnlessEmpty)
}
