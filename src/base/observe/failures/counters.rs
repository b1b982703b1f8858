//! The counters of a stage's failures. The metrics are defined in `metrics`.

use std::sync::OnceLock;

use metrics::{Counter, Label, counter};

use turnpike_model::rest::GatewayResponseType;

use super::failure::{Cause, ResponseType};
use crate::metrics::{GATEWAY_RESPONSES, INTEGRATION_FAILURES, Metric, UNROUTED};

/// The status classes of unrouted requests. A CORS preflight request succeeds without a route.
const CLASSES: [&str; 5] = ["1xx", "2xx", "3xx", "4xx", "5xx"];

/// The gateway responses that need an operator, and that no counter of integration failures shows.
/// Starting all types at zero would triple the series of an idle stage.
const ALERTED: [GatewayResponseType; 5] = [
    GatewayResponseType::Throttled,
    GatewayResponseType::QuotaExceeded,
    GatewayResponseType::ApiConfigurationError,
    GatewayResponseType::AuthorizerConfigurationError,
    GatewayResponseType::AuthorizerFailure,
];

/// The API's ID and the stage's name in metrics, if the request matched a stage.
type Stage<'a> = Option<[&'a str; 2]>;

/// The counters of one side of a stage. Each series is registered on its first use.
#[derive(Default)]
pub struct FailureCounters(OnceLock<Box<Series>>);

#[derive(Default)]
struct Series {
    unrouted: [OnceLock<Counter>; CLASSES.len()],
    responses: [OnceLock<Counter>; ResponseType::COUNT],
    causes: [OnceLock<Counter>; Cause::ALL.len()],
}

impl FailureCounters {
    /// Whether no counter was used.
    pub fn is_idle(&self) -> bool {
        self.0.get().is_none()
    }

    /// Registers the series that alerts use. Prometheus's `increase` misses the first event of a
    /// series that it has not scraped at zero.
    pub fn register(&self, stage: [&str; 2]) {
        self.unrouted(Some(stage), 400);
        for kind in ALERTED {
            self.response(Some(stage), ResponseType::Gateway(kind));
        }
        self.response(Some(stage), ResponseType::ClusterUnavailable);
        for cause in Cause::ALL {
            self.integration(Some(stage), cause);
        }
    }

    /// The counter of requests that matched no method.
    pub fn unrouted(&self, stage: Stage<'_>, status: u16) -> &Counter {
        let class = usize::from((status / 100).clamp(1, 5)) - 1;
        self.series().unrouted[class].get_or_init(|| find(UNROUTED, stage, CLASSES[class]))
    }

    /// The counter of gateway responses of a type.
    pub fn response(&self, stage: Stage<'_>, kind: ResponseType) -> &Counter {
        let counter = &self.series().responses[kind.index()];
        counter.get_or_init(|| find(GATEWAY_RESPONSES, stage, kind.as_str()))
    }

    /// The counter of integration failures with a cause.
    pub fn integration(&self, stage: Stage<'_>, cause: Cause) -> &Counter {
        let counter = &self.series().causes[cause as usize];
        counter.get_or_init(|| find(INTEGRATION_FAILURES, stage, cause.as_str()))
    }

    fn series(&self) -> &Series {
        self.0.get_or_init(Box::default)
    }
}

/// The series of a metric whose labels are `api`, `stage` and one more.
fn find(metric: Metric, stage: Stage<'_>, value: &'static str) -> Counter {
    let known = metric.labels.iter().zip(stage.into_iter().flatten());
    let known = known.map(|(name, value)| Label::new(*name, value.to_owned()));
    counter!(metric.name, known.chain([Label::new(metric.labels[2], value)]).collect::<Vec<_>>())
}
