//! Encoders and decoders of AWS's protocols, for servers and clients. Nothing here does I/O.
//!
//! Inputs and outputs of operations are JSON values in every protocol.
//! The source is the Smithy specification, "AWS protocols".

pub mod cbor;
mod error;
pub mod event_stream;
mod message;
pub mod query;
#[cfg(test)]
mod tests;
pub mod xml;

pub use error::ServiceError;
pub use message::{JSON_1_0, JSON_1_1, Request, Response, TARGET};
