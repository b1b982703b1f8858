//! Sends spans and logs to an OpenTelemetry collector: Protocol Buffers over HTTP or gRPC.

mod collector;
mod grpc;
mod messages;
mod protobuf;

use std::sync::Arc;

use bytes::Bytes;
use http::Method;
use rustls::ClientConfig;

use crate::delivery::{Exporter, Failure, TIMEOUT};
use collector::MAX_ANSWER;
use turnpike_aws::client::retry_after;
use turnpike_http::client::http1::{Call, Client};
use turnpike_http::{Body, Headers, Known};
use turnpike_observe::log_event::LogEvent;
use turnpike_observe::spans::Sampled;

pub use collector::Collector;

/// The paths for traces, in HTTP and in gRPC.
const TRACES: [&str; 2] =
    ["/v1/traces", "/opentelemetry.proto.collector.trace.v1.TraceService/Export"];
/// The paths for logs.
const LOGS: [&str; 2] = ["/v1/logs", "/opentelemetry.proto.collector.logs.v1.LogsService/Export"];

/// A client of a collector.
pub(crate) struct Otlp {
    collector: Collector,
    node: u64,
    http: Client,
    grpc: grpc::Channel,
}

impl Otlp {
    /// A client without connections, which trusts the certificates of `tls`.
    pub(crate) fn new(collector: Collector, node: u64, tls: Arc<ClientConfig>) -> Self {
        Self { collector, node, grpc: grpc::Channel::new(&tls), http: Client::new(tls) }
    }

    /// Returns the number of spans or records that the collector has rejected.
    async fn export(&self, [http, grpc]: [&str; 2], message: Vec<u8>) -> Result<usize, Failure> {
        let answer = match self.collector.is_grpc {
            true => self.grpc.call(&self.collector, grpc, &message).await?,
            false => self.post(http, message).await?,
        };
        Ok(protobuf::first_integer(&answer).unwrap_or(0) as usize)
    }

    async fn post(&self, path: &str, message: Vec<u8>) -> Result<Bytes, Failure> {
        let mut headers = Headers::default();
        headers.append_text(Known::ContentType, "application/x-protobuf");
        self.collector
            .headers
            .iter()
            .cloned()
            .for_each(|(name, value)| headers.append(name, value));
        let call = Call {
            origin: Arc::clone(&self.collector.origin),
            tls: None,
            method: Method::POST,
            target: format!("{}{path}", self.collector.base),
            headers,
            body: Body::Whole(message.into()),
            timeout: TIMEOUT,
        };
        let answer = self.http.send(call).await?;
        match answer.status.as_u16() {
            200..300 => Ok(answer.body.whole(MAX_ANSWER as u64).await.unwrap_or_default()),
            status @ (429 | 502..=504) => {
                let delay = retry_after(|name| answer.headers.last_text(name));
                Err(Failure::Transient(format!("status {status}"), delay))
            }
            status => Err(Failure::Permanent(format!("status {status}"))),
        }
    }
}

impl Exporter<Arc<Sampled>> for Otlp {
    /// Each rejected span may have spoilt another request's trace, and counts as one.
    async fn send(&self, requests: &[Arc<Sampled>]) -> Result<usize, Failure> {
        self.export(TRACES, messages::traces(self.node, requests)).await
    }
}

impl Exporter<LogEvent> for Otlp {
    async fn send(&self, events: &[LogEvent]) -> Result<usize, Failure> {
        self.export(LOGS, messages::logs(self.node, events)).await
    }
}
