//! Verifies the certificates of TLS peers that OpenSSL accepts and rustls does not examine, such as
//! those of X.509 version 1. The verifiers of servers and of clients ask rustls first.

mod certificate;
mod chain;
pub mod handshake;

pub use certificate::{Certificate, Role};
pub use chain::Issuers;
