//! Applies OpenTelemetry's standard environment variables to the destinations that flags name.
//!
//! Platforms set these variables for every process, so no value prevents a node from starting.
//! Each variable that has no effect is reported instead.

mod signal;
#[cfg(test)]
mod tests;
mod values;
mod variables;

use std::collections::BTreeMap;
use std::ffi::OsString;

use crate::destinations::{LogDestination, TraceDestination, collectors};
use signal::{LOGS, Signal, TRACES};
use variables::Variables;

/// The samplers, with their fixed ratios.
const SAMPLERS: [(&str, Option<f64>); 3] =
    [("always_on", Some(1.0)), ("always_off", Some(0.0)), ("traceidratio", None)];

/// The effects of the variables, apart from their changes to destinations.
#[derive(Clone, Debug, Default)]
pub struct OtelEnvironment {
    /// The sampler that replaces X-Ray's sampling rules, if a variable selects one.
    pub sampling: Option<Sampling>,
    /// Messages about variables that have no effect. They contain no values.
    pub warnings: Vec<String>,
    /// Messages about the collectors that only variables name.
    pub notices: Vec<String>,
}

/// An OpenTelemetry sampler.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Sampling {
    /// The fraction of traces that are sampled.
    pub ratio: f64,
    /// Whether a caller's sampling decision takes precedence.
    pub is_parent_based: bool,
}

impl OtelEnvironment {
    /// Configures the collectors in the lists, and adds destinations to a list that is empty.
    pub fn apply(
        environment: impl IntoIterator<Item = (OsString, OsString)>,
        logs: &mut Vec<LogDestination>,
        traces: &mut Vec<TraceDestination>,
    ) -> Self {
        let (mut variables, mut this) = (Variables::new(environment), Self::default());
        if variables.read("OTEL_SDK_DISABLED", values::boolean) == Some(true) {
            if !(logs.is_empty() && traces.is_empty()) {
                variables.fault("OTEL_SDK_DISABLED", "--logs-to and --traces-to take precedence");
            }
            this.warnings = variables.warnings(Some("OTEL_SDK_DISABLED is true"));
            return this;
        }
        if logs.is_empty() {
            let [otlp, console] = exporters(&mut variables, &LOGS, ["otlp", "console"]);
            let collector = otlp.then(|| LOGS.collector(&mut variables)).flatten();
            this.notices.extend(collector.iter().map(|it| notice("logs", &it.origin.authority)));
            logs.extend(collector.map(LogDestination::Otlp));
            logs.extend(console.then_some(LogDestination::Stdout));
        } else {
            LOGS.extend(&mut variables, collectors(logs, &mut []));
        }
        if traces.is_empty() {
            let [otlp] = exporters(&mut variables, &TRACES, ["otlp"]);
            let collector = otlp.then(|| TRACES.collector(&mut variables)).flatten();
            this.notices.extend(collector.iter().map(|it| notice("traces", &it.origin.authority)));
            traces.extend(collector.map(TraceDestination::Otlp));
        } else {
            TRACES.extend(&mut variables, collectors(&mut [], traces));
        }
        for collector in collectors(logs, traces) {
            collector.resource = resource(&mut variables);
        }
        this.sampling = (!traces.is_empty()).then(|| sampling(&mut variables)).flatten();
        explain_rest(&mut variables);
        this.warnings = variables.warnings(None);
        this
    }
}

fn notice(signal: &str, address: &str) -> String {
    let variable = format!("OTEL_{}_EXPORTER", signal.to_uppercase());
    format!("OTEL_* variables send {signal} to {address}; to stop this, set {variable}=none")
}

/// Returns which of the `supported` exporters are selected. The first is OTLP. Unlike in an SDK,
/// OTLP is the default only if an endpoint is set: most nodes have no collector on `localhost`.
fn exporters<const N: usize>(
    variables: &mut Variables,
    signal: &Signal,
    supported: [&str; N],
) -> [bool; N] {
    let name = signal.exporter();
    let Some(list) = variables.read(&name, |list| Ok::<_, String>(list.to_lowercase())) else {
        return std::array::from_fn(|at| at == 0 && signal.has_endpoint(variables));
    };
    let list: Vec<_> = list.split(',').map(str::trim).filter(|it| !it.is_empty()).collect();
    if list.iter().any(|it| *it != "none" && !supported.contains(it)) {
        let why =
            format!("exporters other than {} and none are not supported", supported.join(", "));
        variables.fault(&name, why);
    }
    supported.map(|exporter| list.contains(&exporter))
}

/// A later attribute replaces an earlier one with the same key.
fn resource(variables: &mut Variables) -> Vec<(String, String)> {
    let attributes = variables.read("OTEL_RESOURCE_ATTRIBUTES", values::attributes);
    let service = variables.read("OTEL_SERVICE_NAME", values::name);
    let service = service.map(|name| ("service.name".to_owned(), name));
    let unique: BTreeMap<_, _> = attributes.into_iter().flatten().chain(service).collect();
    unique.into_iter().collect()
}

fn sampling(variables: &mut Variables) -> Option<Sampling> {
    let parse = |name: &str| {
        let name = name.to_lowercase();
        let root = name.strip_prefix("parentbased_");
        let ratio = values::choice(root.unwrap_or(&name), &SAMPLERS);
        ratio.map(|ratio| (ratio, root.is_some())).ok_or(
            "expected always_on, always_off or traceidratio, with or without parentbased_; using \
             the X-Ray sampling rules",
        )
    };
    let (ratio, is_parent_based) = variables.read("OTEL_TRACES_SAMPLER", parse)?;
    let ratio = ratio.or_else(|| variables.read("OTEL_TRACES_SAMPLER_ARG", values::ratio));
    Some(Sampling { ratio: ratio.unwrap_or(1.0), is_parent_based })
}

/// Records the reasons for supported variables that nothing has read.
fn explain_rest(variables: &mut Variables) {
    TRACES.skip_rest(variables);
    LOGS.skip_rest(variables);
    for name in ["OTEL_SERVICE_NAME", "OTEL_RESOURCE_ATTRIBUTES"] {
        variables.skip(name, "no OpenTelemetry collector receives the signal");
    }
    variables.skip("OTEL_TRACES_SAMPLER", "traces have no destination");
    variables.skip("OTEL_TRACES_SAMPLER_ARG", "no traceidratio sampler is in use");
    variables.read("OTEL_METRICS_EXPORTER", |name| {
        values::choice(name, &[("none", ()), ("prometheus", ())])
            .ok_or("metrics are served only to Prometheus, on --metrics")
    });
}
