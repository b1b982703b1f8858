//! OTLP's requests to export spans and logs, with the attributes of OpenTelemetry's conventions.
//! The numbers of fields are those of `opentelemetry/proto/{common,trace,logs}/v1`.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use super::protobuf::Writer;
use turnpike_observe::log_event::LogEvent;
use turnpike_observe::spans::{Phase, Sampled};

/// Fields of `Span`.
mod span {
    pub(super) const TRACE_ID: u8 = 1;
    pub(super) const ID: u8 = 2;
    pub(super) const STATE: u8 = 3;
    pub(super) const PARENT: u8 = 4;
    pub(super) const NAME: u8 = 5;
    pub(super) const KIND: u8 = 6;
    pub(super) const START: u8 = 7;
    pub(super) const END: u8 = 8;
    pub(super) const ATTRIBUTES: u8 = 9;
    pub(super) const STATUS: u8 = 15;
}

/// Fields of `LogRecord`.
mod record {
    pub(super) const TIME: u8 = 1;
    pub(super) const BODY: u8 = 5;
    pub(super) const ATTRIBUTES: u8 = 6;
}

/// Fields of `AnyValue`.
const STRING: u8 = 1;
const INTEGER: u8 = 3;
/// The field of a scope that has its spans or records.
const ITEM: u8 = 2;
/// Verbs that may name a span; callers can make up any number of others.
const VERBS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];
/// The size that the spans of most requests stay below, in bytes.
const USUAL_TRACE: usize = 1536;

enum Kind {
    Internal = 1,
    Server = 2,
    Client = 3,
}

/// Attributes that the operator adds to the resource. They replace those with the same keys.
type Attributes = [(String, String)];

/// An `ExportTraceServiceRequest`, in which each stage is a service.
pub(super) fn traces(node: u64, extra: &Attributes, requests: &[Arc<Sampled>]) -> Vec<u8> {
    let mut out = Writer(Vec::with_capacity(requests.len() * USUAL_TRACE));
    for alike in requests.chunk_by(|a, b| a.place.service == b.place.service) {
        resource(&mut out, Some(&alike[0].place.service), node, extra, |out| {
            for sampled in alike {
                out.message(ITEM, |out| request_span(out, sampled));
                for phase in &sampled.phases {
                    out.message(ITEM, |out| phase_span(out, sampled, phase));
                }
            }
        });
    }
    out.0
}

/// An `ExportLogsServiceRequest`.
pub(super) fn logs(node: u64, extra: &Attributes, events: &[LogEvent]) -> Vec<u8> {
    let mut out = Writer::default();
    resource(&mut out, None, node, extra, |out| {
        for LogEvent { destination, timestamp, message } in events {
            out.message(ITEM, |out| {
                out.fixed(record::TIME, timestamp.unsigned_abs().saturating_mul(1_000_000));
                out.message(record::BODY, |out| out.bytes(STRING, message));
                attribute(out, record::ATTRIBUTES, "aws.log.group.name", &destination.group);
                attribute(
                    out,
                    record::ATTRIBUTES,
                    "aws.log.stream.name",
                    &destination.stream_on(node),
                );
            });
        }
    });
    out.0
}

/// `ResourceSpans` and `ResourceLogs` are alike: a resource, and a scope with its name and items.
fn resource(
    out: &mut Writer,
    stage: Option<&str>,
    node: u64,
    extra: &Attributes,
    items: impl FnOnce(&mut Writer),
) {
    let node = node.to_string();
    let own = [
        ("service.name", stage.or(Some("turnpike"))),
        ("service.instance.id", Some(node.as_str())),
        ("turnpike.stage", stage),
    ];
    out.message(1, |out| {
        out.message(1, |out| {
            for (key, value) in own {
                if let Some(value) = value.filter(|_| extra.iter().all(|(it, _)| it != key)) {
                    attribute(out, 1, key, value);
                }
            }
            extra.iter().for_each(|(key, value)| attribute(out, 1, key, value));
        });
        out.message(2, |out| {
            out.message(1, |out| out.bytes(1, "turnpike"));
            items(out);
        });
    });
}

fn request_span(out: &mut Writer, sampled: &Sampled) {
    let Sampled { place, request, .. } = sampled;
    let route = place.method.as_ref().map_or("", |(_, path)| path);
    let is_known = request.connection.is_some() || VERBS.contains(&&*request.verb);
    let name = [if is_known { &*request.verb } else { "HTTP" }, route].join(" ");
    begin(out, sampled, (sampled.id, sampled.parent), name.trim_end(), &sampled.time);
    out.integer(span::KIND, Kind::Server as u64);
    if let Some(connection) = &request.connection {
        text(out, "network.protocol.name", "websocket");
        text(out, "turnpike.connection_id", connection);
        text(out, "turnpike.route_key", route);
    } else {
        text(out, "http.request.method", if is_known { &request.verb } else { "_OTHER" });
        text(out, "http.route", route);
        text(out, "url.scheme", request.scheme);
        text(out, "url.path", &request.path);
    }
    number(out, "http.response.status_code", sampled.status);
    text(out, "server.address", &request.host);
    number(out, "server.port", request.port);
    text(out, "client.address", &request.client);
    text(out, "user_agent.original", request.agent.as_deref().unwrap_or_default());
    text(out, "aws.request_id", &request.id);
    text(out, "cloud.resource_id", &place.arn);
    if sampled.status >= 500 {
        fail(out, sampled.refusal.unwrap_or(&sampled.status.to_string()));
    }
}

fn phase_span(out: &mut Writer, sampled: &Sampled, phase: &Phase) {
    let call = sampled.call_of(phase);
    begin(out, sampled, (phase.id, Some(sampled.id)), phase.name, &phase.time);
    out.integer(span::KIND, call.map_or(Kind::Internal, |_| Kind::Client) as u64);
    if let Some(call) = call {
        text(out, "http.request.method", &call.verb);
        text(out, "url.full", &call.url);
        text(out, "faas.invoked_name", call.function.as_deref().unwrap_or_default());
    }
    let status = call.and_then(|call| call.status);
    if let Some(status) = status {
        number(out, "http.response.status_code", status);
    }
    match (sampled.refusal_of(phase), status) {
        (Some(refusal), _) => fail(out, refusal),
        (None, Some(status @ 400..)) => fail(out, &status.to_string()),
        _ => {}
    }
}

fn begin(
    out: &mut Writer,
    sampled: &Sampled,
    (id, parent): (u64, Option<u64>),
    name: &str,
    time: &Range<Duration>,
) {
    out.bytes(span::TRACE_ID, sampled.trace.to_be_bytes());
    out.bytes(span::ID, id.to_be_bytes());
    if let Some(state) = &sampled.state {
        out.bytes(span::STATE, state);
    }
    if let Some(parent) = parent {
        out.bytes(span::PARENT, parent.to_be_bytes());
    }
    out.bytes(span::NAME, name);
    out.fixed(span::START, time.start.as_nanos() as u64);
    out.fixed(span::END, time.end.as_nanos() as u64);
}

fn fail(out: &mut Writer, kind: &str) {
    const CODE: u8 = 3;
    const ERROR: u64 = 2;
    text(out, "error.type", kind);
    out.message(span::STATUS, |out| out.integer(CODE, ERROR));
}

/// An attribute of a span, unless it is empty.
fn text(out: &mut Writer, key: &str, value: &str) {
    if !value.is_empty() {
        attribute(out, span::ATTRIBUTES, key, value);
    }
}

fn number(out: &mut Writer, key: &str, value: u16) {
    key_value(out, span::ATTRIBUTES, key, |out| out.integer(INTEGER, value.into()));
}

fn attribute(out: &mut Writer, field: u8, key: &str, value: &str) {
    key_value(out, field, key, |out| out.bytes(STRING, value));
}

fn key_value(out: &mut Writer, field: u8, key: &str, value: impl FnOnce(&mut Writer)) {
    out.message(field, |out| {
        out.bytes(1, key);
        out.message(2, value);
    });
}
