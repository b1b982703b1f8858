//! A publication, decoded once and prepared for serving.

use quick_cache::Weighter;
use quick_cache::sync::Cache;
use serde_json::Value;
use turnpike_model::portal::EndpointPage;
use turnpike_model::portal_site::{
    Publication, PublishedEndpoint, PublishedProduct, PublishedStage,
};

use crate::assets::Assets;
use crate::host::Download;
use crate::index::Index;
use crate::paths;

/// Maximum size of a site's cached downloads, in bytes.
const MAX_DOWNLOADS: u64 = 32 << 20;
/// The expected number of cached downloads. A small number keeps the cache in one shard.
const USUAL_DOWNLOADS: usize = 32;

/// A published or previewed site.
pub struct Site {
    /// The portal's ID.
    pub portal: String,
    /// The settings and the content.
    pub publication: Publication,
    pub(crate) assets: Assets,
    pub(crate) index: Index,
    /// Generated files, by their paths.
    pub(crate) downloads: Cache<String, Download, BySize>,
    /// The approximate memory of the publication and the index, in bytes.
    content: usize,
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
        let (assets, index) = (Assets::new(&publication), Index::new(&publication));
        let downloads = Cache::with_weighter(USUAL_DOWNLOADS, MAX_DOWNLOADS, BySize);
        let content = publication.products.iter().map(memory_of_product).sum::<usize>()
            + publication.logo.as_ref().map_or(0, |logo| 2 * logo.data.len())
            + index.memory();
        Self { portal, publication, assets, index, downloads, content }
    }

    /// The approximate memory, in bytes.
    pub(crate) fn memory(&self) -> u64 {
        self.content as u64 + self.downloads.weight()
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
        paths::endpoint(self.product, self.published)
    }
}

fn memory_of_product(product: &PublishedProduct) -> usize {
    let pages = product.pages.iter().chain(&product.overview).map(|page| page.body.len());
    let overrides = product.endpoints().flat_map(|it| it.page.overrides.values()).map(String::len);
    pages.chain(overrides).chain(product.stages.iter().map(|it| memory_of(&it.document))).sum()
}

/// The parser limits the nesting of a document, and thereby this recursion.
fn memory_of(value: &Value) -> usize {
    let member =
        |(name, value): (&String, &Value)| size_of::<Value>() + name.len() + memory_of(value);
    size_of::<Value>()
        + match value {
            Value::String(text) => text.len(),
            Value::Array(items) => items.iter().map(memory_of).sum(),
            Value::Object(members) => members.iter().map(member).sum(),
            Value::Null | Value::Bool(_) | Value::Number(_) => 0,
        }
}

/// Whether a stage belongs to a WebSocket API.
pub(crate) fn is_websocket(stage: &PublishedStage) -> bool {
    stage.document.get("x-turnpike-websocket").is_some()
}

/// The base URL in a page's override `endpoint`, which may end with the page's path.
pub(crate) fn base_url(page: &EndpointPage) -> Option<String> {
    let url = page.overrides.get("endpoint")?;
    let base = url.strip_suffix(page.path.as_str()).unwrap_or(url).trim_end_matches('/');
    Some(if base.contains("://") { base.to_owned() } else { format!("https://{base}") })
}

/// Weighs cached downloads by their size.
#[derive(Clone)]
pub(crate) struct BySize;

impl Weighter<String, Download> for BySize {
    fn weight(&self, _: &String, download: &Download) -> u64 {
        download.bytes.len() as u64
    }
}
