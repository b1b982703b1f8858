//! Integrations: CreateIntegration, GetIntegrations, GetIntegration, UpdateIntegration,
//! DeleteIntegration.

use std::time::Duration;

use rustls::pki_types::ServerName;

use super::changes::{Changes, check_length, missing, not_one_of};
use super::references::routes_using;
use super::vpc_links::rely_on_link;
use super::{Target, check_number, expressions, find_api, find_in, http_integrations};
use crate::apigateway::integrations::{check_call, check_millis};
use turnpike_catalog::keys;
use turnpike_control::wire::{Answer, Error, Input, Members};
use turnpike_model::http::{Api, Integration, Protocol, Snapshot, Subtype};
use turnpike_model::id::{ApiId, IntegrationId};
use turnpike_model::rest::{
    ConnectionType, ContentHandling, DEFAULT_HTTP_TIMEOUT, IntegrationType, Passthrough, Strings,
    TransferMode,
};

const WHAT: &str = "Integration";
/// Maximum number of integrations of an API: AWS's limit.
pub(super) const MAX_INTEGRATIONS: usize = 300;
const MAX_DESCRIPTION: usize = 1024;
const MAX_URI: usize = 2048;
const MAX_NAME: usize = 1024;
/// Maximum size of a mapping template, in bytes: AWS's limit.
const MAX_TEMPLATE: usize = 300 * 1024;
/// Members that only HTTP APIs have.
const OF_HTTP_APIS: &[&str] = &["integrationSubtype", "responseParameters"];

impl Target<'_> {
    /// No route uses it before one names it as its target.
    pub(super) async fn create_integration(&self, api: &ApiId) -> Result<Answer, Error> {
        let owner = self.owner(api)?;
        let mut integration = read(&owner, self.body, self.control.settings.longest_integration)?;
        integration.id =
            self.new_id(integration.id, IntegrationId::new, |id| keys::integration(api, id))?;
        let edit = self.read(|documents| {
            find_api(documents, api)?;
            check_number(documents, &keys::integrations(api), "integrations", MAX_INTEGRATIONS)?;
            rely_on_link(documents, &owner, &integration)
        })?;
        self.change(api, edit.create(&keys::integration(api, &integration.id), &integration))
            .await?;
        Ok(Answer::json(201, members(owner.protocol, &integration)))
    }

    /// Pages are in the order of ids.
    pub(super) fn get_integrations(&self, api: &ApiId) -> Result<Answer, Error> {
        let found = self.parts_in(api, &keys::integrations(api), of_service)?;
        let protocol = self.owner(api)?.protocol;
        self.page(found, |integration| integration.id.as_str(), |it| members(protocol, it))
    }

    /// Shows the integration without its responses, which have operations of their own.
    pub(super) fn get_integration(&self, api: &ApiId, id: &IntegrationId) -> Result<Answer, Error> {
        let own = |it| of_service(it).into_iter().find(|it| it.id == *id);
        let found = self.part_in(api, &keys::integration(api, id), (WHAT, id.as_str()), own)?;
        Ok(Answer::json(200, members(self.owner(api)?.protocol, &found)))
    }

    /// Merges request parameters into those that are there; an empty value removes one.
    pub(super) async fn update_integration(
        &self,
        api: &ApiId,
        id: &IntegrationId,
    ) -> Result<Answer, Error> {
        let key = keys::integration(api, id);
        let found = self.read(|documents| find_in(documents, api, &key, WHAT, id.as_str()))?;
        let mut changed = found.value.clone();
        let owner = self.owner(api)?;
        apply(owner.protocol, &mut changed, self.body)?;
        check(&owner, &mut changed, self.control.settings.longest_integration)?;
        if changed != found.value {
            let edit = self.read(|documents| rely_on_link(documents, &owner, &changed))?;
            self.change(api, edit.update(&key, &found, &changed)).await?;
        }
        Ok(Answer::json(200, members(owner.protocol, &changed)))
    }

    /// Its integration responses go with it.
    pub(super) async fn delete_integration(
        &self,
        api: &ApiId,
        id: &IntegrationId,
    ) -> Result<Answer, Error> {
        let key = keys::integration(api, id);
        let edit = self.read(|documents| {
            let found = find_in(documents, api, &key, WHAT, id.as_str())?;
            if found.value.is_managed {
                return Err(Error::bad_request("Cannot delete an Integration that is managed by API Gateway"));
            }
            let (routes, edit) = routes_using(documents, api, |route| Ok(route.target.as_ref() == Some(id)))?;
            if !routes.is_empty() {
                let ids: Vec<&str> = routes.iter().map(|route| route.id.as_str()).collect();
                return Err(Error::conflict(format!(
                    "Cannot delete Integration because it is referenced by the following Routes with Ids: [{}]",
                    ids.join(", ")
                )).in_use());
            }
            Ok(edit.delete(&key, &found).discard_below(&key))
        })?;
        self.change(api, edit).await?;
        Ok(Answer::empty(204))
    }
}

/// The integrations of a service, in the order of their IDs.
fn of_service(view: Snapshot) -> Vec<Integration> {
    view.integrations.into_iter().map(|it| it.integration).collect()
}

/// The new integration that a body describes, after [`check`].
pub(super) fn read(api: &Api, body: &Input, longest: Duration) -> Result<Integration, Error> {
    if !body.has("integrationType") {
        return Err(missing("integrationType"));
    }
    let mut integration = Integration::new(IntegrationId::random(), api.protocol);
    apply(api.protocol, &mut integration, body)?;
    if api.protocol == Protocol::Http {
        let is_function =
            integration.kind == IntegrationType::AwsProxy && integration.subtype.is_none();
        if is_function && !body.has("payloadFormatVersion") {
            return Err(missing("payloadFormatVersion"));
        }
        integration.request_parameters = mappings(body, "requestParameters")?;
    }
    check(api, &mut integration, longest)?;
    Ok(integration)
}

/// Does to an integration what a body says.
fn apply(protocol: Protocol, integration: &mut Integration, body: &Input) -> Result<(), Error> {
    let changes = Changes(body);
    let had_method = calls_with_method(integration);
    match protocol {
        Protocol::Http => apply_http(integration, body)?,
        Protocol::WebSocket => changes.refuse(OF_HTTP_APIS)?,
    }
    changes.some_choice(
        "responseTransferMode",
        &mut integration.transfer_mode,
        TransferMode::NAMES,
    )?;
    changes.choice("integrationType", &mut integration.kind, IntegrationType::NAMES)?;
    // A function's method is filled in, so the caller does not know to remove it.
    if had_method && !calls_with_method(integration) {
        integration.method = None;
    }
    changes.text("description", &mut integration.description, MAX_DESCRIPTION)?;
    changes.text("integrationMethod", &mut integration.method, MAX_NAME)?;
    changes.text("integrationUri", &mut integration.uri, MAX_URI)?;
    changes.choice("connectionType", &mut integration.connection_type, ConnectionType::NAMES)?;
    changes.text("connectionId", &mut integration.connection_id, MAX_NAME)?;
    changes.text("credentialsArn", &mut integration.credentials, MAX_URI)?;
    if let Some(version) = body.text("payloadFormatVersion")? {
        integration.payload_format_version = version;
    }
    if body.has("requestParameters") {
        changes
            .merged("requestParameters", integration.request_parameters.get_or_insert_default())?;
    }
    changes.map("requestTemplates", &mut integration.request_templates)?;
    let selection = &mut integration.template_selection_expression;
    changes.text("templateSelectionExpression", selection, MAX_NAME)?;
    changes.choice("passthroughBehavior", &mut integration.passthrough, Passthrough::NAMES)?;
    let handling = &mut integration.content_handling;
    changes.some_choice("contentHandlingStrategy", handling, ContentHandling::NAMES)?;
    if let Some(millis) = body.integer("timeoutInMillis")? {
        integration.timeout_millis = u32::try_from(millis).unwrap_or(u32::MAX);
    }
    if let Some(tls) = body.object("tlsConfig")? {
        integration.server_name_to_verify = None;
        Changes(&tls).text(
            "serverNameToVerify",
            &mut integration.server_name_to_verify,
            MAX_NAME,
        )?;
    }
    Ok(())
}

fn calls_with_method(integration: &Integration) -> bool {
    integration.kind != IntegrationType::Mock && integration.subtype.is_none()
}

/// The members that only HTTP APIs have. The mappings of a status are replaced together.
fn apply_http(integration: &mut Integration, body: &Input) -> Result<(), Error> {
    Changes(body).some_choice("integrationSubtype", &mut integration.subtype, Subtype::NAMES)?;
    let Some(given) = body.object("responseParameters")? else { return Ok(()) };
    let mut all = integration.response_parameters.take().unwrap_or_default();
    for (status, _) in given.entries()? {
        match mappings(&given, &status)? {
            Some(mappings) => all.insert(status, mappings),
            None => all.remove(&status),
        };
    }
    integration.response_parameters = Some(all).filter(|all| !all.is_empty());
    Ok(())
}

/// Reads all mappings of a message, if it has any. Only one that removes needs no value.
fn mappings(input: &Input, name: &str) -> Result<Option<Strings>, Error> {
    let mut all = input.strings(name)?.unwrap_or_default();
    all.retain(|key, value| !value.is_empty() || key.starts_with("remove:"));
    Ok(Some(all).filter(|all| !all.is_empty()))
}

/// What must be true of an integration, however it came to be so; `longest` is the node's limit of
/// timeouts. Fills in the verb of a function. Its VPC link is not looked for.
pub(super) fn check(
    api: &Api,
    integration: &mut Integration,
    longest: Duration,
) -> Result<(), Error> {
    let is_function = integration.kind == IntegrationType::Aws
        && integration.uri.as_ref().is_some_and(|uri| uri.contains(":lambda:path/"));
    if is_function || integration.kind == IntegrationType::AwsProxy && integration.subtype.is_none()
    {
        // Functions are invoked by POST, whether that is said or not.
        integration.method.get_or_insert_with(|| "POST".to_owned());
    }
    check_length("description", integration.description.as_ref(), MAX_DESCRIPTION)?;
    check_length("integrationUri", integration.uri.as_ref(), MAX_URI)?;
    check_length("credentialsArn", integration.credentials.as_ref(), MAX_URI)?;
    if let Some(name) = &integration.server_name_to_verify
        && ServerName::try_from(name.as_str()).is_err()
    {
        return Err(Error::bad_request(format!(
            "Invalid serverNameToVerify specified: {name:.200}"
        )));
    }
    let longest = if api.protocol == Protocol::Http {
        http_integrations::check(api, integration)?;
        longest.max(Duration::from_millis(DEFAULT_HTTP_TIMEOUT.into()))
    } else {
        check_of_websocket(integration)?;
        longest
    };
    let can_stream = api.protocol == Protocol::Http && integration.can_stream();
    if integration.transfer_mode == Some(TransferMode::Stream) && !can_stream {
        return Err(Error::bad_request(
            "ResponseTransferMode STREAM is supported only for HTTP_PROXY integrations of HTTP APIs. \
             Use BUFFERED, or a REST API to stream from a function.",
        ));
    }
    if integration.connection_type == ConnectionType::VpcLink && integration.connection_id.is_none()
    {
        return Err(missing("connectionId"));
    }
    check_templates(integration.request_templates.as_ref())?;
    check_millis(integration.timeout_millis, longest)
}

fn check_of_websocket(integration: &Integration) -> Result<(), Error> {
    if integration.payload_format_version != "1.0" {
        return Err(not_one_of("payloadFormatVersion", &["1.0"]));
    }
    check_call(
        integration.kind,
        integration.method.as_deref(),
        integration.uri.as_deref(),
        integration.credentials.as_deref(),
    )?;
    for (target, source) in integration.request_parameters.iter().flatten() {
        expressions::check_request(target, source)?;
    }
    if let Some(expression) = &integration.template_selection_expression {
        expressions::check_selection("templateSelectionExpression", expression)?;
    }
    Ok(())
}

/// Refuses templates over [`MAX_TEMPLATE`].
pub(super) fn check_templates(templates: Option<&Strings>) -> Result<(), Error> {
    match templates.into_iter().flatten().find(|(_, template)| template.len() > MAX_TEMPLATE) {
        Some((key, _)) => Err(Error::bad_request(format!(
            "Invalid template specified for {key}: a template must not exceed {MAX_TEMPLATE} \
             bytes."
        ))),
        None => Ok(()),
    }
}

fn members(protocol: Protocol, integration: &Integration) -> Members {
    let has_templates =
        protocol == Protocol::WebSocket || !http_integrations::is_proxy(integration);
    let tls = integration.server_name_to_verify.as_ref();
    Members::new()
        .some("apiGatewayManaged", integration.is_managed.then_some(true))
        .some("connectionId", integration.connection_id.clone())
        .set("connectionType", integration.connection_type.as_str())
        .some("contentHandlingStrategy", integration.content_handling.map(ContentHandling::as_str))
        .some("credentialsArn", integration.credentials.clone())
        .some("description", integration.description.clone())
        .set("integrationId", integration.id.as_str())
        .some("integrationMethod", integration.method.clone())
        .some("integrationResponseSelectionExpression", integration.response_selection_expression())
        .some("integrationSubtype", integration.subtype.map(Subtype::as_str))
        .set("integrationType", integration.kind.as_str())
        .some("integrationUri", integration.uri.clone())
        .some("passthroughBehavior", has_templates.then_some(integration.passthrough.as_str()))
        .set("payloadFormatVersion", integration.payload_format_version.as_str())
        .some_map("requestParameters", integration.request_parameters.as_ref())
        .some_map("requestTemplates", integration.request_templates.as_ref())
        .unless_empty("responseParameters", serde_json::json!(integration.response_parameters))
        .some("responseTransferMode", integration.transfer_mode.map(TransferMode::as_str))
        .some("templateSelectionExpression", integration.template_selection_expression.clone())
        .set("timeoutInMillis", integration.timeout_millis)
        .some("tlsConfig", tls.map(|name| Members::new().set("serverNameToVerify", name.as_str())))
}
