//! The context in which a page is rendered.

use turnpike_catalog::Catalog;
use turnpike_observe::clock::Clock;

use crate::host::Host;
use crate::request::Request;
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
}
