//! Reads the JSON of a REST API's integration.

use super::content_types;
use crate::choices::option;
use turnpike_control::wire::{Error, Input, Violations};
use turnpike_model::rest::{
    ConnectionType, DEFAULT_TIMEOUT, Integration, IntegrationType, Passthrough, TransferMode,
};

/// Reads an integration; its cache is the resource's where nothing else is said.
pub(crate) fn read(body: &Input, namespace: &str) -> Result<Integration, Error> {
    let kind = body.text("type")?;
    let connection = body.text("connectionType")?;
    check_members(kind.as_deref(), connection.as_deref())?;
    let kind = kind.as_deref().and_then(IntegrationType::parse).unwrap_or(IntegrationType::Mock);
    let is_http = matches!(kind, IntegrationType::Http | IntegrationType::HttpProxy);
    let uri = body.non_empty("uri")?;
    let tls = body.object("tlsConfig")?.unwrap_or_default();
    Ok(Integration {
        kind,
        http_method: body.non_empty("httpMethod")?.filter(|_| kind != IntegrationType::Mock),
        uri: if kind == IntegrationType::Mock { None } else { uri },
        connection_type: match connection.as_deref().and_then(ConnectionType::parse) {
            None if is_http => Some(ConnectionType::Internet),
            Some(ConnectionType::Internet) if kind == IntegrationType::Mock => None,
            connection => connection,
        },
        connection_id: body.non_empty("connectionId")?,
        credentials: body.non_empty("credentials")?,
        request_parameters: body.strings("requestParameters")?.unwrap_or_default(),
        request_templates: body.optional_strings("requestTemplates")?,
        passthrough: passthrough(body.text("passthroughBehavior")?.as_deref())?,
        content_handling: content_types::content_handling(
            body.text("contentHandling")?.as_deref(),
        )?,
        timeout_millis: match body.integer("timeoutInMillis")? {
            None => DEFAULT_TIMEOUT,
            Some(millis) => u32::try_from(millis).unwrap_or(u32::MAX),
        },
        cache_namespace: body.non_empty("cacheNamespace")?.unwrap_or_else(|| namespace.to_owned()),
        cache_key_parameters: body.texts("cacheKeyParameters")?.unwrap_or_default(),
        insecure_skip_verification: tls.boolean("insecureSkipVerification")?,
        transfer_mode: match body.text("responseTransferMode")? {
            None => None,
            Some(mode) => Some(transfer_mode(&mode)?),
        },
        target: body.non_empty("integrationTarget")?,
        responses: Default::default(),
    })
}

/// Repeats two of the frame's checks, because the integrations of an import do not pass the frame.
fn check_members(kind: Option<&str>, connection: Option<&str>) -> Result<(), Error> {
    let mut violations = Violations::new();
    violations.required_of(kind, "putIntegrationInput.type", IntegrationType::NAMES);
    violations.optional_of(connection, "putIntegrationInput.connectionType", ConnectionType::NAMES);
    violations.check()
}

pub(crate) fn passthrough(text: Option<&str>) -> Result<Passthrough, Error> {
    match text {
        None | Some("") => Ok(Passthrough::WhenNoMatch),
        Some(text) => option("passthroughBehavior", text, Passthrough::NAMES),
    }
}

pub(crate) fn transfer_mode(text: &str) -> Result<TransferMode, Error> {
    option("responseTransferMode", text, TransferMode::NAMES)
}
