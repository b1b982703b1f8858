//! AWS's wire protocols, and a client of its services.

pub mod protocol;
