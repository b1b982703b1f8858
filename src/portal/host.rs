//! The work that a site delegates to its node.

use futures_util::future::LocalBoxFuture;

use crate::call::{Call, CallResponse, Requirements, Unavailable};
use turnpike_model::portal::EndpointPage;

/// The services of a node that sites use. Each portal thread has its own host.
pub trait Host {
    /// The credentials that the method of an endpoint page requires in its current deployment.
    fn requirements(&self, page: &EndpointPage) -> Result<Requirements, Unavailable>;

    /// Runs a call through the data plane, if it is routed to the method of an endpoint page.
    fn call<'a>(
        &'a self,
        page: &'a EndpointPage,
        call: Call,
    ) -> LocalBoxFuture<'a, Result<CallResponse, Unavailable>>;
}
