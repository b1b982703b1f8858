//! The node's services for portals' sites.

use std::io;

use futures_util::future::LocalBoxFuture;
use serde_json::Value;
use tokio::task::spawn_blocking;

use super::portal_calls::PortalCalls;
use super::shared::Shared;
use turnpike_apigateway::sdk::{self, Language};
use turnpike_control::Settings;
use turnpike_model::portal::EndpointPage;
use turnpike_model::portal_site::PublishedStage;
use turnpike_portal::{Call, CallResponse, Download, Host, Requirements, Unavailable};

/// The host of one portal thread.
pub(super) struct PortalHost {
    calls: PortalCalls,
    settings: Settings,
}

impl PortalHost {
    /// Must run on the thread that uses the host.
    pub(super) fn new(shared: &Shared) -> Self {
        Self { calls: PortalCalls::new(shared), settings: shared.control.settings.clone() }
    }
}

impl Host for PortalHost {
    fn url(&self, stage: &PublishedStage) -> Option<String> {
        self.settings.public_url.is_some().then(|| self.settings.published_url(stage))
    }

    fn requirements(&self, page: &EndpointPage) -> Result<Requirements, Unavailable> {
        self.calls.requirements(page)
    }

    fn call<'a>(
        &'a self,
        page: &'a EndpointPage,
        call: Call,
    ) -> LocalBoxFuture<'a, Result<CallResponse, Unavailable>> {
        Box::pin(self.calls.call(page, call))
    }

    fn sdk_languages(&self) -> Vec<(&'static str, &'static str)> {
        Language::ALL.iter().map(|language| (language.id(), language.name())).collect()
    }

    fn sdk(&self, document: Value, language: &str) -> LocalBoxFuture<'_, io::Result<Download>> {
        let language = Language::parse(language);
        Box::pin(async move {
            let language = language.ok_or(io::ErrorKind::Unsupported)?;
            let made = spawn_blocking(move || sdk::download(&document, language)).await??;
            Ok(Download { file_name: made.file_name, bytes: made.archive })
        })
    }
}
