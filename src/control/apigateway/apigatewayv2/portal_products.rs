//! Portal products: CreatePortalProduct, ListPortalProducts, GetPortalProduct, UpdatePortalProduct,
//! DeletePortalProduct; and Put, Get and DeletePortalProductSharingPolicy.

use serde_json::json;

use super::changes::{Changes, not_one_of};
use super::portal_parts::{
    ENDPOINT_PAGES, MAX_DESCRIPTION, MAX_NAME, MAX_PAGES, PAGES, ids_of, text,
};
use super::{Target, date, room_in};
use crate::apigateway::tagging;
use crate::counts::check_count;
use crate::own_tags;
use turnpike_catalog::{Documents, Edit, Stored, keys};
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_identity::policy::{DocumentKind, check_document};
use turnpike_model::id::lowercase_alphanumeric;
use turnpike_model::portal::{DisplayOrder, ID_LENGTH, Product};
use turnpike_model::tags::TagHolder;

/// Maximum number of products: AWS's quota.
pub(super) const MAX_PRODUCTS: usize = 500;
/// Maximum length of a sharing policy, in characters.
const MAX_POLICY: usize = 307_200;

impl Target<'_> {
    /// The product has no pages yet.
    pub(super) async fn create_portal_product(&self) -> Result<Answer, Error> {
        let mut product = Product {
            id: lowercase_alphanumeric(ID_LENGTH),
            name: text(self.body, "displayName", &(1..=MAX_NAME))?,
            modified: self.control.clock.seconds(),
            tags: tagging::read(self.body)?,
            ..Product::default()
        };
        own_tags::admit_new(self.control, TagHolder::Product, &product.tags)?;
        Changes(self.body).text("description", &mut product.description, MAX_DESCRIPTION)?;
        let all = keys::portal_products();
        self.read(|documents| {
            room_in("An account", documents, &all, "portal products", MAX_PRODUCTS)
        })?;
        self.commit(Edit::new().create(&keys::portal_product(&product.id), &product)).await?;
        Ok(Answer::json(201, self.product_members(&product)))
    }

    /// Pages are in the order of ids. A cluster is one account: no other shares anything with it.
    pub(super) fn list_portal_products(&self) -> Result<Answer, Error> {
        let found = match self.call.parameter("resourceOwner").as_deref() {
            None | Some("SELF") => self.list(&keys::portal_products())?,
            Some("OTHER_ACCOUNTS" | "OTHER-ACCOUNTS") => Vec::new(),
            Some(_) => return Err(not_one_of("resourceOwner", &["SELF", "OTHER_ACCOUNTS"])),
        };
        self.page(found, |product| product.id.as_str(), |product| self.product_summary(product))
    }

    /// Unlike the list it shows the display order.
    pub(super) fn get_portal_product(&self, id: &str) -> Result<Answer, Error> {
        Ok(Answer::json(200, self.product_members(&self.product(id)?.value)))
    }

    /// A display order is replaced whole, and names pages of this product.
    pub(super) async fn update_portal_product(&self, id: &str) -> Result<Answer, Error> {
        let found = self.product(id)?;
        let mut changed = Product { modified: self.control.clock.seconds(), ..found.value.clone() };
        Changes(self.body).always("displayName", &mut changed.name, MAX_NAME)?;
        Changes(self.body).text("description", &mut changed.description, MAX_DESCRIPTION)?;
        let mut edit = Edit::new();
        if let Some(given) = self.body.object("displayOrder")? {
            changed.order =
                Some(self.read(|documents| self.display_order(documents, id, &given, &mut edit))?);
        }
        self.commit(edit.update(&keys::portal_product(id), &found, &changed)).await?;
        Ok(Answer::json(200, self.product_members(&changed)))
    }

    /// Its pages go with it, and portals lose it in the same commit.
    pub(super) async fn delete_portal_product(&self, id: &str) -> Result<Answer, Error> {
        let key = keys::portal_product(id);
        let edit = self.read(|documents| {
            let found = self.find_product(documents, id)?;
            let mut edit = Edit::new().delete(&key, &found).discard_below(&key);
            for portal in documents.list(&keys::portals())? {
                let mut changed = portal.value.clone();
                changed.products.retain(|product| product != id);
                if changed != portal.value {
                    edit = edit.update(&keys::portal(&changed.id), &portal, &changed);
                }
            }
            Ok(edit.unchanged(documents, &keys::portals()))
        })?;
        self.commit(edit).await?;
        Ok(Answer::empty(204))
    }

    /// The policy is checked and kept; it allows nobody anything.
    pub(super) async fn put_sharing_policy(&self, id: &str) -> Result<Answer, Error> {
        let policy = text(self.body, "policyDocument", &(1..=MAX_POLICY))?;
        check_document(&policy, DocumentKind::Resource).map_err(|why| {
            Error::bad_request(format!("Invalid policyDocument specified: {why}"))
        })?;
        self.share(id, Some(policy)).await?;
        Ok(Answer::json(200, Members::new()))
    }

    /// 404 if the product has none.
    pub(super) fn get_sharing_policy(&self, id: &str) -> Result<Answer, Error> {
        let policy = self.product(id)?.value.sharing_policy;
        let policy = policy.ok_or_else(|| {
            Error::not_found(format!("The portal product {id} has no sharing policy"))
        })?;
        Ok(Answer::json(200, json!({"policyDocument": policy, "portalProductId": id})))
    }

    /// A product without one is no error.
    pub(super) async fn delete_sharing_policy(&self, id: &str) -> Result<Answer, Error> {
        self.share(id, None).await?;
        Ok(Answer::empty(204))
    }

    async fn share(&self, id: &str, sharing_policy: Option<String>) -> Result<(), Error> {
        let found = self.product(id)?;
        let changed = Product { sharing_policy, ..found.value.clone() };
        self.commit(Edit::new().update(&keys::portal_product(id), &found, &changed)).await?;
        Ok(())
    }

    fn product(&self, id: &str) -> Result<Stored<Product>, Error> {
        self.read(|documents| self.find_product(documents, id))
    }

    /// Reads a display order; `edit` relies on the pages that it names.
    fn display_order(
        &self,
        documents: &Documents<'_>,
        product: &str,
        given: &Input,
        edit: &mut Edit,
    ) -> Result<DisplayOrder, Error> {
        let prefix = self.page_arn(product, PAGES, "");
        let mut named = |arns: &[String]| {
            ids_of(documents, arns, &prefix, |id| keys::product_page(product, id), edit)
        };
        let overview = named(given.text("overviewPageArn")?.as_slice())?.pop();
        let pages = named(&given.texts("productPageArns")?.unwrap_or_default())?;
        let contents = given.objects("contents")?;
        check_count("A portal product", contents.len(), MAX_PAGES, "sections")?;
        let prefix = self.page_arn(product, ENDPOINT_PAGES, "");
        let mut sections = Vec::new();
        for section in contents {
            let arns = section.texts("productRestEndpointPageArns")?.unwrap_or_default();
            let ids =
                ids_of(documents, &arns, &prefix, |id| keys::endpoint_page(product, id), edit)?;
            sections.push((text(&section, "sectionName", &(1..=MAX_NAME))?, ids));
        }
        Ok(DisplayOrder { overview, pages, sections })
    }

    fn product_summary(&self, product: &Product) -> Members {
        Members::new()
            .set("description", product.description.clone().unwrap_or_default())
            .set("displayName", product.name.as_str())
            .set("lastModified", date(product.modified))
            .set("portalProductArn", self.product_arn(&product.id))
            .set("portalProductId", product.id.as_str())
            .set("tags", json!(product.tags))
    }

    fn product_members(&self, product: &Product) -> Members {
        let arns = |collection: &str, ids: &[String]| -> Vec<String> {
            ids.iter().map(|id| self.page_arn(&product.id, collection, id)).collect()
        };
        let section = |(name, ids): &(String, Vec<String>)| {
            Members::new()
                .set("productRestEndpointPageArns", arns(ENDPOINT_PAGES, ids))
                .set("sectionName", name.as_str())
        };
        let order = product.order.as_ref().map(|order| {
            Members::new()
                .set("contents", order.sections.iter().map(section).collect::<Vec<_>>())
                .some("overviewPageArn", arns(PAGES, order.overview.as_slice()).pop())
                .set("productPageArns", arns(PAGES, &order.pages))
        });
        self.product_summary(product).some("displayOrder", order)
    }
}
