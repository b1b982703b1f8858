//! Passes a request to the page that serves its path.

use futures_util::future::LocalBoxFuture;
use http::StatusCode;

use crate::account::{self, Providers};
use crate::content::{downloads, home, product, search};
use crate::decoded::DecodedSites;
use crate::directory::Address;
use crate::host::Host;
use crate::limits::Limits;
use crate::request::Request;
use crate::response::Response;
use crate::session::Reader;
use crate::visit::Visit;
use crate::{layout, preview, try_it};
use turnpike_aws::client::issuers::Issuers;
use turnpike_catalog::Catalog;
use turnpike_mapping::query;
use turnpike_model::portal_site::Slot;
use turnpike_observe::clock::Clock;
use turnpike_sales::Sales;

/// The state that all of a node's portal threads share.
pub struct Portals {
    catalog: Catalog,
    clock: Clock,
    sales: Sales,
    providers: Providers,
    limits: Limits,
    sites: DecodedSites,
}

impl Portals {
    /// Creates the state of a node.
    pub fn new(catalog: Catalog, clock: Clock, sales: Sales, issuers: Issuers) -> Self {
        Self {
            catalog,
            clock,
            sales,
            providers: Providers::new(issuers),
            limits: Limits::default(),
            sites: DecodedSites::new(),
        }
    }

    /// Serves a request to a portal's host name.
    pub fn serve<'a>(
        &'a self,
        address: &'a Address,
        request: &'a Request,
        host: &'a dyn Host,
    ) -> LocalBoxFuture<'a, Response> {
        Box::pin(async move {
            let message = "No portal is published at this address, or its preview has expired.";
            let response = self.visit(address, request, host).await;
            response.unwrap_or_else(|| Response::plain(StatusCode::NOT_FOUND, message))
        })
    }

    async fn visit(
        &self,
        address: &Address,
        request: &Request,
        host: &dyn Host,
    ) -> Option<Response> {
        let (served, catalog, clock) = (address.0.as_ref()?, &self.catalog, &self.clock);
        let token = match served.slot {
            Slot::Live => None,
            Slot::Preview => {
                Some(preview::admit(request, &served.release, catalog, clock.seconds())?)
            }
        };
        let site = &*self.sites.get(served, catalog, host).await?;
        let (sales, limits) = (self.sales.for_client(request.client), &self.limits);
        let (is_preview, reader) = (token.is_some(), None);
        let mut visit =
            Visit { request, site, catalog, clock, host, is_preview, sales, reader, limits };
        if !is_preview {
            let reader = Reader::find(visit.jar(), &visit.sales, &site.publication);
            visit.reader = reader.filter(Reader::is_active);
        }
        let response = self.route(&visit).await;
        Some(match token {
            Some(token) => preview::mark(response, request, &token),
            None => response,
        })
    }

    async fn route(&self, visit: &Visit<'_>) -> Response {
        let request = visit.request;
        let segments: Vec<&str> = request.path.split('/').filter(|it| !it.is_empty()).collect();
        let is_live = !visit.is_preview;
        let is_locked =
            visit.site.publication.user_pool.is_some() && is_live && visit.reader.is_none();
        let response = match (request.method.as_str(), segments.as_slice()) {
            // The sign-in page needs the assets too.
            ("GET", ["assets", ..]) => visit.site.assets.serve(&request.path),
            (_, ["sign-in", path @ ..]) if is_live => {
                Some(account::serve_sign_in(visit, &self.providers, path).await)
            }
            _ if is_locked => {
                let next = query::encoded(&request.target());
                Some(Response::redirect(&format!("/sign-in?next={next}")))
            }
            (_, ["account", path @ ..]) if is_live => Some(account::serve(visit, path).await),
            ("GET", []) => Some(home::page(visit)),
            ("GET", ["search"]) => Some(search::page(visit)),
            ("GET", ["products", id]) => product::overview(visit, id),
            ("GET", ["products", id, "pages", page]) => product::page(visit, id, page),
            ("GET", ["products", id, "endpoints", page]) => {
                visit.site.endpoint(id, page).map(|found| try_it::page(visit, found))
            }
            ("POST", ["products", id, "endpoints", page]) => match visit.site.endpoint(id, page) {
                Some(found) => try_it::send(visit, found).await,
                None => None,
            },
            ("GET", ["products", id, "downloads", api, stage, name]) => {
                downloads::serve(visit, id, [api, stage, name]).await
            }
            _ => None,
        };
        response.unwrap_or_else(|| layout::not_found(visit))
    }
}
