//! Keys of portals, their products and pages, and their published sites.

use super::{Key, Prefix, keys, part};
use turnpike_model::portal::{EndpointPage, Portal, Product, ProductPage};
use turnpike_model::portal_site::{PortalDomain, Publication, SiteState, Slot};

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
    /// The custom domain names of published portals.
    portal_domains() -> Prefix<PortalDomain> = "portaldomains/";
    /// The claim of a published portal to a domain name.
    portal_domain(name: &str) -> Key<PortalDomain> = "portaldomains/{name}";
}

/// The state of one of a portal's sites.
pub fn portal_site(portal: &str, slot: Slot) -> Key<SiteState> {
    site_document(portal, slot, "state")
}

/// The content of one of a portal's sites.
pub fn portal_publication(portal: &str, slot: Slot) -> Key<Publication> {
    site_document(portal, slot, "content")
}

fn site_document<T>(portal: &str, slot: Slot, name: &str) -> Key<T> {
    let slot = if slot == Slot::Live { "live" } else { "preview" };
    Key::new(format!("portalsites/{}/{slot}/{name}", part(portal)))
}

/// Whether a key belongs to a portal's own document or to one of its sites.
pub fn is_of_portal_site(key: &str) -> bool {
    key.starts_with("portalsites/")
        || key.strip_prefix("portals/").is_some_and(|id| !id.contains('/'))
}
