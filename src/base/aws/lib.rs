//! AWS's wire protocols, and a client of its services.

pub mod client;
pub mod protocol;
