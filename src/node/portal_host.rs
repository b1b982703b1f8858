//! The node's services for portals' sites.

use futures_util::future::LocalBoxFuture;

use super::portal_calls::PortalCalls;
use super::shared::Shared;
use turnpike_model::portal::EndpointPage;
use turnpike_portal::{Call, CallResponse, Host, Requirements, Unavailable};

/// The host of one portal thread.
pub(super) struct PortalHost {
    calls: PortalCalls,
}

impl PortalHost {
    /// Must run on the thread that uses the host.
    pub(super) fn new(shared: &Shared) -> Self {
        Self { calls: PortalCalls::new(shared) }
    }
}

impl Host for PortalHost {
    fn requirements(&self, page: &EndpointPage) -> Result<Requirements, Unavailable> {
        self.calls.requirements(page)
    }

    fn call<'a>(
        &'a self,
        page: &'a EndpointPage,
        call: Call,
    ) -> LocalBoxFuture<'a, Result<CallResponse, Unavailable>> {
        Box::pin(self.calls.call(page, call))
    }
}
