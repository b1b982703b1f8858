//! What portals, products and pages share: their ARNs, how products are found, and structures of
//! texts (docs/internals/aws/control-plane.md#portals).

use std::ops::RangeInclusive;

use super::changes::missing;
use super::{Target, find_named};
use turnpike_catalog::{Document, Documents, Edit, Key, Stored, keys};
use turnpike_control::wire::{Error, Input};
use turnpike_model::arn;
use turnpike_model::portal::Product;
use turnpike_model::rest::Strings;

/// The collection of product pages in ARNs.
pub(super) const PAGES: &str = "productpages";
/// The collection of REST endpoint pages in ARNs.
pub(super) const ENDPOINT_PAGES: &str = "productrestendpointpages";
/// Maximum number of a product's pages of each kind: AWS's quota.
pub(super) const MAX_PAGES: usize = 40;
/// Maximum length of a name or title, in characters, as the next two.
pub(super) const MAX_NAME: usize = 255;
/// Maximum length of a description.
pub(super) const MAX_DESCRIPTION: usize = 1024;
/// Maximum length of a page's text.
pub(super) const MAX_BODY: usize = 32_768;

/// The members of a structure of texts, each with the lengths that it may have.
pub(super) type Shape = [(&'static str, RangeInclusive<usize>)];

impl Target<'_> {
    /// The ARN of a path such as `portals/{id}`.
    pub(super) fn arn_at(&self, path: &str) -> String {
        let (region, account) = (&self.control.settings.region, &self.control.settings.account);
        format!("arn:{}:apigateway:{region}:{account}:/{path}", arn::partition(region))
    }

    /// The ARN of a product.
    pub(super) fn product_arn(&self, id: &str) -> String {
        self.arn_at(&format!("portalproducts/{id}"))
    }

    /// The ARN of a page in one of a product's two collections.
    pub(super) fn page_arn(&self, product: &str, collection: &str, id: &str) -> String {
        format!("{}/{collection}/{id}", self.product_arn(product))
    }

    /// A product; those of other accounts are never found.
    pub(super) fn find_product(
        &self,
        documents: &Documents<'_>,
        id: &str,
    ) -> Result<Stored<Product>, Error> {
        match self.call.parameter("resourceOwnerAccountId") {
            Some(owner) if owner != self.control.settings.account => Err(Error::not_found(
                format!("The account {owner:.20} has not shared any portal products"),
            )),
            _ => find_named(documents, &keys::portal_product(id), "PortalProduct", id),
        }
    }

    /// A page of either kind; an unknown product is reported first.
    pub(super) fn find_page<T: Document>(
        &self,
        product: &str,
        key: &Key<T>,
        id: &str,
    ) -> Result<Stored<T>, Error> {
        self.read(|documents| {
            self.find_product(documents, product)?;
            find_named(documents, key, "page", id)
        })
    }

    /// Deletes a page of either kind, and takes it out of its product's display order.
    pub(super) fn without_page<T: Document>(
        &self,
        product: &str,
        key: &Key<T>,
        id: &str,
    ) -> Result<Edit, Error> {
        let page = self.find_page(product, key, id)?;
        let found = self.read(|documents| self.find_product(documents, product))?;
        let mut changed = found.value.clone();
        if let Some(order) = &mut changed.order {
            order.overview.take_if(|page| page == id);
            order.pages.retain(|page| page != id);
            for (_, pages) in &mut order.sections {
                pages.retain(|page| page != id);
            }
        }
        Ok(Edit::new().delete(key, &page).update(&keys::portal_product(product), &found, &changed))
    }
}

/// The IDs of some ARNs. Each must be `prefix` and the ID of a document that exists, and be named
/// once; `edit` relies on their existing.
pub(super) fn ids_of<T>(
    documents: &Documents<'_>,
    arns: &[String],
    prefix: &str,
    key: impl Fn(&str) -> Key<T>,
    edit: &mut Edit,
) -> Result<Vec<String>, Error> {
    let mut ids = Vec::new();
    for arn in arns {
        let id = arn.strip_prefix(prefix).filter(|id| documents.exists(&key(id)));
        let id =
            id.ok_or_else(|| Error::bad_request(format!("Invalid ARN specified: {arn:.200}")))?;
        if ids.iter().any(|known| known == id) {
            return Err(Error::bad_request(format!("{arn} is specified more than once")));
        }
        *edit = std::mem::take(edit).require(&key(id));
        ids.push(id.to_owned());
    }
    Ok(ids)
}

/// A structure that must be there.
pub(super) fn object(input: &Input, name: &str) -> Result<Input, Error> {
    input.object(name)?.ok_or_else(|| missing(name))
}

/// A text that must be there, with one of these lengths in characters.
pub(super) fn text(
    input: &Input,
    name: &str,
    lengths: &RangeInclusive<usize>,
) -> Result<String, Error> {
    let text = input.text(name)?.ok_or_else(|| missing(name))?;
    match lengths.contains(&text.chars().count()) {
        true => Ok(text),
        false => Err(Error::bad_request(format!(
            "Invalid {name}, must have {} to {} characters.",
            lengths.start(),
            lengths.end()
        ))),
    }
}

/// The texts of a structure, all of which must be there.
pub(super) fn texts(input: &Input, shape: &Shape) -> Result<Strings, Error> {
    shape
        .iter()
        .map(|(name, lengths)| Ok(((*name).to_owned(), text(input, name, lengths)?)))
        .collect()
}

/// Reads a choice between `none` and the structure `name`.
pub(super) fn unless_none(choice: &Input, name: &str) -> Result<Option<Input>, Error> {
    match choice.has("none") == choice.has(name) {
        true => {
            Err(Error::bad_request(format!("Exactly one of '{name}' and 'none' must be specified")))
        }
        false => choice.object(name),
    }
}
