//! The transform of the AWS Serverless Application Model, `AWS::Serverless-2016-10-31`.
//!
//! [`transform`] turns a template with `AWS::Serverless::*` resources into plain CloudFormation,
//! with the resources and logical IDs that AWS's translator gives it. It has no clock and no I/O.
//! `docs/stack-resources.md#the-sam-transform` lists what is transformed and what is refused.

mod template;

mod connector;
mod function;
mod http;
mod layer;
mod rest;
mod simple;
mod sources;
mod state_machine;
mod websocket;

mod domain;
mod event;
mod globals;
mod openapi;
mod permission;
mod policies;

mod error;
mod expansion;
mod json;
mod python;
mod references;
mod resource;
mod tables;

#[cfg(test)]
mod tests;

pub use error::Error;
pub use expansion::Scope;
pub use template::transform;
