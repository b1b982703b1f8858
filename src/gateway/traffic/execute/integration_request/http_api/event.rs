//! The events that the functions of an HTTP API get, in both payload formats
//! (docs/internals/aws/http-apis.md#events).

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;
use serde_json::{Map, Value, json};

use super::header_names::capitalize;
use crate::authorizer;
use crate::execute::function_url;
use crate::execute::headers::{forwarded, is_of_hop, is_replaced};
use crate::execute::integration_request::event::{ClientCert, Identity, Reader};
use crate::execute::offload;
use crate::execute::state::Context;
use crate::execute::transform::body_search;
use crate::execute::transform::http_mapping::{Changed, Message, paths, remove_lookalikes};
use crate::message::Refusal;
use crate::stage::{Mappings, Payload, media_type};
use turnpike_http::{Body, FieldValue, Headers, Known};
use turnpike_mapping::path;
use turnpike_mapping::query::Query;
use turnpike_observe::execution_log::{is_secret, mask};

/// Names with all their values.
type Many = BTreeMap<String, Vec<String>>;

/// A request as an event tells of it.
pub(crate) struct Event<'a> {
    pub(crate) context: &'a Context,
    /// The path within the stage.
    pub(crate) path: &'a str,
    /// The X-Ray trace ID.
    pub(crate) trace: &'a str,
    pub(crate) payload: Payload,
    pub(crate) reader: Reader,
}

impl Event<'_> {
    /// The event of an integration.
    pub(crate) async fn of_integration(
        &self,
        mappings: &Mappings,
        bytes: &Bytes,
    ) -> Result<String, Refusal> {
        let Self { context, path, payload, .. } = *self;
        let (headers, body) = (&context.head().headers, &Body::Whole(bytes.clone()));
        let mut request = self.request(bytes.len() as u64, Some(mappings));
        let mut apply = || Message { context, path, headers, body }.apply(mappings, &mut request);
        match body_search::is_long(body) {
            true => body_search::with_paths(body, paths(&mappings.0), context, apply).await?,
            false => apply()?,
        }
        let is_text =
            bytes.is_empty() || headers.last_text(Known::ContentType).is_some_and(is_text);
        let mut event = self.described(&request);
        let finish = move |body: &[u8]| {
            let text = str::from_utf8(body).ok().filter(|_| is_text);
            event["body"] = match text {
                Some("") => Value::Null,
                Some(text) => text.into(),
                None => BASE64.encode(body).into(),
            };
            event["isBase64Encoded"] = text.is_none().into();
            written(event, payload)
        };
        offload::scan(context, bytes, finish).await
    }

    /// The event of an authorizer, about the request with this ARN.
    pub(crate) fn of_authorizer(&self, arn: &str, identity: &authorizer::Identity) -> String {
        let length =
            self.context.head().headers.last(Known::ContentLength).and_then(FieldValue::number);
        let mut event = self.described(&self.request(length.unwrap_or(0), None));
        let shown =
            |value: &str| if self.reader == Reader::Log { mask(value) } else { value.to_owned() };
        let identity: Vec<String> = identity.values().map(shown).collect();
        event["type"] = "REQUEST".into();
        if self.payload == Payload::V2 {
            event["routeArn"] = arn.into();
            event["identitySource"] = identity.into();
        } else {
            event["methodArn"] = arn.into();
            event["identitySource"] = identity.join(",").into();
            event["authorizationToken"] = identity.join(",").into();
            for name in ["queryStringParameters", "pathParameters", "stageVariables"] {
                if event[name].is_null() {
                    event[name] = json!({});
                }
            }
        }
        written(event, self.payload)
    }

    /// Headers and query before they are mapped.
    fn request(&self, length: u64, mappings: Option<&Mappings>) -> Changed<'_> {
        let head = self.context.head();
        let mut headers = Headers::default();
        headers.append_from(&head.headers, |name| !is_of_hop(name) && !is_replaced(name));
        if let Some(mappings) = mappings {
            remove_lookalikes(mappings, &mut headers);
        }
        headers.append_text(Known::ContentLength, &length.to_string());
        headers.append_text(Known::TraceId, self.trace);
        self.context.pass_trace_on(&mut headers);
        forwarded(head, &mut headers);
        Changed {
            headers,
            query: head.uri.query().unwrap_or_default().into(),
            path: None,
            status: None,
        }
    }

    fn described(&self, request: &Changed<'_>) -> Value {
        let (mut headers, mut query) = (Many::new(), Many::new());
        for (name, value) in request.headers.by_text() {
            let value = String::from_utf8_lossy(value.as_bytes());
            let is_hidden = self.reader == Reader::Log && is_secret(name);
            let value = if is_hidden { mask(&value) } else { value.into_owned() };
            headers.entry(name.to_ascii_lowercase()).or_default().push(value);
        }
        for (name, value) in Query::of_http_api(&request.query).iter() {
            query.entry(name.to_owned()).or_default().push(value.to_owned());
        }
        let mut event = match self.payload {
            Payload::V1 => self.version_1(request, &capitalize(&request.headers, headers), &query),
            Payload::V2 => self.version_2(request, headers, &query),
        };
        let parameters = self.context.path_parameters().iter();
        event["pathParameters"] =
            object(parameters.map(|(name, value)| (name, path::decoded(value))));
        let variables =
            self.context.deployed().into_iter().flat_map(|deployed| &deployed.variables);
        event["stageVariables"] = object(variables.map(|(name, value)| (name, value.as_str())));
        event
    }

    fn version_2(&self, request: &Changed<'_>, mut headers: Many, query: &Many) -> Value {
        let variable = |name: &str| self.context.variable(name).unwrap_or_default();
        let joined =
            |many: &Many| object(many.iter().map(|(name, values)| (name, values.join(","))));
        let path = request
            .path
            .clone()
            .unwrap_or_else(|| path::decoded(&self.context.with_stage(self.path)).into_owned());
        let cookie = headers.remove("cookie");
        let cookies = cookie.as_ref().map(|lines| lines.join(";")).unwrap_or_default();
        let cookies: Vec<&str> =
            cookies.split(';').map(str::trim).filter(|cookie| !cookie.is_empty()).collect();
        let context = json!({
            "accountId": variable("accountId"),
            "apiId": variable("apiId"),
            "authentication": self.context.certificate().map(|it| json!({"clientCert": ClientCert::of(it)})),
            "authorizer": self.authorizer().map(|(kind, said)| json!({kind: said})),
            "domainName": variable("domainName"),
            "domainPrefix": variable("domainPrefix"),
            "http": {
                "method": variable("httpMethod"),
                "path": path,
                "protocol": variable("protocol"),
                "sourceIp": variable("identity.sourceIp"),
                "userAgent": variable("identity.userAgent"),
            },
            "requestId": variable("requestId"),
            "routeKey": variable("routeKey"),
            "stage": variable("stage"),
            "time": variable("requestTime"),
            "timeEpoch": self.context.head().arrived.as_millis(),
        });
        let mut event = json!({
            "version": "2.0",
            "routeKey": variable("routeKey"),
            "rawPath": path,
            "rawQueryString": request.query,
            "cookies": (!cookies.is_empty()).then_some(cookies),
            "headers": joined(&headers),
            "queryStringParameters": joined(query),
            "requestContext": without_nulls(context),
        });
        if self.context.kind.is_function_url() {
            let cookie = cookie.map(|lines| lines.join(","));
            function_url::adapt_event(&mut event, self.context, self.path, cookie);
        }
        event
    }

    fn version_1(&self, request: &Changed<'_>, headers: &Many, query: &Many) -> Value {
        let variable = |name: &str| self.context.variable(name).unwrap_or_default();
        let last =
            |many: &Many| object(many.iter().map(|(name, values)| (name, values.last().cloned())));
        let path =
            request.path.clone().unwrap_or_else(|| path::decoded(&variable("path")).into_owned());
        let key = variable("routeKey");
        let resource = key.split_once(' ').map_or(&*key, |(_, path)| path);
        let mut context = json!({
            "accountId": variable("accountId"),
            "apiId": variable("apiId"),
            "authorizer": self.authorizer().filter(|(kind, _)| *kind != "iam").map(|(_, said)| said),
            "domainName": variable("domainName"),
            "domainPrefix": variable("domainPrefix"),
            "extendedRequestId": variable("requestId"),
            "httpMethod": variable("httpMethod"),
            "identity": Identity { context: self.context, reader: self.reader },
            "path": path,
            "protocol": variable("protocol"),
            "requestId": variable("requestId"),
            "requestTime": variable("requestTime"),
            "requestTimeEpoch": self.context.head().arrived.as_millis(),
            "resourceId": key,
            "resourcePath": resource,
            "stage": variable("stage"),
        });
        context["identity"]["cognitoAmr"] =
            self.context.cognito_identity().map(|it| json!(it.methods())).into();
        json!({
            "version": "1.0",
            "resource": resource,
            "path": path,
            "httpMethod": variable("httpMethod"),
            "headers": last(headers),
            "multiValueHeaders": headers,
            "queryStringParameters": last(query),
            "multiValueQueryStringParameters": (!query.is_empty()).then_some(query),
            "requestContext": without_nulls(context),
        })
    }

    /// How the caller was authorized, and what is known of it.
    fn authorizer(&self) -> Option<(&'static str, Value)> {
        if let Some(caller) = self.context.caller.as_ref() {
            let cognito = self.context.cognito_identity().map(
                |it| json!({"amr": it.methods(), "identityId": it.id, "identityPoolId": it.pool}),
            );
            let said = json!({
                "accessKey": caller.access_key_id(),
                "accountId": caller.principal.account,
                "callerId": caller.principal.id,
                "cognitoIdentity": cognito,
                "principalOrgId": null,
                "userArn": caller.principal.arn,
                "userId": caller.principal.id,
            });
            return Some(("iam", said));
        }
        let permission = &self.context.authorized()?.permission;
        if permission.claims.is_empty() {
            let mut said = permission.typed_context.clone();
            if self.payload == Payload::V1 {
                // Indexing adds a missing member as null, and keeps one that the function returned.
                for name in ["claims", "scopes"] {
                    said[name] = said[name].take();
                }
                if !permission.principal.is_empty() {
                    said["principalId"] = permission.principal.as_str().into();
                }
            }
            return Some(("lambda", said));
        }
        let has_scopes = !self.context.method()?.scopes.is_empty();
        let scopes = permission.claims.scopes().filter(|_| has_scopes);
        Some(("jwt", json!({"claims": permission.claims, "scopes": scopes})))
    }
}

/// An object, or `null` if it would be empty.
fn object<'n>(members: impl Iterator<Item = (&'n String, impl Into<Value>)>) -> Value {
    let members: Map<_, _> = members.map(|(name, value)| (name.clone(), value.into())).collect();
    if members.is_empty() { Value::Null } else { members.into() }
}

fn without_nulls(mut object: Value) -> Value {
    if let Value::Object(members) = &mut object {
        members.retain(|_, value| !value.is_null());
    }
    object
}

/// Where format 1.0 has `null`, 2.0 has no member.
fn written(event: Value, payload: Payload) -> String {
    if payload == Payload::V2 { without_nulls(event) } else { event }.to_string()
}

/// Whether bodies of a content type are passed as text, and not in base64.
fn is_text(content_type: &str) -> bool {
    let media = media_type(Some(content_type));
    media.starts_with("text/")
        || matches!(&*media, "application/json" | "application/xml" | "application/javascript")
}
