//! Everything in which a function URL differs from an HTTP API with one route
//! (docs/internals/aws/functions.md#function-urls). `access::signature` authorizes its callers.

mod errors;
mod request;
mod response;

pub(super) use errors::{render, reword, throttled};
pub(super) use request::{adapt_event, path_of, preflight, renew_id, with_escaped_percents};
pub(super) use response::{is_renamed, mark, of_result, of_stream};
