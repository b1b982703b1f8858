//! The places to which a node can send logs and traces.

use std::path::PathBuf;

use crate::otlp::Collector;

/// Where log events are sent.
#[derive(Clone, Debug)]
pub enum LogDestination {
    /// Standard output.
    Stdout,
    /// A file.
    File(PathBuf),
    /// An OpenTelemetry collector.
    Otlp(Collector),
    /// Amazon's CloudWatch Logs.
    CloudWatch,
    /// The Firehose streams that stages name.
    Firehose,
}

/// Where traces are sent.
#[derive(Clone, Debug)]
pub enum TraceDestination {
    /// An OpenTelemetry collector.
    Otlp(Collector),
    /// The X-Ray daemon at `HOST:PORT`.
    Daemon(String),
    /// Amazon's X-Ray.
    XRay,
}

/// The OpenTelemetry collectors among the destinations of both signals.
pub fn collectors<'d>(
    logs: &'d mut [LogDestination],
    traces: &'d mut [TraceDestination],
) -> impl Iterator<Item = &'d mut Collector> {
    let of_logs = logs.iter_mut().filter_map(|destination| match destination {
        LogDestination::Otlp(collector) => Some(collector),
        _ => None,
    });
    of_logs.chain(traces.iter_mut().filter_map(|destination| match destination {
        TraceDestination::Otlp(collector) => Some(collector),
        _ => None,
    }))
}
