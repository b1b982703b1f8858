//! The context in which a page is rendered.

use turnpike_catalog::Catalog;
use turnpike_observe::clock::Clock;
use turnpike_sales::Sales;

use crate::host::Host;
use crate::limits::Limits;
use crate::request::Request;
use crate::session::{Jar, Reader};
use crate::site::Site;

/// One request to a site.
pub struct Visit<'a> {
    /// The request.
    pub request: &'a Request,
    /// The site, with its portal's ID and its publication.
    pub site: &'a Site,
    /// The cluster's documents.
    pub catalog: &'a Catalog,
    /// The time.
    pub clock: &'a Clock,
    /// The node.
    pub host: &'a dyn Host,
    /// Whether the site is a preview, which has no sign-in and no try-it.
    pub is_preview: bool,
    /// The portal's customers. Changes are audited with the client's address.
    pub(crate) sales: Sales,
    /// The signed-in customer, who is never suspended.
    pub(crate) reader: Option<Reader>,
    /// The node's rate limits.
    pub(crate) limits: &'a Limits,
}

impl Visit<'_> {
    /// The request's sealed cookies.
    pub(crate) fn jar(&self) -> Jar<'_> {
        let (request, catalog) = (self.request, self.catalog);
        Jar { request, portal: &self.site.portal, catalog, now: self.clock.seconds() }
    }
}
