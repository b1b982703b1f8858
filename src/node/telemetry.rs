//! A node's logs, traces, CloudWatch metrics and audit trail: where they are kept, and where they go.

use std::sync::Arc;

use turnpike_cluster::Cluster;

use super::config::Config;
use turnpike_audit::Audit;
use turnpike_aws::client::{Aws, Environment};
use turnpike_catalog::Catalog;
use turnpike_cloudwatch::Metrics;
use turnpike_exporters::{Exporters, Printer, Source, TraceDestination};
use turnpike_functions::Settings as FunctionSettings;
use turnpike_http::client::Upstream;
use turnpike_logs::{Logs, Settings};
use turnpike_observe::clock::Clock;
use turnpike_observe::recorder::Recorder;
use turnpike_traffic::execute::explain::Explain;
use turnpike_traffic::execute::{Monitor, Sampler, Tracer};

/// Bytes that logs and metrics leave free beyond the disk's reserve, for the cluster's store.
const HEADROOM: u64 = 128 << 20;

/// What a node records. Cheap to clone.
#[derive(Clone)]
pub(super) struct Telemetry {
    pub(super) logs: Logs,
    pub(super) metrics: Metrics,
    pub(super) audit: Audit,
    pub(super) sampler: Sampler,
    /// None unless traces have a destination.
    tracer: Option<Tracer>,
    /// AWS's services, which integrations call with the same credentials.
    pub(super) aws: Aws,
    exporters: Exporters,
    printer: Printer,
}

impl Telemetry {
    /// Opens the node's stores, and starts the exporters that its settings name.
    pub(super) fn start(
        config: &Config,
        cluster: &Cluster,
        catalog: &Catalog,
        clock: &Clock,
        tls: &Upstream,
        recorder: &Recorder,
    ) -> Self {
        let (wanted, region, tls) =
            (&config.telemetry, config.region.clone(), Arc::clone(tls.plain()));
        let environment =
            Environment::of_this_process().with_emulator(config.aws_endpoint.as_deref());
        let aws = Aws::new(environment, &region, clock.clone(), Arc::clone(&tls));
        let mut exporters =
            Exporters::new(Source { node: cluster.id(), region, aws: aws.clone(), tls });
        let free = config.reserve.saturating_add(HEADROOM);
        let settings = Settings {
            directory: config.data.join("logs"),
            bytes: wanted.log_bytes,
            days: wanted.log_days,
            free,
        };
        let forwards = wanted.logs_to.iter().map(|to| exporters.logs(to.clone())).collect();
        let logs = Logs::start(settings, cluster, catalog.clone(), clock.clone(), forwards);
        let settings = turnpike_cloudwatch::Settings {
            directory: config.data.clone(),
            size: config.telemetry.metrics_size,
            reserve: free,
        };
        let metrics = Metrics::start(cluster.clone(), clock.clone(), settings);
        let audit = Audit::new(catalog.clone(), config.telemetry.audit_events);
        wanted.otel.notices.iter().for_each(|notice| tracing::info!("{notice}"));
        wanted.otel.warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
        let mut sampler = Sampler::new(catalog.clone());
        if let Some(sampling) = wanted.otel.sampling {
            sampler = sampler.with_ratio(sampling.ratio, sampling.is_parent_based);
        }
        let tracer = (!wanted.traces_to.is_empty()).then(|| {
            let exemplars = exporters.exemplars(recorder.clone());
            let queues = wanted.traces_to.iter().map(|to| exporters.traces(to.clone()));
            Tracer { sampler: sampler.clone(), queues: queues.chain([exemplars]).collect() }
        });
        let printer = Printer::start();
        Self { logs, metrics, audit, sampler, tracer, aws, exporters, printer }
    }

    /// Where the records of requests go.
    pub(super) fn monitor(&self, explain: Explain, clock: &Clock) -> Monitor {
        Monitor {
            explain,
            logs: self.logs.queue(),
            printed: self.printer.queue.clone(),
            tracer: self.tracer.clone(),
            clock: clock.clone(),
        }
    }

    /// The settings of functions, with the places for their logs and segments.
    pub(super) fn functions(&self, config: &Config) -> Option<FunctionSettings> {
        let xray_daemon = config.telemetry.traces_to.iter().find_map(|to| match to {
            TraceDestination::Daemon(address) => Some(address.clone()),
            _ => None,
        });
        Some(FunctionSettings {
            logs: Some(self.logs.queue()),
            xray_daemon,
            ..config.functions.clone()?
        })
    }

    /// Writes and sends what is queued.
    pub(super) async fn stop(&self) {
        let Self { logs, metrics, audit, .. } = self;
        tokio::join!(logs.sync(), metrics.stop(), audit.flush(), self.printer.flush());
        self.exporters.stop().await;
    }
}
