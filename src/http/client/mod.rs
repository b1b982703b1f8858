//! HTTP clients and their TLS settings: [`http1`] for calls to backends, and [`builder`] for a
//! general client.

mod general;
pub mod http1;
mod origin;
mod tls;

pub use general::{Proxy, builder};
pub use origin::Origin;
pub use tls::{EndpointTls, Identity, Kinds, Upstream};
