//! Product pages: CreateProductPage, ListProductPages, GetProductPage, UpdateProductPage,
//! DeleteProductPage.

use serde_json::json;

use super::portal_parts::{MAX_BODY, MAX_NAME, MAX_PAGES, PAGES, object, text};
use super::{Target, date, room_in};
use turnpike_catalog::{Edit, keys};
use turnpike_control::wire::{Answer, Error, Members};
use turnpike_model::id::lowercase_alphanumeric;
use turnpike_model::portal::{ID_LENGTH, ProductPage};

impl Target<'_> {
    /// The page is in no display order before UpdatePortalProduct names it.
    pub(super) async fn create_product_page(&self, product: &str) -> Result<Answer, Error> {
        let page = self.given_page(lowercase_alphanumeric(ID_LENGTH))?;
        self.read(|documents| {
            self.find_product(documents, product)?;
            let pages = keys::product_pages(product);
            room_in("A portal product", documents, &pages, "product pages", MAX_PAGES)
        })?;
        let edit = Edit::new().require(&keys::portal_product(product));
        self.commit(edit.create(&keys::product_page(product, &page.id), &page)).await?;
        Ok(self.answer_page(201, product, &page))
    }

    /// Lists titles without texts, in the order of ids.
    pub(super) fn list_product_pages(&self, product: &str) -> Result<Answer, Error> {
        let found = self.list_below(&keys::product_pages(product), |documents| {
            self.find_product(documents, product)
        })?;
        self.page(
            found,
            |page| page.id.as_str(),
            |page| self.page_members(product, page).set("pageTitle", page.title.as_str()),
        )
    }

    /// An unknown product is reported before an unknown page.
    pub(super) fn get_product_page(&self, product: &str, id: &str) -> Result<Answer, Error> {
        let found = self.find_page(product, &keys::product_page(product, id), id)?;
        Ok(self.answer_page(200, product, &found.value))
    }

    /// Title and text are replaced together.
    pub(super) async fn update_product_page(
        &self,
        product: &str,
        id: &str,
    ) -> Result<Answer, Error> {
        if !self.body.has("displayContent") {
            return self.get_product_page(product, id);
        }
        let key = keys::product_page(product, id);
        let found = self.find_page(product, &key, id)?;
        let changed = self.given_page(id.to_owned())?;
        self.commit(Edit::new().update(&key, &found, &changed)).await?;
        Ok(self.answer_page(200, product, &changed))
    }

    /// The product's display order loses the page.
    pub(super) async fn delete_product_page(
        &self,
        product: &str,
        id: &str,
    ) -> Result<Answer, Error> {
        let edit = self.without_page(product, &keys::product_page(product, id), id)?;
        self.commit(edit).await?;
        Ok(Answer::empty(204))
    }

    fn given_page(&self, id: String) -> Result<ProductPage, Error> {
        let content = object(self.body, "displayContent")?;
        Ok(ProductPage {
            id,
            title: text(&content, "title", &(1..=MAX_NAME))?,
            body: text(&content, "body", &(1..=MAX_BODY))?,
            modified: self.control.clock.seconds(),
        })
    }

    fn answer_page(&self, status: u16, product: &str, page: &ProductPage) -> Answer {
        let content = json!({"body": page.body, "title": page.title});
        Answer::json(status, self.page_members(product, page).set("displayContent", content))
    }

    fn page_members(&self, product: &str, page: &ProductPage) -> Members {
        Members::new()
            .set("lastModified", date(page.modified))
            .set("productPageArn", self.page_arn(product, PAGES, &page.id))
            .set("productPageId", page.id.as_str())
    }
}
