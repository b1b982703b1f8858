//! The node's services for portals' sites.

use super::shared::Shared;
use turnpike_portal::Host;

/// The host of one portal thread.
pub(super) struct PortalHost {}

impl PortalHost {
    /// Must run on the thread that uses the host.
    pub(super) fn new(_shared: &Shared) -> Self {
        Self {}
    }
}

impl Host for PortalHost {}
