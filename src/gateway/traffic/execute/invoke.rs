//! Test invocations: the control plane's only way into the data plane. The request is made up by an
//! operator, and runs against the API as it is now, not as it was deployed.
//!
//! It goes through the same phases as a caller's, from the method request on; stage, authorizer,
//! API key and limits are left out. It has an execution log, and no metrics.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::LocalBoxFuture;
use http::{HeaderValue, Method as Verb};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use tokio::time::Instant;

use super::access::authorizer::{self, Step};
use super::access::policy;
use super::backends::Limits;
use super::monitoring::log_lines::TRACE_ID;
use super::state::{Admitted, Outcome, Routed};
use super::{Backends, Owner, Reach, gateway_response, perform};
use crate::ids;
use crate::message::{Head, Peer, Refusal, Request, Via};
use crate::stage::{CompiledAuthorizer, CompiledStage, PathParameters, Side};
use turnpike_catalog::ClientIdentity;
use turnpike_http::client::{Identity, Upstream};
use turnpike_http::{Body, Headers, Name, RequestUri};
use turnpike_model::id::StageName;
use turnpike_model::rest::{self, Authorizer, IntegrationType, Snapshot, Strings};
use turnpike_observe::clock::Clock;
use turnpike_observe::execution_log::ExecutionLog;
use turnpike_observe::per_thread::Local;

/// Timeout for a test: the longest timeout of an integration, and a second for the rest of its
/// response.
const DEADLINE: Duration = Duration::from_secs(30);
/// Name of the stage in the event that an authorizer gets in a test.
const AUTHORIZER_STAGE: &str = "ESTestInvoke-stage";
/// Characters to be encoded in a path with a query. Braces and existing escapes stay.
const NOT_IN_A_URI: &AsciiSet = &CONTROLS
    .add(b' ')
    .add(b'"')
    .add(b'#')
    .add(b'<')
    .add(b'>')
    .add(b'\\')
    .add(b'^')
    .add(b'`')
    .add(b'|');

/// Runs tests. Cheap to clone. Each test has connections of its own, like a new caller.
#[derive(Clone)]
pub struct Invoker {
    tls: Upstream,
    reach: Reach,
    clock: Clock,
    owner: Arc<Owner>,
    limits: Limits,
}

/// The request of a test, as an operator describes it.
#[derive(Debug, Default)]
pub struct Sample {
    /// Path and query. A path that does not match the resource has no parameters.
    pub path_with_query: Option<String>,
    /// Header fields; a name may have several values.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: String,
    /// Stage variables.
    pub variables: Strings,
    /// `$context` variables, for authorizers.
    pub context: Strings,
}

/// A test of a method.
pub struct Trial {
    /// The API as it is now, with only this method and what it needs.
    pub api: Snapshot,
    /// The request's verb.
    pub verb: String,
    /// The rest of the request.
    pub sample: Sample,
    /// The client certificate to present to the backend.
    pub certificate: Option<ClientIdentity>,
}

/// The result of a method's test.
pub struct Invoked {
    /// The status.
    pub status: u16,
    /// Header fields in order, with duplicates.
    pub headers: Vec<(String, String)>,
    /// The body.
    pub body: Bytes,
    /// The execution log.
    pub log: String,
    /// Duration of the test.
    pub latency: Duration,
}

/// What an authorizer allows a caller.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Permission {
    /// The caller's principal ID, as the authorizer gave it.
    pub principal: Option<String>,
    /// The policy, in JSON.
    pub policy: Option<String>,
    /// The authorizer's context, by name.
    pub authorization: BTreeMap<String, Vec<String>>,
    /// Claims of a user pool's token.
    pub claims: Strings,
}

impl Permission {
    /// Principal and policy that a function returned, or a token's claims.
    fn of(permission: &crate::authorizer::Permission) -> Self {
        if !permission.claims.is_empty() {
            let owned = |(name, value): (&str, &str)| (name.to_owned(), value.to_owned());
            return Self {
                claims: permission.claims.iter().map(owned).collect(),
                ..Self::default()
            };
        }
        Self {
            principal: Some(permission.principal.clone()),
            policy: Some(permission.policy_text.clone()),
            ..Self::default()
        }
    }
}

/// The result of an authorizer's test.
pub struct Asked {
    /// The status that a caller would get, or 200 for an authorized one.
    pub status: u16,
    /// What the caller is allowed.
    pub permission: Option<Permission>,
    /// The execution log.
    pub log: String,
    /// Duration of the test.
    pub latency: Duration,
}

/// Why a test's request is invalid.
#[derive(Debug, PartialEq, thiserror::Error)]
pub enum Malformed {
    /// A header field has an invalid name or value.
    #[error("Invalid request header: {0}")]
    Header(String),
    /// There are too many header fields, or they are too long.
    #[error("Request header fields too large")]
    Headers,
    /// Path and query are too long.
    #[error("Request URI too long")]
    Uri,
    /// The verb is invalid.
    #[error("Invalid HTTP method: {0}")]
    Verb(String),
    /// The API has no method to test.
    #[error("No integration defined for method")]
    NoMethod,
}

impl Invoker {
    /// Trusts the certificates of `tls`, and reaches everything else by `reach`.
    pub fn new(
        tls: Upstream,
        reach: Reach,
        clock: Clock,
        owner: Arc<Owner>,
        limits: Limits,
    ) -> Self {
        Self { tls, reach, clock, owner, limits }
    }

    fn backends(&self) -> Backends {
        Backends::new(self.reach.clone(), self.clock.clone(), self.limits)
    }

    /// Tests a method.
    pub fn method(&self, trial: Trial) -> LocalBoxFuture<'_, Result<Invoked, Malformed>> {
        Box::pin(async move {
            let (routed, path_parameters) = trial.route(self.clock.since_epoch(), &self.tls)?;
            let log = ExecutionLog::new(routed.request.id.to_string(), self.clock.clone());
            let mut outcome =
                Outcome::new(&Local::of(&self.owner), &routed.request, Instant::now());
            outcome.begin_log(log);
            outcome.context_mut().located(&routed.stage, Side::Base, None);
            outcome.context_mut().routed(&routed.request, &routed.method, path_parameters);
            let backends = self.backends();
            let run = Box::pin(perform(Admitted(Box::new(routed)), &backends, &mut outcome));
            let result = tokio::time::timeout(DEADLINE, run)
                .await
                .unwrap_or_else(|_| Err(Refusal::timeout()));
            let (reply, headers) = match result {
                Ok(reply) => {
                    let trace = outcome
                        .log_and_trace_id()
                        .1
                        .map(|trace| (TRACE_ID.to_owned(), trace.to_owned()));
                    let headers = trace.into_iter().chain(readable(&reply.headers)).collect();
                    (reply, headers)
                }
                Err(refusal) => {
                    outcome.refused(&refusal);
                    let reply = gateway_response::render(&refusal, outcome.context());
                    // For a failure AWS shows the error's type alone.
                    let headers = readable(&reply.headers)
                        .filter(|(name, _)| name == "x-amzn-ErrorType")
                        .collect();
                    (reply, headers)
                }
            };
            Ok(Invoked {
                status: reply.status.as_u16(),
                headers,
                // Bodies are read whole for the execution log.
                body: if let Body::Whole(bytes) = reply.body { bytes } else { Bytes::new() },
                log: outcome.log().map(|log| log.render()).unwrap_or_default(),
                latency: outcome.elapsed(),
            })
        })
    }

    /// Tests an authorizer of an API as it is now.
    pub fn authorizer<'a>(
        &'a self,
        api: &'a Snapshot,
        authorizer: &'a Authorizer,
        sample: Sample,
    ) -> LocalBoxFuture<'a, Result<Asked, Malformed>> {
        Box::pin(async move {
            let (headers, uri) = (sample.headers()?, sample.uri("/")?);
            let path = uri.path().to_owned();
            let mut stage = CompiledStage::undeployed(api, &sample.variables, (&self.tls, None));
            stage.name = StageName::new(AUTHORIZER_STAGE);
            let request = Request::new(
                made_up(Verb::GET, uri, headers, self.clock.since_epoch()),
                Body::Empty,
            );
            let log = ExecutionLog::new(request.id.to_string(), self.clock.clone());
            let mut outcome = Outcome::new(&Local::of(&self.owner), &request, Instant::now());
            outcome.begin_log(log);
            outcome.context_mut().located(&Local::of(&Arc::new(stage)), Side::Base, None);
            outcome.context_mut().give(sample.context);
            let compiled = CompiledAuthorizer::new(authorizer, &sample.variables);
            let arn = policy::method_arn(outcome.context(), &path);
            // Without a method there are no scopes: only identity tokens are accepted.
            let step = Step { authorizer: &compiled, path: &path, arn: &arn, scopes: &[] };
            let result = Box::pin(authorizer::ask(step, &self.backends(), &mut outcome)).await;
            let status = result.as_ref().map_or_else(|denied| denied.status(), |_| 200);
            let permission = result.ok().map(|authorized| Permission::of(&authorized.permission));
            let log = outcome.log().map(|log| log.render()).unwrap_or_default();
            Ok(Asked { status, permission, log, latency: outcome.elapsed() })
        })
    }
}

/// The head of a test's request.
fn made_up(method: Verb, uri: RequestUri, headers: Headers, arrived: Duration) -> Head {
    Head {
        id: ids::long(),
        extended: ids::short(),
        arrived,
        method,
        uri,
        host: "testPrefix.testDomainName".into(),
        headers,
        peer: Peer::Test,
        via: Via::Direct,
        port: 443,
        secure: true,
        client: None,
    }
}

impl Trial {
    /// The request with its method, as if it had passed the phases that a test leaves out.
    fn route(
        mut self,
        now: Duration,
        tls: &Upstream,
    ) -> Result<(Routed, PathParameters), Malformed> {
        let resource = self.api.resources.first().ok_or(Malformed::NoMethod)?;
        let method = resource.methods.first().ok_or(Malformed::NoMethod)?;
        let proxied = method.integration.as_ref().is_some_and(|integration| {
            matches!(integration.kind, IntegrationType::HttpProxy | IntegrationType::AwsProxy)
        });
        // A method for `ANY` is found by every verb.
        let verb =
            if method.verb == rest::Verb::Any { rest::Verb::Get } else { method.verb }.as_str();
        let uri = self.sample.uri(&resource.path)?;
        let path = uri.path().to_owned();
        let identity = self.certificate.as_ref().and_then(|it| Identity::read(&it.chain, &it.key));
        let tls = (tls, identity.as_ref());
        let stage = CompiledStage::undeployed(&self.api, &self.sample.variables, tls);
        let router = &stage.deployed(Side::Base).router;
        let method = router.find(&resource.path, verb).map(|found| Arc::clone(found.method));
        let method = method.ok_or(Malformed::NoMethod)?;
        let path_parameters =
            router.find(&path, verb).map(|found| found.parameters).unwrap_or_default();
        // AWS chooses mapping templates for JSON, whatever the sample's content type.
        for (name, value) in &mut self.sample.headers {
            if !proxied && name.eq_ignore_ascii_case("content-type") {
                "application/json".clone_into(value);
            }
        }
        let headers = self.sample.headers()?;
        let verb =
            Verb::from_bytes(self.verb.as_bytes()).map_err(|_| Malformed::Verb(self.verb))?;
        let head = made_up(verb, uri, headers, now);
        let body = if self.sample.body.is_empty() {
            Body::Empty
        } else {
            Body::Whole(self.sample.body.into())
        };
        let request = Request::new(head, body);
        let (stage, method) = (Local::of(&Arc::new(stage)), Local::of(&method));
        Ok((Routed { request, stage, method, path: path.into() }, path_parameters))
    }
}

impl Sample {
    fn headers(&self) -> Result<Headers, Malformed> {
        let mut headers = Headers::with_capacity(self.headers.len() + 2);
        for (name, value) in &self.headers {
            let malformed = || Malformed::Header(name.clone());
            let field = Name::given(name.as_bytes()).map_err(|_| malformed())?;
            headers.append(field, HeaderValue::from_str(value).map_err(|_| malformed())?);
        }
        if headers.wire_size() > Limits::default().headers {
            return Err(Malformed::Headers);
        }
        Ok(headers)
    }

    /// Path and query, by default the resource's path with its braces.
    fn uri(&self, resource: &str) -> Result<RequestUri, Malformed> {
        let text =
            self.path_with_query.as_deref().filter(|text| !text.is_empty()).unwrap_or(resource);
        let slash = if text.starts_with('/') { "" } else { "/" };
        let encoded = format!("{slash}{}", utf8_percent_encode(text, NOT_IN_A_URI));
        if encoded.len() > Limits::default().url {
            return Err(Malformed::Uri);
        }
        RequestUri::parse(&encoded).ok_or(Malformed::Uri)
    }
}

/// Header fields as text.
fn readable(headers: &Headers) -> impl Iterator<Item = (String, String)> {
    headers.iter().map(|(name, value)| {
        (name.to_string(), String::from_utf8_lossy(value.as_bytes()).into_owned())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample(path_with_query: &str) -> Sample {
        Sample { path_with_query: Some(path_with_query.to_owned()), ..Sample::default() }
    }

    #[test]
    fn any_text_is_path_and_query() {
        for (text, expected) in [
            ("/pets/1?a=b", "/pets/1?a=b"),
            ("pets", "/pets"),
            ("", "/pets/{petId}"),
            ("?a=b", "/?a=b"),
            ("/a b/é?x=|#y", "/a%20b/%C3%A9?x=%7C%23y"),
            ("http://elsewhere/x", "/http://elsewhere/x"),
            ("//elsewhere/x", "//elsewhere/x"),
            ("/a%2Fb", "/a%2Fb"),
        ] {
            let uri = sample(text).uri("/pets/{petId}").map(|uri| uri.as_str().to_owned());
            assert_eq!(uri.as_deref(), Ok(expected), "{text}");
        }
        assert_eq!(sample(&"/é".repeat(5_000)).uri("/").err(), Some(Malformed::Uri));
    }

    #[test]
    fn headers_that_are_none_are_refused() {
        for (name, value, expected) in [
            ("X-Fine", "é".to_owned(), None),
            ("not a name", "x".to_owned(), Some(Malformed::Header("not a name".to_owned()))),
            ("X-Split", "a\r\nb".to_owned(), Some(Malformed::Header("X-Split".to_owned()))),
            ("X-Long", "x".repeat(20_000), Some(Malformed::Headers)),
        ] {
            let sample = Sample { headers: vec![(name.to_owned(), value)], ..Sample::default() };
            assert_eq!(sample.headers().err(), expected, "{name}");
        }
    }
}
