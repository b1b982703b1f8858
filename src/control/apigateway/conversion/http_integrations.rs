//! The integration of a REST API's method as one of an HTTP API.

use super::findings::Findings;
use turnpike_mapping::http_parameters::{Change, Direction, parse_value};
use turnpike_model::http::{
    DEFAULT, Integration, IntegrationResponse, Protocol, SnapshotIntegration,
};
use turnpike_model::id::{IntegrationId, IntegrationResponseId};
use turnpike_model::rest::{
    self, ConnectionType, IntegrationType, Strings, Templates, TransferMode,
};
use turnpike_model::tags::REQUEST_NAMESPACE;

/// The integration of a route. The error is the finding about one that can't come along.
pub(super) fn convert(
    old: &rest::Integration,
    route: &str,
    findings: &mut Findings,
) -> Result<SnapshotIntegration, String> {
    let is_streamed = old.transfer_mode == Some(TransferMode::Stream);
    if old.connection_type == Some(ConnectionType::VpcLink) {
        return Err("the private integration: HTTP APIs use different VPC links".to_owned());
    }
    if old.target.is_some() {
        return Err("the integration: HTTP APIs do not support integrationTarget".to_owned());
    }
    if is_streamed && old.kind == IntegrationType::AwsProxy {
        return Err("the integration: HTTP APIs cannot stream from functions".to_owned());
    }
    report_losses(old, route, findings);
    let mut integration = Integration {
        kind: old.kind,
        method: old.http_method.clone(),
        uri: old.uri.clone(),
        credentials: old.credentials.clone(),
        passthrough: old.passthrough,
        timeout_millis: old.timeout_millis,
        transfer_mode: is_streamed.then_some(TransferMode::Stream),
        ..Integration::new(IntegrationId::random(), Protocol::Http)
    };
    let mut responses = Vec::new();
    match old.kind {
        IntegrationType::AwsProxy => {
            findings.changed(route, "the function receives events in payload format 1.0");
            findings.lost_if(route, &[(!old.request_parameters.is_empty(), "parameter mappings")]);
        }
        IntegrationType::HttpProxy => {
            integration.uri = Some(uri(old)?);
            let mappings = old.request_parameters.iter();
            let mappings =
                mappings.filter(|(target, _)| !target.starts_with("integration.request.path."));
            let mappings = mappings.filter_map(|(target, source)| {
                findings.keep_mapping(route, target, mapping(target, source))
            });
            integration.request_parameters = Some(mappings.collect());
        }
        IntegrationType::Http | IntegrationType::Aws | IntegrationType::Mock => {
            integration.request_parameters = Some(old.request_parameters.clone());
            integration.request_templates = old.request_templates.as_ref().map(templates);
            integration.content_handling = old.content_handling;
            // Of several with one pattern the first answers, and the last is exported.
            responses.extend(old.responses.iter().rev().map(|(status, old)| response(status, old)));
        }
    }
    Ok(SnapshotIntegration { integration, responses })
}

/// The URI with the route's own variables in the place of mapped ones.
fn uri(old: &rest::Integration) -> Result<String, String> {
    let pieces = old.uri.as_deref().unwrap_or_default().split_inclusive('}').map(|piece| {
        let mapped = piece.strip_suffix('}').and_then(|piece| {
            let (before, name) = piece.rsplit_once('{')?;
            Some((before, old.request_parameters.get(&format!("integration.request.path.{name}"))?))
        });
        let Some((before, source)) = mapped else { return Ok(piece.to_owned()) };
        match (source.strip_prefix("method.request.path."), literal(source)) {
            (Some(name), _) => Ok(format!("{before}{{{name}}}")),
            (_, Some(text)) => Ok(format!("{before}{text}")),
            _ if source.starts_with("stageVariables.") => Ok(format!("{before}${{{source}}}")),
            _ => Err(format!("the integration: HTTP APIs cannot insert {source} into the URI")),
        }
    });
    pieces.collect()
}

/// The mapping of a header or a query parameter, if HTTP APIs can say it.
fn mapping(target: &str, source: &str) -> Option<(String, String)> {
    let key = format!("overwrite:{}", target.strip_prefix("integration.request.")?);
    let value = match literal(source) {
        Some(text) if text.is_empty() || text.contains('$') => return None,
        Some(text) => text.to_owned(),
        None => format!("${{{}}}", source.trim_start_matches("method.")),
    };
    Change::parse(&key, Direction::Request).ok()?;
    parse_value(&value, Direction::Request, &Strings::new()).ok()?;
    Some((key, value))
}

fn literal(source: &str) -> Option<&str> {
    source.strip_prefix('\'')?.strip_suffix('\'')
}

fn response(status: &str, old: &rest::IntegrationResponse) -> IntegrationResponse {
    let pattern = old.selection_pattern.as_ref().filter(|pattern| !pattern.is_empty());
    let mut parameters = old.parameters.clone().unwrap_or_default();
    parameters.insert("overwrite:statuscode".to_owned(), status.to_owned());
    IntegrationResponse {
        id: IntegrationResponseId::new(status),
        key: pattern.map_or_else(|| DEFAULT.to_owned(), |pattern| format!("/{pattern}/")),
        content_handling: old.content_handling,
        response_parameters: Some(parameters),
        response_templates: old.templates.as_ref().map(templates),
        template_selection_expression: None,
    }
}

fn templates(old: &Templates) -> Strings {
    old.iter().map(|(media, text)| (media.clone(), text.clone().unwrap_or_default())).collect()
}

fn report_losses(old: &rest::Integration, route: &str, findings: &mut Findings) {
    // An HTTP API's cache has the whole request as its key too.
    let has_own_key =
        !old.cache_key_parameters.is_empty() && !old.cache_namespace.starts_with(REQUEST_NAMESPACE);
    findings.lost_if(
        route,
        &[
            (old.insecure_skip_verification == Some(true), "insecureSkipVerification"),
            (has_own_key, "cache key parameters"),
        ],
    );
}
