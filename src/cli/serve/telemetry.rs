//! The flags of `turnpike serve` for logs, traces, CloudWatch's metrics and the audit trail.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::Context;
use clap::{Args, value_parser};

use crate::durations;
use crate::headings::TELEMETRY;
use crate::secrets::contents;
use turnpike_control::text_file;
use turnpike_exporters::{LogDestination, OtelEnvironment, TraceDestination, collectors};
use turnpike_http::client::Origin;
use turnpike_node::TelemetryConfig;

/// The retention and export of logs, traces, metrics and the audit trail.
#[derive(Args)]
pub(crate) struct TelemetryFlags {
    /// Maximum size of the log events stored on the node.
    ///
    /// With 0, the node stores no log events.
    #[arg(long, help_heading = TELEMETRY, env = "TURNPIKE_LOGS_MIB", value_name = "MIB",
        default_value_t = TelemetryConfig::LOG_MIB)]
    logs_mib: u32,
    /// Maximum age of the log events stored on the node.
    ///
    /// This limit applies even if a log group has a longer retention period.
    #[arg(long, help_heading = TELEMETRY, env = "TURNPIKE_LOGS_DAYS", value_name = "DAYS",
        default_value_t = TelemetryConfig::LOG_DAYS,
        value_parser = durations::days(value_parser!(u16).range(1..)))]
    logs_days: u16,
    /// Also send log group events to this destination.
    ///
    /// The destination is `stdout`, `file:PATH`, `cloudwatch` (Amazon CloudWatch Logs), `firehose`
    /// (Amazon Data Firehose), or the URL of an OpenTelemetry collector. This flag can be repeated.
    /// It takes precedence over OTEL_EXPORTER_OTLP_ENDPOINT and OTEL_LOGS_EXPORTER.
    #[arg(long, help_heading = TELEMETRY, env = "TURNPIKE_LOGS_TO", value_name = "DESTINATION",
        value_delimiter = ',', value_parser = for_logs)]
    logs_to: Vec<LogDestination>,
    /// Send distributed traces to this destination.
    ///
    /// The destination is an OpenTelemetry collector (`http://HOST:4318` or `grpc://HOST:4317`; use
    /// `https` or `grpcs` for TLS), the X-Ray daemon (`udp://HOST:2000`), or `xray` (AWS X-Ray).
    /// This flag can be repeated. It takes precedence over OTEL_EXPORTER_OTLP_ENDPOINT and
    /// OTEL_TRACES_EXPORTER. Without a destination, distributed tracing is disabled.
    #[arg(long, help_heading = TELEMETRY, env = "TURNPIKE_TRACES_TO", value_name = "DESTINATION",
        value_delimiter = ',', value_parser = for_traces)]
    traces_to: Vec<TraceDestination>,
    /// File of headers to send to OpenTelemetry collectors.
    ///
    /// Write one `Name: value` pair per line. If --logs-to or --traces-to names a collector, the
    /// headers are not sent to a different collector that only OTEL_* variables name.
    #[arg(long, help_heading = TELEMETRY, env = "TURNPIKE_OTLP_HEADERS_FILE", value_name = "FILE")]
    otlp_headers_file: Option<PathBuf>,
    /// Disk space for the node's CloudWatch metrics.
    ///
    /// When it is full, the oldest data is merged into longer periods, and then deleted. With 0, the
    /// node collects no CloudWatch metrics.
    #[arg(long, help_heading = TELEMETRY, env = "TURNPIKE_CLOUDWATCH_MIB", value_name = "MIB",
        default_value_t = TelemetryConfig::default().metrics_size >> 20,
        value_parser = value_parser!(u64).range(..=1 << 24))]
    cloudwatch_mib: u64,
    /// Number of changes that the audit trail keeps for lookups.
    ///
    /// Events are kept for up to 90 days. With 0, nothing is recorded. Use the same value on all
    /// nodes.
    #[arg(long, help_heading = TELEMETRY, env = "TURNPIKE_AUDIT_EVENTS", value_name = "N",
        default_value_t = TelemetryConfig::default().audit_events)]
    audit_events: u64,
    /// Write audit trail files to this directory instead of S3.
    ///
    /// Each bucket gets its own subdirectory. Use the same value on all nodes.
    #[arg(long, help_heading = TELEMETRY, env = "TURNPIKE_AUDIT_DIRECTORY", value_name = "DIR")]
    audit_directory: Option<PathBuf>,
    /// Interval between deliveries of audit trail files.
    #[arg(long, help_heading = TELEMETRY, env = "TURNPIKE_AUDIT_SECONDS", value_name = "SECONDS",
        default_value_t = TelemetryConfig::default().audit_interval.as_secs(),
        value_parser = durations::seconds(value_parser!(u64).range(1..=3600)))]
    audit_seconds: u64,
}

impl TelemetryFlags {
    /// The settings; an error if the file with headers can't be used.
    pub(crate) fn config(self) -> anyhow::Result<TelemetryConfig> {
        let Self { logs_mib, logs_days, mut logs_to, mut traces_to, otlp_headers_file, .. } = self;
        let flagged: Vec<_> =
            collectors(&mut logs_to, &mut traces_to).map(|it| it.clone()).collect();
        let mut otel = OtelEnvironment::apply(std::env::vars_os(), &mut logs_to, &mut traces_to);
        let mut has_replaced = false;
        for collector in collectors(&mut logs_to, &mut traces_to) {
            // Credentials for one collector must not be sent to another.
            let is_meant =
                flagged.is_empty() || flagged.iter().any(|it| it.has_address_of(collector));
            let Some(file) = otlp_headers_file.as_ref().filter(|_| is_meant) else { continue };
            has_replaced |= contents(file)
                .and_then(|bytes| {
                    collector.add_headers(&text_file::decode(&bytes)?).map_err(anyhow::Error::msg)
                })
                .with_context(|| format!("can't use the headers in {}", file.display()))?;
        }
        if has_replaced {
            let warning =
                "ignoring the headers in OTEL_* variables that --otlp-headers-file also sets";
            otel.warnings.push(warning.to_owned());
        }
        Ok(TelemetryConfig {
            log_bytes: u64::from(logs_mib) << 20,
            log_days: logs_days,
            logs_to,
            traces_to,
            otel,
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
        _ => {
            LogDestination::Otlp(text.parse().map_err(|url| {
                format!("{url}, or one of: stdout, file:PATH, cloudwatch, firehose")
            })?)
        }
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
            text.parse().map_err(|url| format!("{url}, or one of: xray, udp://HOST:PORT"))?,
        ),
    })
}
