//! The flags of `turnpike serve` that restrict where integrations, issuers and webhooks may connect.

use clap::Args;

use crate::headings::{AUTHORIZATION, BACKENDS};
use turnpike_http::client::{Destinations, Network};

/// Restrictions on outgoing connections.
#[derive(Args)]
pub(crate) struct Outbound {
    /// Networks that integrations, token issuers and webhooks may use.
    ///
    /// Connections to all other networks are denied. Link-local addresses are denied unless an
    /// entry lies within the link-local range. The nodes' admin, metrics and cluster listeners are
    /// denied unless an entry names their port. Use the same value on all nodes.
    #[arg(long, help_heading = BACKENDS, env = "TURNPIKE_ALLOWED_DESTINATIONS",
        value_name = "NETWORK[:PORT]", value_delimiter = ',', default_value = Network::ALL)]
    allowed_destinations: Vec<Network>,
    /// Networks that integrations, token issuers and webhooks must not use.
    ///
    /// If an address is both allowed and denied, the more specific entry applies. If both are
    /// equally specific, the address is denied. Use the same value on all nodes.
    #[arg(long, help_heading = BACKENDS, env = "TURNPIKE_DENIED_DESTINATIONS",
        value_name = "NETWORK[:PORT]", value_delimiter = ',')]
    denied_destinations: Vec<Network>,
    /// Let the cluster's own integrations call private APIs.
    ///
    /// This applies when a node's address is in a private network. Anyone who can edit an API can
    /// then expose those private APIs.
    #[arg(long, help_heading = AUTHORIZATION, env = "TURNPIKE_INTEGRATIONS_REACH_PRIVATE_APIS")]
    pub(crate) integrations_reach_private_apis: bool,
}

impl Outbound {
    /// The rules that the flags describe.
    pub(crate) fn destinations(self) -> Destinations {
        Destinations::new(self.allowed_destinations, self.denied_destinations)
    }
}
