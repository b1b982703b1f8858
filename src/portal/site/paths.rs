//! The paths of a site's content. They contain IDs, so links survive renaming.

use turnpike_model::portal::ProductPage;
use turnpike_model::portal_site::{PublishedEndpoint, PublishedProduct, PublishedStage};

/// The path of a product's overview.
pub(crate) fn product(product: &PublishedProduct) -> String {
    format!("/products/{}", product.id)
}

/// The path of a Markdown page.
pub(crate) fn page(product: &PublishedProduct, page: &ProductPage) -> String {
    format!("/products/{}/pages/{}", product.id, page.id)
}

/// The path of an endpoint page.
pub(crate) fn endpoint(product: &PublishedProduct, endpoint: &PublishedEndpoint) -> String {
    format!("/products/{}/endpoints/{}", product.id, endpoint.page.id)
}

/// The path of one of a stage's downloads.
pub(crate) fn download(product: &PublishedProduct, stage: &PublishedStage, name: &str) -> String {
    format!("/products/{}/downloads/{}/{}/{name}", product.id, stage.api, stage.stage)
}
