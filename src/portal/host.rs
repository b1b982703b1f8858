//! The work that a site delegates to its node.

use bytes::Bytes;
use futures_util::future::LocalBoxFuture;

use turnpike_model::portal_site::PublishedStage;

/// The services of a node that sites use. Each portal thread has its own host.
pub trait Host {
    /// Generates the ZIP archive of an SDK for a stage's published operations. `language` is an
    /// SDK type of GetSdk. The error is a message for the node's log.
    fn sdk<'a>(
        &'a self,
        stage: &'a PublishedStage,
        language: &'a str,
    ) -> LocalBoxFuture<'a, Result<Bytes, String>>;
}
