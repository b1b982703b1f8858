//! A publication, decoded once and prepared for serving.

use turnpike_model::portal_site::{
    Publication, PublishedEndpoint, PublishedProduct, PublishedStage,
};

use crate::assets::Assets;

/// A published or previewed site.
pub struct Site {
    /// The portal's ID.
    pub portal: String,
    /// The settings and the content.
    pub publication: Publication,
    pub(crate) assets: Assets,
}

/// An endpoint page with its product and its stage.
#[derive(Clone, Copy)]
pub struct Endpoint<'a> {
    /// The product that contains the page.
    pub product: &'a PublishedProduct,
    /// The page and its title.
    pub published: &'a PublishedEndpoint,
    /// The stage, whose document describes the page's operation.
    pub stage: &'a PublishedStage,
}

impl Site {
    pub(crate) fn new(portal: String, publication: Publication) -> Self {
        Self { portal, assets: Assets::new(&publication), publication }
    }

    /// Finds a product by its ID.
    pub fn product(&self, id: &str) -> Option<&PublishedProduct> {
        self.publication.products.iter().find(|product| product.id == id)
    }

    /// Finds an endpoint page by the IDs in its path.
    pub fn endpoint(&self, product: &str, page: &str) -> Option<Endpoint<'_>> {
        let product = self.product(product)?;
        let published = product.endpoints().find(|it| it.page.id == page)?;
        Some(Endpoint { product, published, stage: product.stage_of(&published.page)? })
    }
}

impl Endpoint<'_> {
    /// The path of the page.
    pub fn href(&self) -> String {
        endpoint_href(self.product, self.published)
    }
}

/// The path of a product's overview.
pub(crate) fn product_href(product: &PublishedProduct) -> String {
    format!("/products/{}", product.id)
}

/// The path of an endpoint page.
pub(crate) fn endpoint_href(product: &PublishedProduct, endpoint: &PublishedEndpoint) -> String {
    format!("{}/endpoints/{}", product_href(product), endpoint.page.id)
}
