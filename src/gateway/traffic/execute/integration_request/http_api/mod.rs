//! Makes the calls of an HTTP API's proxy integrations.

pub(in crate::execute) mod event;
mod header_names;
pub(in crate::execute) mod proxy;
pub(super) mod service;
