//! The spans of a sampled request, as they wait to be exported.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use super::queue::Item;

/// X-Ray's name for the kind of service that a stage is.
pub const ORIGIN: &str = "AWS::ApiGateway::Stage";
/// The phase that calls the backend.
pub const INTEGRATION: &str = "integration";
/// About what a request takes beside the texts that its caller chooses, in bytes.
const OVERHEAD: usize = 1024;

/// A request, or an event of a WebSocket connection, that is part of a trace.
#[derive(Debug)]
pub struct Sampled {
    /// The trace's ID.
    pub trace: u128,
    /// The ID of the span of the whole request.
    pub id: u64,
    /// The ID of the caller's span.
    pub parent: Option<u64>,
    /// The caller's `tracestate`.
    pub state: Option<String>,
    /// The sampling rule that chose it, unless its caller did.
    pub rule: Option<Arc<str>>,
    /// Its start and end, since 1970.
    pub time: Range<Duration>,
    /// Where it was served.
    pub place: Place,
    /// What was asked.
    pub request: Request,
    /// The response's status.
    pub status: u16,
    /// The length of the response's body in bytes, if it is known.
    pub length: Option<u64>,
    /// The type of the gateway response, if the last phase has refused the request.
    pub refusal: Option<&'static str>,
    /// Its phases, in order.
    pub phases: Vec<Phase>,
    /// The call of the integration, if one was made.
    pub call: Option<Call>,
}

/// The stage and method that have served a request.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct Place {
    /// `{API's name}/{stage}`.
    pub service: String,
    /// The stage's ARN.
    pub arn: String,
    /// The account's ID.
    pub account: String,
    /// The API's ID.
    pub api: String,
    /// The stage's name.
    pub stage: String,
    /// The stage's name in metrics, which tells a canary.
    pub counted_as: String,
    /// The method's verb and its resource's path, or the key of a WebSocket route.
    pub method: Option<(&'static str, String)>,
}

/// What spans show of a request. Its query is left out, since it may hold secrets.
#[derive(Debug)]
pub struct Request {
    /// The request's ID.
    pub id: String,
    /// The extended ID.
    pub extended_id: String,
    /// The verb, or `CONNECT`, `MESSAGE` or `DISCONNECT` of a connection.
    pub verb: String,
    /// `http` or `https`.
    pub scheme: &'static str,
    /// The host that was asked for.
    pub host: String,
    /// The local port.
    pub port: u16,
    /// The path.
    pub path: String,
    /// The caller's address.
    pub client: String,
    /// The caller's `User-Agent`.
    pub agent: Option<String>,
    /// The ID of the WebSocket connection.
    pub connection: Option<String>,
}

/// The span of a phase.
#[derive(Debug)]
pub struct Phase {
    /// The span's ID.
    pub id: u64,
    /// The name of the phase's file.
    pub name: &'static str,
    /// Its start and end, since 1970.
    pub time: Range<Duration>,
}

/// The call of an integration.
#[derive(Debug)]
pub struct Call {
    /// The verb.
    pub verb: String,
    /// The URL without its query.
    pub url: String,
    /// The AWS service, if one is called.
    pub service: Option<String>,
    /// The function's name, if one is invoked.
    pub function: Option<String>,
    /// The response's status, if there was one.
    pub status: Option<u16>,
    /// The integration's latency.
    pub latency: Option<Duration>,
}

impl Sampled {
    /// The call that a phase has made.
    pub fn call_of(&self, phase: &Phase) -> Option<&Call> {
        self.call.as_ref().filter(|_| phase.name == INTEGRATION)
    }

    /// The type of the gateway response, if this phase has refused the request.
    pub fn refusal_of(&self, phase: &Phase) -> Option<&'static str> {
        self.refusal.filter(|_| self.phases.last().is_some_and(|last| last.id == phase.id))
    }
}

impl Item for Arc<Sampled> {
    const SIGNAL: &'static str = "traces";

    fn size(&self) -> usize {
        let Request { host, path, agent, .. } = &self.request;
        let url = self.call.as_ref().map(|call| &call.url);
        let texts = [host, path].into_iter().chain(agent).chain(&self.state).chain(url);
        OVERHEAD + texts.map(String::len).sum::<usize>()
    }
}
