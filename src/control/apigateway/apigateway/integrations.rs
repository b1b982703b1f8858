//! Integrations: PutIntegration, GetIntegration, UpdateIntegration, DeleteIntegration.

use std::time::Duration;

use serde_json::Value;

use super::patches::{NO_CONTENT_TYPE, NO_PARAMETER, invalid_path, patch_entry};
use super::{Place, Target, integration_responses};
use crate::choices::option;
use crate::definition::content_types;
use crate::definition::expressions;
use crate::definition::integrations::{passthrough, read, transfer_mode};
use turnpike_catalog::{Edit, Stored};
use turnpike_control::wire::{
    Answer, Error, Members, Op, Operation, as_boolean, as_number, operations,
};
use turnpike_model::arn;
use turnpike_model::balancer::{ResourceKind, ResourceName};
use turnpike_model::rest::{
    ConnectionType, ContentHandling, Integration, IntegrationType, Method, TransferMode, Verb,
};

const MISSING: &str = "Invalid Integration identifier specified";
const NOT_PROXIED: &str = "Integrations of type 'AWS_PROXY' currently only supports Lambda function and Firehose stream invocations.";
/// Maximum timeout of an integration that streams its answers: AWS's limit.
const LONGEST_STREAM: Duration = Duration::from_secs(900);

impl Target<'_> {
    /// Replaces the integration whole, its responses included. It is checked against what the
    /// method declares.
    pub(super) async fn put_integration(&self, place: &Place) -> Result<Answer, Error> {
        let integration = read(self.body, place.resource.as_str())?;
        let found = self.read(|documents| place.find(documents))?;
        check(&integration, &found.value)?;
        check_timeout(&integration, self.control.settings.longest_integration)?;
        let mut changed = found.value.clone();
        changed.integration = Some(integration.clone());
        self.save_method(place, Edit::new(), &found, &changed).await?;
        Ok(Answer::json(201, members(&integration)))
    }

    /// The method whose integration is meant.
    pub(super) fn find_integration(&self, place: &Place) -> Result<Stored<Method>, Error> {
        self.read(|documents| place.find(documents))
    }

    /// Shows the integration with its responses.
    pub(super) fn get_integration(&self, place: &Place) -> Result<Answer, Error> {
        let found = self.find_integration(place)?;
        let integration = found.value.integration.ok_or_else(|| Error::not_found(MISSING))?;
        Ok(Answer::json(200, members(&integration)))
    }

    /// Checks the integration as it is after all operations. An emptied cache namespace becomes the
    /// resource's id again.
    pub(super) async fn update_integration(&self, place: &Place) -> Result<Answer, Error> {
        let operations = operations(self.body, "updateIntegrationInput")?;
        // Names the integration where the method is missing
        // (docs/internals/aws/control-plane.md#unknown-apis).
        let found = self.read(|documents| place.look_up(documents))?;
        let found = found.ok_or_else(|| Error::not_found(MISSING))?;
        let mut changed = found.value.clone();
        let integration = changed.integration.as_mut().ok_or_else(|| Error::not_found(MISSING))?;
        for operation in &operations {
            patch(integration, operation)?;
        }
        if integration.cache_namespace.is_empty() {
            integration.cache_namespace = place.resource.to_string();
        }
        check(integration, &found.value)?;
        check_timeout(integration, self.control.settings.longest_integration)?;
        let answer = Answer::json(200, members(integration));
        self.save_method(place, Edit::new(), &found, &changed).await?;
        Ok(answer)
    }

    /// Removes the integration's responses as well; the method can't be deployed without another
    /// one.
    pub(super) async fn delete_integration(&self, place: &Place) -> Result<Answer, Error> {
        let found = self.read(|documents| place.find(documents))?;
        let mut changed = found.value.clone();
        changed.integration.take().ok_or_else(|| Error::not_found(MISSING))?;
        self.save_method(place, Edit::new(), &found, &changed).await?;
        Ok(Answer::empty(204))
    }
}

/// What must be true of an integration, however it came to be so.
pub(super) fn check(integration: &Integration, method: &Method) -> Result<(), Error> {
    check_call(
        integration.kind,
        integration.http_method.as_deref(),
        integration.uri.as_deref(),
        integration.credentials.as_deref(),
    )?;
    check_target(integration)?;
    for (target, source) in &integration.request_parameters {
        expressions::check_request(target, source, &method.request_parameters)?;
    }
    content_types::check_content_types(integration.request_templates.as_ref())
}

/// Rejects an `integrationTarget` that could never select a load balancer.
fn check_target(integration: &Integration) -> Result<(), Error> {
    let Some(target) = &integration.target else { return Ok(()) };
    if !matches!(integration.kind, IntegrationType::Http | IntegrationType::HttpProxy) {
        return Err(Error::bad_request("integrationTarget requires the type HTTP or HTTP_PROXY"));
    }
    match ResourceName::parse(target).map(|parsed| parsed.kind) {
        Some(ResourceKind::LoadBalancer | ResourceKind::Listener) => Ok(()),
        _ if target.contains("${stageVariables.") => Ok(()),
        _ => Err(Error::bad_request(
            "Invalid integrationTarget: expected the ARN of a load balancer or a listener",
        )),
    }
}

/// What an integration of either version calls, and how.
pub(crate) fn check_call(
    kind: IntegrationType,
    method: Option<&str>,
    uri: Option<&str>,
    credentials: Option<&str>,
) -> Result<(), Error> {
    if kind == IntegrationType::Mock {
        return Ok(());
    }
    let verb = method
        .ok_or_else(|| Error::bad_request("Enumeration value for HttpMethod must be non-empty"))?;
    option::<Verb>("HttpMethod", verb, Verb::NAMES)?;
    let uri = uri.unwrap_or_default();
    check_uri(kind, uri)?;
    // Functions can permit the gateway themselves, and nothing else can: it would be called by the
    // rights of the node.
    let is_aws = matches!(kind, IntegrationType::Aws | IntegrationType::AwsProxy);
    if is_aws && credentials.is_none_or(str::is_empty) && !invokes_function(uri) {
        return Err(Error::bad_request("Role ARN must be specified for AWS integrations"));
    }
    Ok(())
}

/// How long an integration may take: AWS's 29 s, unless this node was given another limit; one that
/// streams, 15 min.
pub(super) fn check_timeout(integration: &Integration, longest: Duration) -> Result<(), Error> {
    let streams = integration.transfer_mode == Some(TransferMode::Stream);
    check_millis(
        integration.timeout_millis,
        if streams { longest.max(LONGEST_STREAM) } else { longest },
    )
}

/// How long an integration of either version may take.
pub(crate) fn check_millis(millis: u32, longest: Duration) -> Result<(), Error> {
    let longest = longest.as_millis();
    if !(50..=longest).contains(&u128::from(millis)) {
        return Err(Error::bad_request(format!(
            "Timeout should be between 50 ms and {longest} ms"
        )));
    }
    Ok(())
}

fn check_uri(kind: IntegrationType, uri: &str) -> Result<(), Error> {
    match kind {
        IntegrationType::Mock => Ok(()),
        IntegrationType::Http | IntegrationType::HttpProxy => {
            // Before the stage is known a variable may stand for anything.
            let is_http = uri.starts_with("http://")
                || uri.starts_with("https://")
                || uri.starts_with("${stageVariables.");
            let authority = uri.split("://").nth(1).and_then(|rest| rest.split(['/', '?']).next());
            if is_http && authority.is_some_and(|it| it.contains(',') && !it.contains('@')) {
                Err(Error::bad_request(
                    "Invalid HTTP endpoint specified for URI: expected one host. To balance across \
                     several hosts, use a host name with several addresses, or run `turnpike \
                     backends add`",
                ))
            } else if is_http && !uri.bytes().any(|byte| byte.is_ascii_control() || byte == b' ') {
                Ok(())
            } else {
                Err(Error::bad_request("Invalid HTTP endpoint specified for URI"))
            }
        }
        IntegrationType::Aws | IntegrationType::AwsProxy => {
            if !arn::well_formed(uri) {
                return Err(Error::bad_request("Invalid ARN specified in the request"));
            }
            let parts: Vec<&str> = uri.splitn(6, ':').collect();
            let (service, action) = (parts[4], parts[5]);
            if !(action.starts_with("path/") || action.starts_with("action/")) {
                return Err(Error::bad_request(
                    "AWS ARN for integration must contain path or action",
                ));
            }
            if kind == IntegrationType::AwsProxy && !is_proxied(service, action) {
                return Err(Error::bad_request(NOT_PROXIED));
            }
            Ok(())
        }
    }
}

/// Whether a proxy integration can call this: an invocation of a function, or Firehose. Which of
/// Firehose's actions AWS takes is not known.
fn is_proxied(service: &str, action: &str) -> bool {
    let is_invocation = invoked(action).is_some();
    match service {
        "lambda" => is_invocation,
        "firehose" => !is_invocation,
        _ => false,
    }
}

/// The function that a call of Lambda invokes, if it does.
fn invoked(action: &str) -> Option<&str> {
    let path = action.strip_prefix("path/").unwrap_or_default().trim_start_matches('/');
    let (_version, rest) = path.split_once('/')?;
    let rest = rest.strip_prefix("functions/")?;
    let streamed = || rest.strip_suffix("/response-streaming-invocations");
    rest.strip_suffix("/invocations").or_else(streamed)
}

/// Whether an ARN that was checked invokes a function, and is no other call that only ends alike.
fn invokes_function(uri: &str) -> bool {
    let mut parts = uri.splitn(6, ':').skip(4);
    let is_lambda = parts.next() == Some("lambda");
    let function = parts.next().and_then(invoked).filter(|_| is_lambda);
    function.is_some_and(|name| !name.contains(['/', '?', '#']))
}

/// What of an integration can be patched, and how.
fn patch(integration: &mut Integration, operation: &Operation) -> Result<(), Error> {
    use Op::Replace;
    let is_mock = integration.kind == IntegrationType::Mock;
    match (operation.op, operation.parts().as_slice()) {
        (Replace, ["httpMethod"]) if !is_mock => integration.http_method = operation.some_text(),
        (Replace, ["uri"]) if !is_mock => integration.uri = operation.some_text(),
        (Replace, ["credentials"]) => integration.credentials = operation.some_text(),
        (Replace, ["cacheNamespace"]) => integration.cache_namespace = operation.text().to_owned(),
        (Replace, ["connectionId"]) => integration.connection_id = operation.some_text(),
        (Replace, ["connectionType"]) => {
            let connection = option("connectionType", operation.text(), ConnectionType::NAMES)?;
            integration.connection_type =
                Some(connection).filter(|it| !is_mock || *it != ConnectionType::Internet);
        }
        (Replace, ["contentHandling"]) => {
            integration.content_handling =
                content_types::content_handling(operation.value.as_deref())?;
        }
        (Replace, ["integrationTarget"]) => integration.target = operation.some_text(),
        (Replace, ["passthroughBehavior"]) => {
            integration.passthrough = passthrough(operation.value.as_deref())?
        }
        (Replace, ["responseTransferMode"]) => {
            integration.transfer_mode = Some(transfer_mode(operation.text())?)
        }
        (Replace, ["timeoutInMillis"]) => integration.timeout_millis = as_number(operation)?,
        (Replace, ["tlsConfig", "insecureSkipVerification"]) => {
            integration.insecure_skip_verification = Some(as_boolean(operation));
        }
        (_, [map, name]) => patch_collection(integration, operation, map, name)?,
        _ => return Err(invalid_path(operation)),
    }
    Ok(())
}

/// Patches an entry of one of the integration's maps and lists.
fn patch_collection(
    integration: &mut Integration,
    operation: &Operation,
    map: &str,
    name: &str,
) -> Result<(), Error> {
    use Op::{Add, Remove, Replace};
    match (operation.op, map) {
        (Add | Replace, "cacheKeyParameters") => {
            if !integration.cache_key_parameters.iter().any(|known| known == name) {
                integration.cache_key_parameters.push(name.to_owned());
            }
        }
        (Remove, "cacheKeyParameters") => {
            integration.cache_key_parameters.retain(|known| known != name)
        }
        (op @ (Add | Replace | Remove), "requestParameters") => {
            let value = operation.text().to_owned();
            patch_entry(&mut integration.request_parameters, op, name, value, NO_PARAMETER)?;
        }
        (op @ (Add | Replace | Remove), "requestTemplates") => {
            let templates = integration.request_templates.get_or_insert_default();
            patch_entry(templates, op, name, operation.some_text(), NO_CONTENT_TYPE)?;
        }
        _ => return Err(invalid_path(operation)),
    }
    Ok(())
}

/// An integration as the API shows it, its responses included.
pub(super) fn members(integration: &Integration) -> Members {
    let responses = integration.responses.iter().map(|(status, response)| {
        (status.clone(), integration_responses::members(status, response).into())
    });
    let tls = integration.insecure_skip_verification;
    Members::new()
        .set("type", integration.kind.as_str())
        .some("httpMethod", integration.http_method.clone())
        .some("uri", integration.uri.clone())
        .some("connectionType", integration.connection_type.map(ConnectionType::as_str))
        .some("connectionId", integration.connection_id.clone())
        .some("credentials", integration.credentials.clone())
        .unless_empty("requestParameters", serde_json::json!(integration.request_parameters))
        .some_map("requestTemplates", integration.request_templates.as_ref())
        .set("passthroughBehavior", integration.passthrough.as_str())
        .some("contentHandling", integration.content_handling.map(ContentHandling::as_str))
        .set("timeoutInMillis", integration.timeout_millis)
        .set("cacheNamespace", integration.cache_namespace.as_str())
        .set("cacheKeyParameters", integration.cache_key_parameters.clone())
        .some("tlsConfig", tls.map(|skip| Members::new().set("insecureSkipVerification", skip)))
        .some("responseTransferMode", integration.transfer_mode.map(TransferMode::as_str))
        .some("integrationTarget", integration.target.clone())
        .unless_empty("integrationResponses", Value::Object(responses.collect()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_invocations_need_no_role() {
        use IntegrationType::{Aws, AwsProxy};
        let function = "lambda:path/2015-03-31/functions/arn:aws:lambda:us-east-1:1:function:f";
        for (kind, rest, expected) in [
            (Aws, format!("{function}/invocations"), true),
            (AwsProxy, format!("{function}:${{stageVariables.alias}}/invocations"), true),
            (AwsProxy, format!("{function}/response-streaming-invocations"), true),
            (Aws, "lambda:path/2015-03-31/functions".to_owned(), false),
            (Aws, format!("{function}/code"), false),
            (Aws, format!("{function}/code?a=/invocations"), false),
            (Aws, format!("{function}/aliases/invocations"), false),
            (Aws, "lambda:action/Invoke".to_owned(), false),
            (Aws, "sqs:path/2015-03-31/functions/f/invocations".to_owned(), false),
            (AwsProxy, "firehose:action/PutRecord".to_owned(), false),
        ] {
            let uri = format!("arn:aws:apigateway:us-east-1:{rest}");
            let check = |role| check_call(kind, Some("POST"), Some(&uri), role);
            assert_eq!(check(None).is_ok(), expected, "{uri}");
            assert_eq!(check(Some("")).is_ok(), expected, "{uri}");
            assert_eq!(check(Some("arn:aws:iam::1:role/r")), Ok(()), "{uri}");
        }
    }

    #[test]
    fn uris_are_checked_by_type() {
        use IntegrationType::{Aws, AwsProxy, HttpProxy};
        let lambda = "arn:aws:apigateway:us-east-1:lambda:path/2015-03-31/functions/f/invocations";
        for (kind, uri, expected) in [
            (HttpProxy, "http://h/{proxy}", None),
            (HttpProxy, "${stageVariables.host}/x", None),
            (HttpProxy, "ftp://h", Some("Invalid HTTP endpoint specified for URI")),
            (HttpProxy, "http://h/a,b?c=d,e", None),
            (
                HttpProxy,
                "http://a:1,http://b:2",
                Some(
                    "Invalid HTTP endpoint specified for URI: expected one host. To balance \
                     across several hosts, use a host name with several addresses, or run \
                     `turnpike backends add`",
                ),
            ),
            (HttpProxy, "", Some("Invalid HTTP endpoint specified for URI")),
            (AwsProxy, lambda, None),
            (AwsProxy, "http://h", Some("Invalid ARN specified in the request")),
            (
                Aws,
                "arn:aws:apigateway:us-east-1:sqs:x/y",
                Some("AWS ARN for integration must contain path or action"),
            ),
            (
                AwsProxy,
                "arn:aws:apigateway:us-east-1:lambda:path/2021-11-15/functions/f/response-streaming-invocations",
                None,
            ),
            (AwsProxy, "arn:aws:apigateway:us-east-1:firehose:action/PutRecord", None),
            (AwsProxy, "arn:aws:apigateway:us-east-1:sqs:path/x", Some(NOT_PROXIED)),
            (
                AwsProxy,
                "arn:aws:apigateway:us-east-1:lambda:path/some/where/f/invocations",
                Some(NOT_PROXIED),
            ),
            (
                AwsProxy,
                "arn:aws:apigateway:us-east-1:firehose:path/2015-03-31/functions/f/invocations",
                Some(NOT_PROXIED),
            ),
        ] {
            assert_eq!(check_uri(kind, uri).err(), expected.map(Error::bad_request), "{uri}");
        }
    }
}
