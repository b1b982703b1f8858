//! What a request or an event adds to the metrics of `AWS/ApiGateway` (docs/cloudwatch.md).

use std::sync::Arc;
use std::time::Duration;

use super::access_log::Ending;
use crate::execute::state::{Context, Outcome};
use crate::stage::{CompiledMethod, CompiledStage, Side};
use turnpike_observe::route_metrics::SocketCount;
use turnpike_observe::samples::Measure::{
    self, Bytes, ClientErrors, Count, Latency, Requests, ServerErrors, Time,
};
use turnpike_observe::samples::{self, ABSENT, Source, micros};

const REST: &[(&str, Measure)] = &[
    ("Count", Requests),
    ("4XXError", ClientErrors),
    ("5XXError", ServerErrors),
    ("Latency", Latency),
    ("IntegrationLatency", Time),
    ("CacheHitCount", Count),
    ("CacheMissCount", Count),
];
const HTTP: &[(&str, Measure)] = &[
    ("Count", Requests),
    ("4xx", ClientErrors),
    ("5xx", ServerErrors),
    ("Latency", Latency),
    ("IntegrationLatency", Time),
    ("DataProcessed", Bytes),
];
const WEBSOCKET: &[(&str, Measure)] = &[
    ("ConnectCount", Requests),
    ("MessageCount", Requests),
    ("ClientError", ClientErrors),
    ("ExecutionError", ServerErrors),
    ("IntegrationError", ServerErrors),
    ("IntegrationLatency", Latency),
];

/// Records a request that was answered after this time.
#[inline]
pub(crate) fn request(outcome: &Outcome, ending: &Ending<'_>, latency: Duration) {
    let context = outcome.context();
    if !samples::is_on() || context.deployed().is_none_or(|deployed| deployed.routes.is_some()) {
        return;
    }
    let [sixth, seventh] = match (context.kind.is_http(), outcome.was_cached) {
        (true, _) => {
            [u32::try_from(context.data_processed(ending.length)).unwrap_or(ABSENT), ABSENT]
        }
        (false, Some(is_hit)) => [is_hit.into(), (!is_hit).into()],
        (false, None) => [ABSENT; 2],
    };
    let [client, server] =
        [ending.status.is_client_error(), ending.status.is_server_error()].map(u32::from);
    record(
        context,
        [
            1,
            client,
            server,
            micros(Some(latency)),
            micros(outcome.integration_latency),
            sixth,
            seventh,
        ],
    );
}

/// Records an event of a connection with its numbers of connects and messages, and its error.
#[inline]
pub(crate) fn event(outcome: &Outcome, counts: [u32; 2], error: Option<SocketCount>) {
    use SocketCount::{ClientError, ExecutionError, IntegrationError};
    if !samples::is_on() {
        return;
    }
    let [connects, messages] = counts.map(|count| if count == 0 { ABSENT } else { count });
    let [client, execution, integration] =
        [ClientError, ExecutionError, IntegrationError].map(|kind| u32::from(error == Some(kind)));
    let latency = micros(outcome.integration_latency);
    record(
        outcome.context(),
        [connects, messages, client, execution, integration, latency, ABSENT],
    );
}

fn record(context: &Context, values: [u32; 7]) {
    let Some((stage, side)) = context.stage().zip(context.side()) else { return };
    let detail = context.method().filter(|method| method.staged.has_own_metrics);
    let source =
        stage.metrics(side).source(detail).get_or_init(|| Arc::new(source(stage, side, detail)));
    samples::record_for(source, values);
}

/// Requests to a canary count for their stage, and once more for `STAGE/Canary`.
fn source(stage: &CompiledStage, side: Side, detail: Option<&CompiledMethod>) -> Source {
    let deployed = stage.deployed(side);
    let name: String = deployed.api_name.chars().filter(|it| matches!(it, ' '..='~')).collect();
    let (metrics, api) = match (&deployed.http, &deployed.routes) {
        (None, None) if name.is_empty() => (REST, ("ApiName", stage.api.to_string())),
        (None, None) => (REST, ("ApiName", name)),
        (Some(_), _) => (HTTP, ("ApiId", stage.api.to_string())),
        (None, Some(_)) => (WEBSOCKET, ("ApiId", stage.api.to_string())),
    };
    let details = detail.map(|method| {
        let of_method =
            vec![("Resource", method.resource_path.clone()), ("Method", method.verb.to_string())];
        match (&method.route, &deployed.routes) {
            (Some(route), _) => vec![of_method, vec![("Route", route.key.clone())]],
            (None, Some(_)) => vec![vec![("Route", method.resource_path.clone())]],
            (None, None) => vec![of_method],
        }
    });
    let counted = side.counted(&stage.name).into_owned();
    let mut dimensions = vec![vec![api.clone()]];
    for name in
        [stage.name.to_string()].into_iter().chain((side == Side::Canary).then(|| counted.clone()))
    {
        let of_stage = vec![api.clone(), ("Stage", name)];
        dimensions.extend(details.iter().flatten().map(|more| [&of_stage[..], more].concat()));
        dimensions.push(of_stage);
    }
    let stage = Some([stage.api.to_string(), deployed.api_name.clone(), counted]);
    Source { namespace: "AWS/ApiGateway", metrics, dimensions, stage }
}
