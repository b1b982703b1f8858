//! The steps by which the phases treat a transparent API differently (docs/services.md).
//!
//! The endpoint phase gives such a request its public address (`Context::public`). Each other phase
//! checks for that address before it calls this module, so other APIs pay only for the check.

mod limits;
mod location;
mod own_host;
mod own_response;
mod request;

pub(super) use limits::{
    allow_pauses, body_limit, exceeded_limit, limit_grpc_call, naming, tunnel_limits,
};
pub(super) use location::correct_locations;
pub(super) use own_host::{fall_back_to_own_host, readdress};
pub(super) use own_response::own_response;
pub(super) use request::{begin_exchange, complete, enter, request_headers};
