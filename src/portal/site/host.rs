//! The work that a site delegates to its node.

use std::io;

use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use serde_json::Value;

use crate::call::{Call, CallResponse, Requirements, Unavailable};
use turnpike_model::portal::EndpointPage;
use turnpike_model::portal_site::PublishedStage;

/// The services of a node that sites use. Each portal thread has its own host.
pub trait Host {
    /// The base URL of a stage, if the node knows its public URL.
    fn url(&self, stage: &PublishedStage) -> Option<String>;

    /// The credentials that the method of an endpoint page requires in its current deployment.
    fn requirements(&self, page: &EndpointPage) -> Result<Requirements, Unavailable>;

    /// Runs a call through the data plane, if it is routed to the method of an endpoint page.
    fn call<'a>(
        &'a self,
        page: &'a EndpointPage,
        call: Call,
    ) -> LocalBoxFuture<'a, Result<CallResponse, Unavailable>>;

    /// The IDs and the display names of the languages that SDKs are available in.
    fn sdk_languages(&self) -> Vec<(&'static str, &'static str)>;

    /// Generates an SDK for the operations of an OpenAPI document, on another thread.
    fn sdk(&self, document: Value, language: &str) -> LocalBoxFuture<'_, io::Result<Download>>;
}

/// A generated file.
#[derive(Clone, Debug)]
pub struct Download {
    /// The file's name, which must need no escaping in a header.
    pub file_name: String,
    /// The content.
    pub bytes: Bytes,
}
