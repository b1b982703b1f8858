//! The tag with which an HTTP API enables features of REST APIs. Forms that need a feature set it.

use turnpike_model::http::{FEATURES_TAG, RestFeature};
use turnpike_model::tags::TagHolder;

use super::{Api, Protocol};
use crate::pages::prelude::*;

/// The call that enables a feature, or `None` if the API with this ID does not need it.
pub(crate) fn enabling(visit: &Visit, id: &str, api: &Value, feature: RestFeature) -> Option<Call> {
    let enabled = api["tags"][FEATURES_TAG].as_str().unwrap_or_default();
    if api["protocolType"] != "HTTP" || enabled.split(' ').any(|it| it == feature.as_str()) {
        return None;
    }
    let input = json!({
        "resourceArn": visit.host.site().gateway_arn(&format!("/apis/{id}")),
        "tags": {FEATURES_TAG: format!("{enabled} {feature}").trim()},
    });
    Some(Call::new("apigatewayv2 TagResource POST /v2/tags/{resourceArn}", input))
}

impl Api<'_> {
    /// What the API and its stages are for the table of tags.
    pub(in crate::pages) fn tag_holders(&self) -> (TagHolder, TagHolder) {
        match self.protocol {
            Protocol::Rest => (TagHolder::RestApi, TagHolder::RestStage),
            Protocol::Http => (TagHolder::HttpApi, TagHolder::HttpStage),
            Protocol::WebSocket => (TagHolder::WebSocketApi, TagHolder::WebSocketStage),
        }
    }
}
