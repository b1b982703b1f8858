//! Metrics of the methods of REST APIs; their names are in `metrics`.

use std::sync::OnceLock;
use std::time::Duration;

use metrics::{Counter, Histogram, Label, counter, histogram};

use super::metrics::{
    CACHE_HITS, CACHE_MISSES, GRPC_CALLS, INTEGRATION_LATENCY, LATENCY, REQUESTS,
};

/// Status classes, as label values.
const CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];
/// Number of status codes that gRPC defines.
const GRPC_CODES: usize = 17;

fn class(status: u16) -> usize {
    usize::from((status / 100).clamp(1, 5)) - 1
}

/// The metrics of one method in one stage. They are registered with the first request, because most
/// methods of most APIs have none for a long time.
#[derive(Default)]
pub struct MethodMetrics(OnceLock<Box<Series>>);

/// The labels of a method's metrics.
pub struct MethodLabels<'a> {
    /// The API's id.
    pub api: &'a str,
    /// The stage's name.
    pub stage: &'a str,
    /// The method's verb.
    pub method: &'a str,
    /// The resource's path.
    pub resource: &'a str,
}

struct Series {
    requests: [Counter; 5],
    latency: Histogram,
    integration_latency: Histogram,
    grpc_calls: OnceLock<Box<[OnceLock<Counter>; GRPC_CODES]>>,
}

impl Series {
    fn new(method: &MethodLabels<'_>) -> Self {
        let labels = method.labels();
        let requests = CLASSES.map(|class| {
            let mut labels = labels.to_vec();
            labels.push(Label::new("status", class));
            counter!(REQUESTS.name, labels)
        });
        Self {
            requests,
            grpc_calls: OnceLock::new(),
            latency: histogram!(LATENCY.name, labels.to_vec()),
            integration_latency: histogram!(INTEGRATION_LATENCY.name, labels.to_vec()),
        }
    }
}

impl MethodMetrics {
    /// Whether nothing was recorded.
    pub fn is_idle(&self) -> bool {
        self.0.get().is_none()
    }

    /// Counts a gRPC call by the number and the name of its status code.
    pub fn record_grpc(&self, method: &MethodLabels<'_>, code: u8, name: &'static str) {
        let series = self.0.get_or_init(|| Box::new(Series::new(method)));
        let Some(calls) = series.grpc_calls.get_or_init(Box::default).get(usize::from(code)) else {
            return;
        };
        let register = || {
            let [api, stage, _, resource] = method.labels();
            counter!(GRPC_CALLS.name, vec![api, stage, resource, Label::new("code", name)])
        };
        calls.get_or_init(register).increment(1);
    }

    /// Records a request and its response.
    pub fn record(
        &self,
        method: &MethodLabels<'_>,
        status: u16,
        latency: Duration,
        integration: Option<Duration>,
    ) {
        let series = self.0.get_or_init(|| Box::new(Series::new(method)));
        series.requests[class(status)].increment(1);
        series.latency.record(latency);
        if let Some(integration) = integration {
            series.integration_latency.record(integration);
        }
    }
}

impl MethodLabels<'_> {
    fn labels(&self) -> [Label; 4] {
        [
            ("api", self.api),
            ("stage", self.stage),
            ("method", self.method),
            ("resource", self.resource),
        ]
        .map(|(name, value)| Label::new(name, value.to_owned()))
    }
}

/// The cache hit and cache miss counters of a method.
pub fn cache_counters(method: &MethodLabels<'_>) -> (Counter, Counter) {
    let labels = method.labels();
    (counter!(CACHE_HITS.name, labels.to_vec()), counter!(CACHE_MISSES.name, labels.to_vec()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_status_has_a_class() {
        for (status, expected) in
            [(0, "1xx"), (101, "1xx"), (200, "2xx"), (404, "4xx"), (599, "5xx"), (999, "5xx")]
        {
            assert_eq!(CLASSES[class(status)], expected, "{status}");
        }
    }
}
