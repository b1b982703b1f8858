//! Clients, and the TLS settings for their connections.

pub mod http1;
mod origin;
mod tls;

pub use origin::Origin;
pub use tls::{EndpointTls, Identity, Kinds, Upstream};
