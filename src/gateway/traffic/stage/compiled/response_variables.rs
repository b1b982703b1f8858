//! Finds the `$context` variables of response mappings that have a value only after the integration
//! has responded (docs/internals/aws/context.md#response-mappings). Other methods never compute them.

use turnpike_model::http::SnapshotIntegration;
use turnpike_model::rest::Integration;

const OF_HTTP_APIS: [&str; 10] = [
    "awsEndpointRequestId",
    "awsEndpointRequestId2",
    "integration.integrationStatus",
    "integration.latency",
    "integration.requestId",
    "integration.status",
    "integrationLatency",
    "integrationStatus",
    "responseLatency",
    "status",
];

/// The variables that the integration responses of a REST API's method use.
pub(super) fn of_method(integration: Option<&Integration>) -> Vec<&'static str> {
    let responses = integration.into_iter().flat_map(|it| it.responses.values());
    let texts = responses.flat_map(|response| {
        let templates = response.templates.iter().flat_map(|it| it.values().flatten());
        templates.chain(response.parameters.iter().flat_map(|it| it.values()))
    });
    used(&["awsEndpointRequestId"], texts)
}

/// The variables that the response mappings of an HTTP API's route use.
pub(super) fn of_http_route(target: Option<&SnapshotIntegration>) -> Vec<&'static str> {
    let mappings = target.into_iter().flat_map(|it| &it.integration.response_parameters);
    used(&OF_HTTP_APIS, mappings.flat_map(|it| it.values()).flat_map(|it| it.values()))
}

/// The variables that the response templates of a WebSocket route use.
pub(super) fn of_socket_route(target: Option<&SnapshotIntegration>) -> Vec<&'static str> {
    let responses = target.into_iter().flat_map(|it| &it.responses);
    let templates = responses.flat_map(|response| &response.response_templates);
    used(&["status"], templates.flat_map(|it| it.values()))
}

fn used<'t>(names: &[&'static str], texts: impl Iterator<Item = &'t String>) -> Vec<&'static str> {
    let texts: Vec<_> = texts.collect();
    let is_used = |name: &&str| {
        let variable = format!("context.{name}");
        texts.iter().any(|text| text.contains(&variable))
    };
    names.iter().copied().filter(is_used).collect()
}
