//! The tag with which an HTTP API enables features of REST APIs. Forms that need a feature set it.

use turnpike_model::http::{FEATURES_TAG, RestFeature};

use crate::pages::prelude::*;

/// The call that enables a feature, or `None` if the API with this ID does not need it.
pub(crate) fn enabling(visit: &Visit, id: &str, api: &Value, feature: RestFeature) -> Option<Call> {
    let enabled = api["tags"].str(FEATURES_TAG);
    if api["protocolType"] != "HTTP" || enabled.split(' ').any(|it| it == feature.as_str()) {
        return None;
    }
    let input = json!({
        "resourceArn": visit.host.site().gateway_arn(&format!("/apis/{id}")),
        "tags": {FEATURES_TAG: format!("{enabled} {feature}").trim()},
    });
    Some(Call::new("apigatewayv2 TagResource POST /v2/tags/{resourceArn}", input))
}
