//! API Gateway's own control plane: `apigateway` is V1, and `apigatewayv2` is V2.
//!
//! `turnpike_control` has the frame that serves their tables. `openapi`, `adapter`, `sdk` and
//! `conversion` read and write descriptions of APIs for both versions of API Gateway.

pub mod adapter;
pub mod apigateway;
pub mod apigatewayv2;
mod choices;
pub mod conversion;
mod counts;
mod definition;
mod deployment_warning;
mod description;
mod gateway_call;
mod imported_ids;
mod jwt_configuration;
pub mod mistakes;
pub mod openapi;
mod own_tags;
mod publication;
pub mod readers;
mod retention;
mod rollout_end;
pub mod sales;
pub mod sdk;
pub mod undeployed;

pub use deployment_warning::Review;
pub use description::describe_stage;
