//! Applies the `OTEL_*` variables of one signal to its collectors.

use std::fs::File;
use std::io::{self, Read};
use std::sync::Arc;

use rustls::ClientConfig;

use super::values::{self, Parsed};
use super::variables::Variables;
use crate::otlp::Collector;
use turnpike_http::client::EndpointTls;

/// Maximum size of a PEM file, in bytes.
const MAX_PEM: u64 = 4 << 20;
/// The exporter options that select a collector.
const ADDRESS: [&str; 3] = ["ENDPOINT", "PROTOCOL", "INSECURE"];
/// The exporter options that name PEM files.
const TLS: [&str; 3] = ["CERTIFICATE", "CLIENT_CERTIFICATE", "CLIENT_KEY"];
/// The other exporter options.
const REQUESTS: [&str; 3] = ["HEADERS", "COMPRESSION", "TIMEOUT"];
/// The options of the batch processor that have an equivalent.
const BATCHES: [&str; 3] = ["SCHEDULE_DELAY", "EXPORT_TIMEOUT", "MAX_EXPORT_BATCH_SIZE"];

/// Traces or logs.
pub(super) struct Signal {
    /// Its name in variables.
    name: &'static str,
    /// The name of its batch processor in variables.
    processor: &'static str,
    /// The flag that takes precedence.
    flag: &'static str,
}

pub(super) const TRACES: Signal = Signal { name: "TRACES", processor: "BSP", flag: "--traces-to" };
pub(super) const LOGS: Signal = Signal { name: "LOGS", processor: "BLRP", flag: "--logs-to" };

impl Signal {
    /// The variable that lists the signal's exporters.
    pub(super) fn exporter(&self) -> String {
        format!("OTEL_{}_EXPORTER", self.name)
    }

    /// The signal's own variable for an exporter option, and the shared one.
    fn names(&self, option: &str) -> [String; 2] {
        let own = format!("OTEL_EXPORTER_OTLP_{}_{option}", self.name);
        [own, format!("OTEL_EXPORTER_OTLP_{option}")]
    }

    /// The variable that sets an exporter option for this signal.
    fn variable(&self, variables: &mut Variables, option: &str) -> String {
        let [own, shared] = self.names(option);
        if variables.peek(&own).is_none() {
            return shared;
        }
        variables.skip(&shared, "the variable for the signal takes precedence");
        own
    }

    fn read<T>(
        &self,
        variables: &mut Variables,
        option: &str,
        parse: impl FnOnce(&str) -> Parsed<T>,
    ) -> Option<T> {
        let name = self.variable(variables, option);
        variables.read(&name, parse)
    }

    fn skip(&self, variables: &mut Variables, options: &[&str], why: &str) {
        options.iter().flat_map(|it| self.names(it)).for_each(|name| variables.skip(&name, why));
    }

    /// Records why the signal's variables that are still unused have no effect.
    pub(super) fn skip_rest(&self, variables: &mut Variables) {
        let why = "no OpenTelemetry collector receives the signal";
        self.skip(variables, &[ADDRESS, TLS, REQUESTS].concat(), why);
        for option in BATCHES {
            variables.skip(&format!("OTEL_{}_{option}", self.processor), why);
        }
        let queue = format!("OTEL_{}_MAX_QUEUE_SIZE", self.processor);
        variables.skip(&queue, "each destination queues up to 32 MiB");
    }

    /// Returns `true` if a variable names the signal's collector.
    pub(super) fn has_endpoint(&self, variables: &Variables) -> bool {
        self.names("ENDPOINT").iter().any(|name| variables.peek(name).is_some())
    }

    /// The collector that the variables describe, unless its address or TLS files are unusable.
    pub(super) fn collector(&self, variables: &mut Variables) -> Option<Collector> {
        let is_grpc = self.read(variables, "PROTOCOL", values::protocol).unwrap_or(false);
        let name = self.variable(variables, "ENDPOINT");
        let default = if is_grpc { "http://localhost:4317" } else { "http://localhost:4318" };
        let is_bare = is_grpc && variables.peek(&name).and_then(values::bare_target).is_some();
        let is_insecure =
            is_bare && self.read(variables, "INSECURE", values::boolean) == Some(true);
        self.skip(variables, &["INSECURE"], "it applies only to a gRPC endpoint without a scheme");
        let path = format!("/v1/{}", self.name.to_lowercase());
        let suffix = (name == "OTEL_EXPORTER_OTLP_ENDPOINT").then_some(path.as_str());
        let parse = |endpoint: &str| {
            if is_grpc {
                return values::grpc_endpoint(endpoint, is_insecure);
            }
            values::http_endpoint(endpoint, suffix)
        };
        let mut collector = match variables.peek(&name) {
            Some(_) => variables.read(&name, parse)?,
            None => parse(default).ok()?,
        };
        // Without its TLS settings, the node could trust a server that the operator does not.
        if !self.configure(variables, &mut collector) {
            variables.fault(&name, "the collector's TLS files cannot be used");
            return None;
        }
        Some(collector)
    }

    /// Applies the variables to the collectors that the signal's flag names.
    pub(super) fn extend<'c>(
        &self,
        variables: &mut Variables,
        collectors: impl Iterator<Item = &'c mut Collector>,
    ) {
        let why = format!("{} takes precedence", self.flag);
        variables.skip(&self.exporter(), &why);
        self.skip(variables, &ADDRESS, &why);
        let name = self.variable(variables, "ENDPOINT");
        let named = variables.peek(&name).map(|it| values::grpc_endpoint(it, false).ok());
        for collector in collectors {
            // Credentials for one collector must not be sent to another.
            let is_same = |named: &Collector| named.has_address_of(collector);
            if named.as_ref().is_none_or(|named| named.as_ref().is_some_and(is_same)) {
                self.configure(variables, collector);
            } else {
                let why = format!("{} names a different collector than {name}", self.flag);
                self.skip(variables, &[TLS, REQUESTS].concat(), &why);
                self.pace(variables, collector);
            }
        }
    }

    /// Applies everything except the address. Returns `false` if the TLS files are unusable.
    fn configure(&self, variables: &mut Variables, collector: &mut Collector) -> bool {
        collector.headers = self.read(variables, "HEADERS", values::headers).unwrap_or_default();
        collector.uses_gzip =
            self.read(variables, "COMPRESSION", values::compression) == Some(true);
        let timeout = self.read(variables, "TIMEOUT", values::timeout);
        collector.pacing.timeout = timeout.unwrap_or(collector.pacing.timeout);
        self.pace(variables, collector);
        if !collector.origin.secure {
            self.skip(variables, &TLS, "the collector's address does not use TLS");
            return true;
        }
        self.tls(variables).map(|tls| collector.tls = tls).is_some()
    }

    /// Applies the options of the batch processor.
    fn pace(&self, variables: &mut Variables, collector: &mut Collector) {
        let [delay, timeout, size] = BATCHES.map(|it| format!("OTEL_{}_{it}", self.processor));
        let pacing = &mut collector.pacing;
        pacing.gather = variables.read(&delay, values::delay).unwrap_or(pacing.gather);
        pacing.max_weight = variables.read(&size, values::count).unwrap_or(pacing.max_weight);
        let timeout = variables.read(&timeout, values::timeout);
        pacing.timeout = pacing.timeout.min(timeout.unwrap_or(pacing.timeout));
    }

    /// `None` if the files are unusable, and `Some(None)` if no variable names a file.
    fn tls(&self, variables: &mut Variables) -> Option<Option<Arc<ClientConfig>>> {
        let names = TLS.map(|option| self.variable(variables, option));
        let given: Vec<_> = names.iter().filter(|name| variables.peek(name).is_some()).collect();
        let files = names.each_ref().map(|name| variables.read(name, read_pem));
        if files.iter().flatten().count() < given.len() {
            return None;
        }
        let config = match &files {
            [None, None, None] => return Some(None),
            [_, Some(_), None] | [_, None, Some(_)] => {
                Err("a client certificate and its key must be set together".to_owned())
            }
            [authorities, certificate, key] => {
                let identity = certificate.as_deref().zip(key.as_deref());
                EndpointTls::config_from_pem(authorities.as_deref(), identity)
            }
        };
        let report = |why: String| given.iter().for_each(|name| variables.fault(name, &why));
        config.map_err(report).ok().map(Some)
    }
}

/// The error omits the path: a common mistake is to put the key itself into the variable.
fn read_pem(path: &str) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let read = |file: File| -> io::Result<usize> { file.take(MAX_PEM + 1).read_to_end(&mut bytes) };
    match File::open(path).and_then(read) {
        Ok(length) if length as u64 <= MAX_PEM => Ok(bytes),
        Ok(_) => Err(format!("the file is larger than {MAX_PEM} bytes")),
        Err(error) => Err(format!("failed to read the file: {error}")),
    }
}
