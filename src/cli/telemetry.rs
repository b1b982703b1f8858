//! The flags of `turnpike serve` for logs, traces, CloudWatch's metrics and the audit trail.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use clap::{Args, value_parser};

use super::secrets::contents;
use crate::node::TelemetryConfig;
use turnpike_control::text_file;
use turnpike_exporters::{Collector, LogDestination, TraceDestination};
use turnpike_http::client::Origin;

/// How much a node keeps of what has happened, and where it sends logs and traces.
#[derive(Args)]
pub(super) struct TelemetryFlags {
    /// Maximum size of the events of log groups on this node, in MiB; with 0 it keeps none.
    #[arg(long, env = "TURNPIKE_LOGS_MIB", default_value_t = TelemetryConfig::LOG_MIB)]
    logs_mib: u32,
    /// Maximum time for which this node keeps events, in days, whatever their group's retention is.
    #[arg(long, env = "TURNPIKE_LOGS_DAYS", default_value_t = TelemetryConfig::LOG_DAYS, value_parser = value_parser!(u16).range(1..))]
    logs_days: u16,
    /// Also send the events of log groups to `stdout`, to `file:PATH`, to Amazon's `cloudwatch` or
    /// `firehose`, or to the URL of an OpenTelemetry collector. Can be given several times.
    #[arg(long, env = "TURNPIKE_LOGS_TO", value_name = "DESTINATION", value_delimiter = ',', value_parser = for_logs)]
    logs_to: Vec<LogDestination>,
    /// Send traces to an OpenTelemetry collector (`http://HOST:4318`, `grpc://HOST:4317`, with TLS
    /// `https` and `grpcs`), to the X-Ray daemon (`udp://HOST:2000`), or to Amazon's `xray`. Can be
    /// given several times. Without it nothing is traced.
    #[arg(long, env = "TURNPIKE_TRACES_TO", value_name = "DESTINATION", value_delimiter = ',', value_parser = for_traces)]
    traces_to: Vec<TraceDestination>,
    /// File with headers for all OpenTelemetry collectors, one `Name: value` a line.
    #[arg(long, env = "TURNPIKE_OTLP_HEADERS_FILE", value_name = "FILE")]
    otlp_headers_file: Option<PathBuf>,
    /// MiB of the disk for this node's CloudWatch metrics; the oldest go first. 0 collects none.
    #[arg(long, env = "TURNPIKE_CLOUDWATCH_MIB", default_value_t = TelemetryConfig::default().metrics_size >> 20, value_parser = value_parser!(u64).range(..=1 << 24))]
    cloudwatch_mib: u64,
    /// Number of changes that the audit trail keeps for look-ups, for up to 90 days. 0 records
    /// nothing. Give it to all nodes.
    #[arg(long, env = "TURNPIKE_AUDIT_EVENTS", default_value_t = TelemetryConfig::default().audit_events)]
    audit_events: u64,
    /// Write the files of trails into this directory, a folder for each bucket, instead of to S3.
    /// Give it to all nodes.
    #[arg(long, env = "TURNPIKE_AUDIT_DIRECTORY", value_name = "DIRECTORY")]
    audit_directory: Option<PathBuf>,
    /// Seconds between deliveries of the files of trails.
    #[arg(long, env = "TURNPIKE_AUDIT_SECONDS", default_value_t = TelemetryConfig::default().audit_interval.as_secs(), value_parser = value_parser!(u64).range(1..=3600))]
    audit_seconds: u64,
}

impl TelemetryFlags {
    /// The settings; an error if the file with headers can't be used.
    pub(super) fn config(self) -> anyhow::Result<TelemetryConfig> {
        let Self { logs_mib, logs_days, mut logs_to, mut traces_to, otlp_headers_file, .. } = self;
        let add_headers = |collector: &mut Collector| {
            let Some(file) = &otlp_headers_file else { return Ok(()) };
            contents(file)
                .and_then(|bytes| {
                    collector.add_headers(&text_file::decode(&bytes)?).map_err(anyhow::Error::msg)
                })
                .with_context(|| format!("can't use the headers in {}", file.display()))
        };
        for destination in &mut logs_to {
            if let LogDestination::Otlp(collector) = destination {
                add_headers(collector)?;
            }
        }
        for destination in &mut traces_to {
            if let TraceDestination::Otlp(collector) = destination {
                add_headers(collector)?;
            }
        }
        Ok(TelemetryConfig {
            log_bytes: u64::from(logs_mib) << 20,
            log_days: logs_days,
            logs_to,
            traces_to,
            metrics_size: self.cloudwatch_mib << 20,
            audit_events: self.audit_events,
            audit_directory: self.audit_directory,
            audit_interval: Duration::from_secs(self.audit_seconds),
        })
    }
}

fn for_logs(text: &str) -> Result<LogDestination, String> {
    Ok(match (text, text.strip_prefix("file:")) {
        ("stdout", _) => LogDestination::Stdout,
        ("cloudwatch", _) => LogDestination::CloudWatch,
        ("firehose", _) => LogDestination::Firehose,
        (_, Some(path)) if !path.is_empty() => LogDestination::File(path.into()),
        _ => LogDestination::Otlp(
            text.parse()
                .map_err(|url| format!("stdout, file:PATH, cloudwatch, firehose or {url}"))?,
        ),
    })
}

fn for_traces(text: &str) -> Result<TraceDestination, String> {
    let has_port = |address: &str| {
        let url = format!("http://{address}");
        matches!(Origin::parse(&url), Some((origin, "")) if address.ends_with(&format!(":{}", origin.port)))
    };
    Ok(match (text, text.strip_prefix("udp://")) {
        ("xray", _) => TraceDestination::XRay,
        (_, Some(address)) if has_port(address) => TraceDestination::Daemon(address.to_owned()),
        _ => TraceDestination::Otlp(
            text.parse().map_err(|url| format!("xray, udp://HOST:PORT or {url}"))?,
        ),
    })
}
