//! The events that functions get of a WebSocket connection, to the byte as AWS sends them
//! (docs/internals/aws/websocket.md#events).

use std::borrow::Cow;

use serde::Serialize;

use super::event::{Parts, Reader, written};
use super::many::{Last, Many};
use crate::authorizer::Authorized;
use crate::execute::state::{Context, SocketEvent};
use turnpike_model::rest::{ContentHandling, Strings};
use turnpike_observe::execution_log::mask;

/// The event of the function behind a route.
pub(crate) fn told(
    event: &SocketEvent,
    context: &Context,
    trace: &str,
    handling: Option<ContentHandling>,
    reader: Reader,
) -> String {
    // Messages have no headers and no query.
    let parts = if event.name() == "CONNECT" {
        Parts::of(context, trace, reader)
    } else {
        Parts::default()
    };
    let variables = context.deployed().map(|deployed| &deployed.variables);
    // For a disconnect AWS sends these four headers, three of them empty.
    let fixed = || {
        let host = event.connection().host.as_ref();
        let mut fixed = Many::default();
        for (name, value) in
            [("Host", host), ("x-api-key", ""), ("X-Forwarded-For", ""), ("x-restapi", "")]
        {
            fixed.add(name, value);
        }
        fixed
    };
    let headers = match event.name() {
        "CONNECT" => Some(parts.headers),
        "DISCONNECT" => Some(fixed()),
        _ => None,
    };
    let query = parts.query.some();
    written(&Told {
        headers: headers.as_ref().map(Last),
        multi_value_headers: headers.as_ref(),
        query_string_parameters: query.map(Last),
        multi_value_query_string_parameters: query,
        stage_variables: variables.filter(|variables| !variables.is_empty()),
        request_context: RequestContext::of(event, context, reader),
        body: event.message().map(|body| String::from_utf8_lossy(body)),
        is_base64_encoded: event.is_base64()
            || (event.message().is_some() && handling == Some(ContentHandling::ConvertToBinary)),
    })
}

/// The event of an authorizer's function.
pub(crate) fn asking(
    event: &SocketEvent,
    context: &Context,
    method_arn: &str,
    trace: &str,
    reader: Reader,
) -> String {
    let parts = Parts::of_handshake(context, trace, reader);
    let nothing = Strings::new();
    written(&Asking {
        kind: "REQUEST",
        method_arn,
        headers: Last(&parts.headers),
        multi_value_headers: &parts.headers,
        query_string_parameters: Last(&parts.query),
        multi_value_query_string_parameters: &parts.query,
        stage_variables: parts.variables.unwrap_or(&nothing),
        request_context: RequestContext::of(event, context, reader),
    })
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Told<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    headers: Option<Last<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    multi_value_headers: Option<&'a Many>,
    #[serde(skip_serializing_if = "Option::is_none")]
    query_string_parameters: Option<Last<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    multi_value_query_string_parameters: Option<&'a Many>,
    #[serde(skip_serializing_if = "Option::is_none")]
    stage_variables: Option<&'a Strings>,
    request_context: RequestContext<'a>,
    #[serde(skip_serializing_if = "Option::is_none")]
    body: Option<Cow<'a, str>>,
    is_base64_encoded: bool,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Asking<'a> {
    #[serde(rename = "type")]
    kind: &'a str,
    method_arn: &'a str,
    headers: Last<'a>,
    multi_value_headers: &'a Many,
    query_string_parameters: Last<'a>,
    multi_value_query_string_parameters: &'a Many,
    stage_variables: &'a Strings,
    request_context: RequestContext<'a>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct RequestContext<'a> {
    route_key: Cow<'a, str>,
    #[serde(skip_serializing_if = "Option::is_none")]
    disconnect_status_code: Option<u16>,
    #[serde(skip_serializing_if = "Option::is_none")]
    authorizer: Option<&'a Authorized>,
    #[serde(skip_serializing_if = "Option::is_none")]
    message_id: Option<Cow<'a, str>>,
    event_type: &'a str,
    extended_request_id: Cow<'a, str>,
    request_time: Cow<'a, str>,
    message_direction: &'a str,
    #[serde(skip_serializing_if = "Option::is_none")]
    disconnect_reason: Option<&'a str>,
    stage: Cow<'a, str>,
    connected_at: u64,
    request_time_epoch: u64,
    identity: Identity<'a>,
    request_id: Cow<'a, str>,
    domain_name: Cow<'a, str>,
    connection_id: Cow<'a, str>,
    api_id: Cow<'a, str>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Identity<'a> {
    #[serde(skip_serializing_if = "Option::is_none")]
    api_key: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    api_key_id: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    account_id: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    caller: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    access_key: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    user_arn: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    user: Option<Cow<'a, str>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    user_agent: Option<Cow<'a, str>>,
    source_ip: Cow<'a, str>,
}

impl<'a> RequestContext<'a> {
    fn of(event: &'a SocketEvent, context: &'a Context, reader: Reader) -> Self {
        let variable = |name: &str| context.variable(name).unwrap_or_default();
        let shown =
            |key: Cow<'a, str>| if reader == Reader::Log { Cow::Owned(mask(&key)) } else { key };
        let millis =
            |since: std::time::Duration| u64::try_from(since.as_millis()).unwrap_or(u64::MAX);
        Self {
            route_key: variable("routeKey"),
            disconnect_status_code: event.end().map(|(code, _)| code),
            authorizer: context.authorized(),
            message_id: context.variable("messageId"),
            event_type: event.name(),
            extended_request_id: variable("extendedRequestId"),
            request_time: variable("requestTime"),
            message_direction: "IN",
            disconnect_reason: event.end().map(|(_, reason)| reason),
            stage: variable("stage"),
            connected_at: millis(event.connection().connected_at),
            request_time_epoch: millis(context.head().arrived),
            identity: Identity {
                api_key: context.variable("identity.apiKey").map(shown),
                api_key_id: context.variable("identity.apiKeyId"),
                account_id: context.variable("identity.accountId"),
                caller: context.variable("identity.caller"),
                access_key: context.variable("identity.accessKey"),
                user_arn: context.variable("identity.userArn"),
                user: context.variable("identity.user"),
                user_agent: context.variable("identity.userAgent"),
                source_ip: variable("identity.sourceIp"),
            },
            request_id: variable("requestId"),
            domain_name: variable("domainName"),
            connection_id: variable("connectionId"),
            api_id: variable("apiId"),
        }
    }
}
