//! The pages that only REST APIs have.

pub(super) mod authorizers;
pub(super) mod documentation;
pub(super) mod gateway_responses;
pub(super) mod method;
mod method_request;
mod method_responses;
mod method_test;
mod new_method;
pub(super) mod policy;
pub(super) mod resources;
pub(super) mod validators;

/// An operation on a method, with `~` for the method's path.
fn of_method(line: &str) -> String {
    let path = "/restapis/{restApiId}/resources/{resourceId}/methods/{httpMethod}";
    format!("apigateway {}", line.replace('~', path))
}
