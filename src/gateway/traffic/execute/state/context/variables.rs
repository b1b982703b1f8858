//! The values of a request by name: `$context` variables, condition keys and `$input.params()`.

use std::borrow::Cow;
use std::rc::Rc;

use super::Context;
use crate::authorizer;
use crate::execute::headers::{is_taken_off, source_ip};
use crate::execute::state::api_kind::ApiKind;
use crate::execute::state::request_time;
use crate::stage::Side;
use turnpike_http::{FieldValue, Name};
use turnpike_identity::policy::PATHS_KEY;
use turnpike_identity::principal::CognitoIdentity;
use turnpike_mapping::input::{self, Parameters};
use turnpike_model::local_hosts;
use turnpike_model::readings::{LITERAL, PathReading};

/// Variables of a request that nobody signed, in AWS's order, with `identity` and the overrides
/// among them.
pub(crate) const NAMES: [&str; 18] = [
    "resourceId",
    "resourcePath",
    "httpMethod",
    "extendedRequestId",
    "requestTime",
    "path",
    "accountId",
    "protocol",
    "requestOverride",
    "stage",
    "domainPrefix",
    "requestTimeEpoch",
    "requestId",
    "identity",
    "domainName",
    "deploymentId",
    "responseOverride",
    "apiId",
];

/// The variables of a caller's identity, in AWS's order. Most have a value only if the request is
/// signed.
const IDENTITY: [&str; 12] = [
    "identity.cognitoIdentityPoolId",
    "identity.accountId",
    "identity.cognitoIdentityId",
    "identity.caller",
    "identity.sourceIp",
    "identity.principalOrgId",
    "identity.accessKey",
    "identity.cognitoAuthenticationType",
    "identity.cognitoAuthenticationProvider",
    "identity.userArn",
    "identity.userAgent",
    "identity.user",
];

/// The same for a request with an API key, which gives them another order.
const IDENTITY_WITH_KEY: [&str; 14] = [
    "identity.cognitoIdentityPoolId",
    "identity.cognitoIdentityId",
    "identity.apiKey",
    "identity.principalOrgId",
    "identity.cognitoAuthenticationType",
    "identity.userArn",
    "identity.apiKeyId",
    "identity.userAgent",
    "identity.accountId",
    "identity.caller",
    "identity.sourceIp",
    "identity.accessKey",
    "identity.cognitoAuthenticationProvider",
    "identity.user",
];

/// Variables that events of connections lack.
const NOT_OF_EVENTS: [&str; 6] =
    ["resourceId", "resourcePath", "httpMethod", "path", "protocol", "identity.userAgent"];

/// Further variables of callers of private APIs.
const NETWORK: &[&str] = &["identity.vpceId", "identity.vpcId"];

/// `$context.protocol`, for HTTP/2 as well (docs/internals/aws/requests.md#http2).
pub(crate) const PROTOCOL: &str = "HTTP/1.1";

impl Context {
    /// The value of a `$context` variable, for example `identity.sourceIp`.
    pub(crate) fn variable(&self, name: &str) -> Option<Cow<'_, str>> {
        if let Some(name) = name.strip_prefix("authorizer.") {
            return self.authorized()?.value(name);
        }
        let head = &*self.head;
        if let Some(member) = name.strip_prefix("identity.clientCert.") {
            return self.certificate()?.member(member);
        }
        if let ApiKind::WebSocket(event) = &self.kind {
            let route_key = self.method().map(|method| method.resource_path.as_str());
            if let Some(value) = event.variable(name, head, route_key) {
                return Some(value);
            }
            if NOT_OF_EVENTS.contains(&name) {
                return None;
            }
        }
        Some(match name {
            "accountId" => Cow::Borrowed(self.owner.account.as_str()),
            "apiId" => Cow::Borrowed(self.stage()?.api.as_str()),
            "stage" => Cow::Borrowed(self.stage()?.name.as_str()),
            "deploymentId" => Cow::Borrowed(self.deployed()?.deployment.as_str()),
            "isCanaryRequest" => {
                self.stage()?.canary.as_ref()?;
                Cow::Borrowed(if self.side()? == Side::Canary { "true" } else { "false" })
            }
            "resourceId" => Cow::Borrowed(self.method()?.resource.as_str()),
            "resourcePath" => Cow::Borrowed(self.method()?.resource_path.as_str()),
            "operationName" => Cow::Borrowed(self.method()?.operation_name.as_deref()?),
            "httpMethod" => Cow::Borrowed(head.method.as_str()),
            "path" => match &self.path {
                Some(within) => Cow::Owned(self.with_stage(within)),
                None => Cow::Borrowed(head.uri.path()),
            },
            "protocol" => Cow::Borrowed(PROTOCOL),
            "routeKey" => Cow::Borrowed(self.method()?.route.as_ref()?.key.as_str()),
            "requestId" | "extendedRequestId" if self.kind.has_short_ids() => {
                Cow::Owned(head.http_id().escape_ascii().to_string())
            }
            "requestId" => Cow::Owned(head.id.hyphenated().encode_lower(&mut [0; 36]).to_owned()),
            "extendedRequestId" => Cow::Owned(head.extended_id()),
            "requestTime" => Cow::Owned(request_time::with(head.arrived, str::to_owned)),
            "requestTimeEpoch" => Cow::Owned(head.arrived.as_millis().to_string()),
            "domainName" if local_hosts::contains(&head.host) => Cow::Owned(self.host_with_port()),
            "domainName" => Cow::Borrowed(&*head.host),
            "domainPrefix" => Cow::Borrowed(head.host.split('.').next().unwrap_or_default()),
            "identity.sourceIp" => Cow::Owned(source_ip(&head.peer)),
            "identity.vpceId" => Cow::Borrowed(self.vpc_endpoint()?.endpoint.as_deref()?),
            "identity.vpcId" => Cow::Borrowed(self.vpc_endpoint()?.vpc.as_deref()?),
            "identity.apiKey" => self.given(name).or(self.key.as_ref().map(|k| k.value()))?.into(),
            "identity.apiKeyId" => Cow::Borrowed(self.key.as_ref()?.id()),
            "identity.userAgent" => Cow::Borrowed(head.headers.last_text("user-agent")?),
            _ => Cow::Borrowed(
                self.of_caller(name)
                    .or_else(|| self.of_entrance(name))
                    .or_else(|| self.given(name))?,
            ),
        })
    }

    /// The identity of a caller who has signed with an identity pool's credentials.
    pub(crate) fn cognito_identity(&self) -> Option<CognitoIdentity<'_>> {
        self.caller.as_ref()?.principal.cognito_identity()
    }

    /// The value of a variable about a caller who has signed the request.
    fn of_caller(&self, name: &str) -> Option<&str> {
        let caller = self.caller.as_ref()?;
        Some(match name.strip_prefix("identity.")? {
            "accountId" => &caller.principal.account,
            "caller" | "user" => &caller.principal.id,
            "userArn" => &caller.principal.arn,
            "accessKey" => caller.access_key_id(),
            "cognitoIdentityPoolId" => self.cognito_identity()?.pool,
            "cognitoIdentityId" => self.cognito_identity()?.id,
            "cognitoAuthenticationType" => self.cognito_identity()?.kind,
            "cognitoAuthenticationProvider" => self.cognito_identity()?.provider?,
            _ => return None,
        })
    }

    /// The value of a variable about the web ACL or the domain name.
    fn of_entrance(&self, name: &str) -> Option<&str> {
        match name {
            "webaclArn" => Some(&self.stage()?.web_acls.last()?.shared.arn),
            "wafResponseCode" => {
                Some(if self.is_allowed_by_acl? { "WAF_ALLOW" } else { "WAF_BLOCK" })
            }
            _ => self.of_domain(name),
        }
    }

    /// Applications build their URLs from the domain name, and a quickstart does not have port 443.
    fn host_with_port(&self) -> String {
        let named = self.head.headers.last_text("host").and_then(|host| host.rsplit_once(':'));
        let port = named.and_then(|(_, port)| port.parse().ok()).unwrap_or(self.head.port);
        format!("{}:{port}", self.head.host)
    }

    /// The value of a variable below `customDomain`.
    fn of_domain(&self, name: &str) -> Option<&str> {
        self.domain.as_ref()?.matched(&self.received, name.strip_prefix("customDomain.")?)
    }

    fn has_literal_paths(&self) -> bool {
        self.stage().is_some_and(|stage| stage.api_tags.paths == PathReading::Literal)
    }

    /// The value of a condition key, given its lowercase name.
    pub(crate) fn condition(&self, key: &str) -> Option<String> {
        match key {
            PATHS_KEY => self.has_literal_paths().then(|| LITERAL.to_owned()),
            "aws:sourcevpce" => self.vpc_endpoint()?.endpoint.clone(),
            "aws:sourcevpc" => self.vpc_endpoint()?.vpc.clone(),
            "aws:vpcsourceip" => {
                self.vpc_endpoint()?;
                authorizer::condition(self.head(), "aws:sourceip")
            }
            _ => authorizer::condition(self.head(), key),
        }
    }

    /// The members of `$context.identity` with their values, in AWS's order.
    pub(crate) fn identity(&self) -> impl Iterator<Item = (&'static str, Option<Cow<'_, str>>)> {
        let names: &[&str] = if self.key.is_some() { &IDENTITY_WITH_KEY } else { &IDENTITY };
        let network = if self.vpc_endpoint().is_some() { NETWORK } else { &[] };
        names.iter().chain(network).map(|name| (&name["identity.".len()..], self.variable(name)))
    }
}

impl input::Request for Context {
    /// Input of `$input.params()`; requested only after the method is known.
    fn parameters(self: Rc<Self>) -> Rc<Parameters> {
        let made = self.parameters.get_or_init(|| {
            let query = self.query();
            let header = |(name, value): (Name<'_>, FieldValue<'_>)| {
                Some((name.to_string(), value.text()?.to_owned()))
            };
            let headers = self.head.headers.iter().filter(|(name, _)| !is_taken_off(name.known()));
            Rc::new(Parameters {
                path: self.path_parameters().to_vec(),
                querystring: query
                    .iter()
                    .map(|(name, value)| (name.to_owned(), value.to_owned()))
                    .collect(),
                header: headers.filter_map(header).collect(),
            })
        });
        Rc::clone(made)
    }
}
