//! The AWS services of the control plane: a folder each, with its table in `operations.rs`.
//!
//! `turnpike_control` has the frame that serves the tables. `openapi`, `adapter`, `sdk` and
//! `conversion` read and write descriptions of APIs for both versions of API Gateway.

pub mod acm;
pub mod adapter;
pub mod apigateway;
pub mod apigatewayv2;
pub mod behavior;
mod blobs;
mod choices;
pub mod cloudtrail;
pub mod cloudwatch;
pub mod conversion;
mod counts;
mod definition;
mod deployment_warning;
mod description;
pub mod ecr;
pub mod elbv2;
pub mod events;
mod gateway_call;
pub mod iam;
mod imported_ids;
mod jwt_configuration;
pub mod lambda;
pub mod logs;
pub mod migration;
pub mod openapi;
mod publication;
pub mod s3;
pub mod sales;
pub mod sdk;
pub mod ssm;
pub mod sts;
pub mod undeployed;
pub mod wafv2;
pub mod xray;
