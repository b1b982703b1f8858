//! The pages that only HTTP and WebSocket APIs have.

pub(super) mod authorizers;
pub(super) mod cors;
pub(super) mod integrations;
mod new_route;
pub(super) mod routes;
