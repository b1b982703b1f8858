//! Keys of portals, their products and pages.

use super::{Key, Prefix, keys};
use turnpike_model::portal::{EndpointPage, Portal, Product, ProductPage};

keys! {
    /// All portals.
    portals() -> Prefix<Portal> = "portals/";
    /// A portal.
    portal(id: &str) -> Key<Portal> = "portals/{id}";
    /// All portal products.
    portal_products() -> Prefix<Product> = "portalproducts/";
    /// A portal product.
    portal_product(id: &str) -> Key<Product> = "portalproducts/{id}";
    /// The product pages of a product.
    product_pages(product: &str) -> Prefix<ProductPage> = "portalproducts/{product}/pages/";
    /// A product page.
    product_page(product: &str, id: &str) -> Key<ProductPage>
        = "portalproducts/{product}/pages/{id}";
    /// The REST endpoint pages of a product.
    endpoint_pages(product: &str) -> Prefix<EndpointPage> = "portalproducts/{product}/endpoints/";
    /// A REST endpoint page.
    endpoint_page(product: &str, id: &str) -> Key<EndpointPage>
        = "portalproducts/{product}/endpoints/{id}";
}
