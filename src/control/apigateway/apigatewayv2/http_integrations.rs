//! What must be true of the integrations of HTTP APIs, and of their integration responses.

use super::changes::{has_entries, missing, not_one_of, refuse_for_http};
use crate::apigateway::integrations::check_call;
use crate::apigateway::kinds::require_feature;
use crate::counts::check_count;
use crate::definition::content_types::check_content_types;
use crate::definition::expressions;
use turnpike_control::wire::Error;
use turnpike_mapping::http_parameters::{Change, Direction, Invalid, parse_value};
use turnpike_model::arn;
use turnpike_model::balancer::{ResourceKind, ResourceName};
use turnpike_model::http::{Api, Integration, IntegrationResponse, RestFeature, Subtype};
use turnpike_model::rest::{ConnectionType, IntegrationType, Strings, Verb};
use turnpike_model::transparent::{ANY_STATUS, is_transparent};

/// Maximum number of parameter mappings of one message.
const MAX_MAPPINGS: usize = 100;
/// Maximum length of a mapping's key and value together, in bytes.
const MAX_MAPPING: usize = 4096;

/// The part of an integration's check that is for HTTP APIs alone.
pub(super) fn check(api: &Api, integration: &Integration) -> Result<(), Error> {
    refuse_for_http(&[(
        "templateSelectionExpression",
        integration.template_selection_expression.is_some(),
    )])?;
    match is_proxy(integration) {
        true => check_proxy(api, integration)?,
        false => check_templated(api, integration)?,
    }
    let is_function =
        integration.kind == IntegrationType::AwsProxy && integration.subtype.is_none();
    let versions: &[&str] = if is_function { &["1.0", "2.0"] } else { &["1.0"] };
    if !versions.contains(&integration.payload_format_version.as_str()) {
        return Err(not_one_of("payloadFormatVersion", versions));
    }
    let is_http = matches!(integration.kind, IntegrationType::Http | IntegrationType::HttpProxy);
    if integration.connection_type == ConnectionType::VpcLink && !is_http {
        return Err(not_for_type("ConnectionType VPC_LINK", integration));
    }
    match integration.subtype {
        Some(subtype) => check_subtype(integration, subtype),
        None => check_endpoint(integration),
    }
}

/// The part of an integration response's check that is for HTTP APIs alone.
pub(super) fn check_response(
    api: &Api,
    integration: &Integration,
    response: &IntegrationResponse,
) -> Result<(), Error> {
    require_feature(api, RestFeature::Templates, "IntegrationResponse")?;
    if is_proxy(integration) {
        return Err(not_for_type("IntegrationResponse", integration));
    }
    refuse_for_http(&[(
        "templateSelectionExpression",
        response.template_selection_expression.is_some(),
    )])?;
    for (target, source) in response.response_parameters.iter().flatten() {
        match Change::parse(target, Direction::Response) {
            Ok(Change::Status) => check_status(source)?,
            _ => expressions::check_response(target, source)?,
        }
    }
    check_content_types(response.response_templates.as_ref())
}

/// Whether an integration is of one of the two types that HTTP APIs have at AWS.
pub(super) fn is_proxy(integration: &Integration) -> bool {
    matches!(integration.kind, IntegrationType::AwsProxy | IntegrationType::HttpProxy)
}

/// The ARN of the listener that an HTTP integration calls without a VPC link.
pub(crate) fn unlinked_listener(integration: &Integration) -> Option<&str> {
    let is_http = matches!(integration.kind, IntegrationType::Http | IntegrationType::HttpProxy);
    let uri = integration.uri.as_deref()?;
    let is_listener = ResourceName::parse(uri)?.kind == ResourceKind::Listener;
    (is_http && is_listener && integration.connection_type != ConnectionType::VpcLink)
        .then_some(uri)
}

fn check_proxy(api: &Api, integration: &Integration) -> Result<(), Error> {
    if has_entries(integration.request_templates.as_ref()) {
        return Err(not_for_type("RequestTemplates", integration));
    }
    if integration.content_handling.is_some() {
        return Err(not_for_type("ContentHandlingStrategy", integration));
    }
    if let (Some(mappings), None) = (&integration.request_parameters, integration.subtype) {
        check_mappings(mappings, Direction::Request)?;
    }
    for (status, mappings) in integration.response_parameters.iter().flatten() {
        if status != ANY_STATUS || !is_transparent(&api.tags) {
            check_status(status)?;
        }
        check_mappings(mappings, Direction::Response)?;
    }
    Ok(())
}

fn check_templated(api: &Api, integration: &Integration) -> Result<(), Error> {
    require_feature(api, RestFeature::Templates, &format!("IntegrationType {}", integration.kind))?;
    if has_entries(integration.response_parameters.as_ref()) {
        return Err(not_for_type("ResponseParameters", integration));
    }
    for (target, source) in integration.request_parameters.iter().flatten() {
        expressions::check_request_form(target, source)?;
    }
    check_content_types(integration.request_templates.as_ref())
}

fn check_endpoint(integration: &Integration) -> Result<(), Error> {
    let uri = integration.as_rest().uri.unwrap_or_default();
    let method = integration.method.as_deref();
    let is_private = integration.connection_type == ConnectionType::VpcLink;
    if is_private && uri.starts_with("arn:") || unlinked_listener(integration).is_some() {
        method.and_then(Verb::parse).ok_or_else(|| not_one_of("integrationMethod", Verb::NAMES))?;
        return match arn::service(&uri) {
            Some("elasticloadbalancing") if uri.contains(":listener/") => Ok(()),
            Some("servicediscovery") if uri.contains(":service/") => Ok(()),
            _ => Err(Error::bad_request(
                "For VpcLink VPC_LINK, integration uri should be a valid ELB listener ARN or a valid Cloud Map service ARN.",
            )),
        };
    }
    let is_function = uri.contains(":lambda:path/") && uri.ends_with("/invocations");
    if integration.kind == IntegrationType::AwsProxy && !is_function {
        return Err(Error::bad_request(format!("Invalid function ARN or invalid uri: {uri:.200}")));
    }
    check_call(integration.kind, method, Some(&uri), integration.credentials.as_deref())
}

fn check_subtype(integration: &Integration, subtype: Subtype) -> Result<(), Error> {
    if integration.kind != IntegrationType::AwsProxy {
        return Err(not_for_type("IntegrationSubtype", integration));
    }
    if integration.uri.is_some() {
        return Err(Error::bad_request(
            "IntegrationUri cannot be set together with IntegrationSubtype",
        ));
    }
    // Without a role the service would be called by the rights of the node.
    if integration.credentials.as_deref().is_none_or(str::is_empty) {
        return Err(missing("credentialsArn"));
    }
    let none = Strings::new();
    let parameters = integration.request_parameters.as_ref().unwrap_or(&none);
    if let Some(name) = subtype.required().iter().find(|name| !parameters.contains_key(**name)) {
        return Err(Error::bad_request(format!(
            "Operation: {subtype} requires the parameter {name}"
        )));
    }
    parameters.iter().try_for_each(|(name, value)| match subtype.has(name) {
        true => check_value(name, value, Direction::Request),
        false => Err(Error::bad_request(format!(
            "Parameter: {name:.200} does not fit schema for Operation: {subtype}."
        ))),
    })
}

fn check_mappings(mappings: &Strings, direction: Direction) -> Result<(), Error> {
    check_count("A message", mappings.len(), MAX_MAPPINGS, "parameter mappings")?;
    for (key, value) in mappings {
        check_value(key, value, direction)?;
        if value.contains(char::is_control) {
            return Err(Invalid::Expression(value.escape_debug().to_string()).into());
        }
        if Change::parse(key, direction)? == Change::Status && !value.contains('$') {
            check_status(value)?;
        }
    }
    Ok(())
}

fn check_value(key: &str, value: &str, direction: Direction) -> Result<(), Error> {
    if key.len() + value.len() > MAX_MAPPING {
        return Err(Error::bad_request(format!(
            "The mapping {key:.200} may have at most {MAX_MAPPING} bytes"
        )));
    }
    parse_value(value, direction, &Strings::new())?;
    Ok(())
}

fn check_status(status: &str) -> Result<(), Error> {
    match status.parse::<u16>() {
        Ok(200..=599) if status.len() == 3 => Ok(()),
        _ => Err(Error::bad_request(format!(
            "Invalid status code specified: {status:.20}. Must be between 200 and 599"
        ))),
    }
}

fn not_for_type(what: &str, integration: &Integration) -> Error {
    Error::bad_request(format!(
        "{what} is not supported for integrations of type {}",
        integration.kind
    ))
}
