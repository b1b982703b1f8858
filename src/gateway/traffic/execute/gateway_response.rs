//! Renders refusals as AWS's gateway responses, to the byte. Nothing else makes error responses for
//! callers.
//!
//! The spaces differ on purpose: some of AWS's default bodies have one after the colon, some have
//! none (docs/internals/aws/responses.md#gateway-responses).

use bytes::Bytes;
use http::header::{SEC_WEBSOCKET_VERSION, UPGRADE};
use http::{HeaderValue, StatusCode};

use super::function_url;
use super::state::Context;
use super::transform::http_mapping;
use super::transform::sources::Sources;
use super::transparent;
use crate::message::Refusal;
use crate::stage::{CompiledGatewayResponse, TargetKind, accepted};
use turnpike_http::{Body, FieldValue, Headers, Known, Name, Reply};
use turnpike_mapping::parameters::Source;
use turnpike_model::rest::GatewayResponseType;

/// A refusal with the status and the message that its kind of API has. Phases use those of REST APIs;
/// HTTP APIs say less (docs/internals/aws/http-apis.md#errors).
pub(super) fn reword(refusal: Refusal, context: &Context) -> Refusal {
    use GatewayResponseType as Type;
    if !context.kind.is_http() {
        return refusal;
    } else if context.kind.is_function_url() {
        return function_url::reword(refusal);
    }
    if let Some(limit) = transparent::exceeded_limit(&refusal, context) {
        return transparent::naming(refusal, &limit);
    }
    let target = context.method().and_then(|method| Some(&method.target()?.kind));
    let status = match (refusal.response, target) {
        (Some(Type::BadRequestBody | Type::BadRequestParameters | Type::QuotaExceeded), _) => {
            return refusal;
        }
        (Some(Type::IntegrationTimeout), _)
        | (Some(Type::IntegrationFailure), Some(TargetKind::Private(_))) => {
            StatusCode::SERVICE_UNAVAILABLE
        }
        (Some(Type::IntegrationFailure), Some(TargetKind::Function(_))) => {
            StatusCode::INTERNAL_SERVER_ERROR
        }
        _ if refusal.is_network_failure() => StatusCode::SERVICE_UNAVAILABLE,
        (Some(Type::IntegrationFailure), _) => StatusCode::BAD_GATEWAY,
        _ => refusal.status,
    };
    let message = match status {
        StatusCode::PAYLOAD_TOO_LARGE => "Request Entity Too Large",
        status => status.canonical_reason().unwrap_or_default(),
    };
    refusal.reworded(status, message)
}

/// The response to a refused request, customized if the API does so. A REST API always refuses a
/// request that is too large in plain text, as at AWS.
pub(super) fn render(refusal: &Refusal, context: &Context) -> Reply {
    if let Some(custom) = refusal.custom_response() {
        let body = Body::Whole(custom.body.clone());
        return Reply { status: custom.status, headers: custom.headers(), body };
    }
    if context.kind.is_function_url() {
        return function_url::render(refusal);
    } else if context.kind.is_http() {
        let mut headers = Headers::default();
        http_mapping::change_own_response(&mut headers, context);
        headers.set(Known::ContentType, FieldValue::JSON);
        if let Some(seconds) = refusal.wait() {
            headers.set(
                Name::parsed(b"Retry-After"),
                FieldValue::trusted(itoa::Buffer::new().format(seconds)),
            );
        }
        let body = Bytes::from(format!("{{\"message\":{}}}", message_string(refusal)));
        return Reply { status: refusal.status, headers, body: Body::Whole(body) };
    }
    let kind = refusal.response.filter(|kind| *kind != GatewayResponseType::RequestTooLarge);
    let customized = kind.zip(context.deployed());
    let customized = customized
        .and_then(|(kind, deployed)| deployed.gateway_responses.find(kind, refusal.status));
    match customized.zip(kind) {
        Some((response, kind)) => customize(response, refusal, kind, context),
        None => {
            let (content_type, body) = default_body(refusal);
            let mut headers = Headers::with_capacity(8);
            headers.append(Known::ContentType, HeaderValue::from_static(content_type));
            if refusal.response != Some(GatewayResponseType::RequestTooLarge) {
                headers.append(Known::ErrorType, HeaderValue::from_static(refusal.error_type));
            }
            // RFC 9110, 15.5.22, requires the protocol, and RFC 6455, 4.4, the version.
            if refusal.status == StatusCode::UPGRADE_REQUIRED {
                headers.append(UPGRADE, HeaderValue::from_static("websocket"));
                headers.append(SEC_WEBSOCKET_VERSION, HeaderValue::from_static("13"));
            }
            Reply { status: refusal.status, headers, body: Body::Whole(Bytes::from(body)) }
        }
    }
}

fn default_body(refusal: &Refusal) -> (&'static str, String) {
    let message = message_string(refusal);
    let body = match refusal.response {
        Some(GatewayResponseType::RequestTooLarge) => {
            return ("text/plain", refusal.message.to_string());
        }
        Some(GatewayResponseType::AccessDenied) => format!("{{\"Message\":{message}}}"),
        Some(
            GatewayResponseType::ApiConfigurationError
            | GatewayResponseType::BadRequestBody
            | GatewayResponseType::BadRequestParameters
            | GatewayResponseType::Default4xx
            | GatewayResponseType::Default5xx
            | GatewayResponseType::IntegrationFailure
            | GatewayResponseType::IntegrationTimeout
            | GatewayResponseType::UnsupportedMediaType,
        ) => format!("{{\"message\": {message}}}"),
        None
        | Some(
            GatewayResponseType::AuthorizerConfigurationError
            | GatewayResponseType::AuthorizerFailure
            | GatewayResponseType::ExpiredToken
            | GatewayResponseType::InvalidApiKey
            | GatewayResponseType::InvalidSignature
            | GatewayResponseType::MissingAuthenticationToken
            | GatewayResponseType::QuotaExceeded
            | GatewayResponseType::ResourceNotFound
            | GatewayResponseType::Throttled
            | GatewayResponseType::Unauthorized
            | GatewayResponseType::WafFiltered,
        ) => format!("{{\"message\":{message}}}"),
    };
    ("application/json", body)
}

/// The message as a JSON string, or `null` where AWS sends no message.
fn message_string(refusal: &Refusal) -> String {
    if refusal.message.is_empty() {
        return "null".to_owned();
    }
    serde_json::Value::from(refusal.message.as_ref()).to_string()
}

fn customize(
    response: &CompiledGatewayResponse,
    refusal: &Refusal,
    kind: GatewayResponseType,
    context: &Context,
) -> Reply {
    let sources = Sources::new(context);
    let value = |source: &Source| match source {
        Source::Context(name) => match name.strip_prefix("error.") {
            Some("message") => Some(refusal.message.to_string()),
            Some("messageString") => Some(message_string(refusal)),
            Some("responseType") => Some(kind.as_str().to_owned()),
            Some("validationErrorString") => refusal.validation.clone(),
            _ => sources.text(source),
        },
        _ => sources.text(source),
    };
    let (content_type, body) =
        match accepted(&response.templates, context.head().headers.last_text("accept")) {
            Some((content_type, template)) => (content_type.to_owned(), template.render(value)),
            None => {
                let (content_type, body) = default_body(refusal);
                (content_type.to_owned(), body)
            }
        };
    let mut headers = Headers::with_capacity(8);
    if let Ok(content_type) = HeaderValue::from_str(&content_type) {
        headers.append(Known::ContentType, content_type);
    }
    headers.append(Known::ErrorType, HeaderValue::from_static(refusal.error_type));
    for (name, source) in &response.headers {
        if let Some(value) = value(source).and_then(|value| HeaderValue::from_str(&value).ok()) {
            headers.set(name, value);
        }
    }
    Reply {
        status: response.status.unwrap_or(refusal.status),
        headers,
        body: Body::Whole(Bytes::from(body)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn default_bodies_are_awss_to_the_byte() {
        for (refusal, expected) in [
            (Refusal::configuration(""), r#"{"message": "Internal server error"}"#),
            (Refusal::timeout(), r#"{"message": "Endpoint request timed out"}"#),
            (Refusal::network(""), r#"{"message": "Network error communicating with endpoint"}"#),
            (Refusal::forbidden(""), r#"{"message":"Forbidden"}"#),
            (Refusal::too_large(10_485_760), "HTTP content length exceeded 10485760 bytes."),
        ] {
            assert_eq!(default_body(&refusal).1, expected);
        }
    }
}
