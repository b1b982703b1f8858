//! Counts what both sides of a stage answer, while a rollout decides between them.

use std::collections::HashMap;
use std::sync::atomic::AtomicU32;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::canary::Side;
use turnpike_model::rest::{Mirror, Trial};
use turnpike_observe::access_log;
use turnpike_observe::route_figures::{
    ByRoute, MAX_MEASURED_ROUTES, OTHER_ROUTES, RouteFigures, Served, keep_busiest,
};
use turnpike_observe::side_figures::{MAX_COUNTED, SideFigures, SideRecorder};

/// The figures of a measurement on this node.
#[derive(Clone, Debug)]
pub struct Measured {
    /// The measurement's number.
    pub measurement: u64,
    /// How long this node has been counting.
    pub age: Duration,
    /// The figures of the stage's own deployment.
    pub base: SideFigures,
    /// The figures of the canary.
    pub canary: SideFigures,
    /// The figures of the busiest routes.
    pub routes: ByRoute,
    /// The number of routes of the larger deployment.
    pub route_count: usize,
}

/// This node's measurements of one route. It is created by the route's first request.
#[derive(Default)]
pub struct RouteRecorder {
    /// The measurements, which a request locks for a few additions.
    pub figures: Mutex<RouteFigures>,
    /// The number of mirrored requests in progress.
    pub copies: AtomicU32,
    /// The base's latest response to a mirrored request that can't be repeated.
    pub previous: Mutex<Option<Arc<MirroredResponse>>>,
}

/// The parts of a response that a mirror step compares.
#[derive(Clone)]
pub struct MirroredResponse {
    /// The status and the latency.
    pub served: Served,
    /// Whether the gateway rejected the request.
    pub is_rejected: bool,
    /// A hash of each compared header, if the response has that header.
    pub headers: Vec<Option<u64>>,
    /// The body's content encoding.
    pub encoding: Option<String>,
    /// The body, unless it is too large or incomplete.
    pub body: Option<Bytes>,
}

/// The counters of a measurement, which all compilations with its number share.
pub(super) struct Measurement {
    number: u64,
    began: Instant,
    base: SideRecorder,
    canary: SideRecorder,
    routes: Mutex<HashMap<String, Arc<RouteRecorder>>>,
}

impl Measurement {
    /// The counters of a trial: those of `had` if its number is the same. None as long as nothing
    /// is measured.
    pub(super) fn of(trial: Option<&Trial>, had: Option<Arc<Self>>) -> Option<Arc<Self>> {
        let number = trial.map(|trial| trial.measurement).filter(|number| *number != 0)?;
        let same = had.filter(|had| had.number == number);
        let new = || Self {
            number,
            began: Instant::now(),
            base: SideRecorder::default(),
            canary: SideRecorder::default(),
            routes: Mutex::default(),
        };
        Some(same.unwrap_or_else(|| Arc::new(new())))
    }
}

/// A trial that is being measured, compiled.
pub struct CompiledTrial {
    /// The names of the variables whose values say that a request has failed.
    pub failure_fields: Vec<String>,
    /// The settings of the mirror step, while that step is in progress.
    pub mirror: Option<Arc<Mirror>>,
    measurement: Arc<Measurement>,
    /// The recorder of each route of the base, then of the canary, then of unmatched requests.
    slots: Box<[OnceLock<Arc<RouteRecorder>>]>,
    route_count: usize,
}

impl CompiledTrial {
    /// `sizes` are the numbers of routes of the base and of the canary.
    pub(super) fn new(trial: &Trial, measurement: Arc<Measurement>, sizes: [usize; 2]) -> Self {
        let fields = trial.failure_fields.iter().take(MAX_COUNTED);
        let name = |field: &String| access_log::variable(field).to_owned();
        Self {
            failure_fields: fields.map(name).collect(),
            mirror: trial.mirror.clone().map(Arc::from),
            measurement,
            slots: (0..=sizes[0] + sizes[1]).map(|_| OnceLock::new()).collect(),
            route_count: sizes[0].max(sizes[1]),
        }
    }

    /// The recorder of the route in a slot. `describe` returns the route's name and its initial
    /// figures, and is called only for the route's first request.
    pub fn route(
        &self,
        slot: usize,
        describe: impl FnOnce() -> (String, RouteFigures),
    ) -> Option<&Arc<RouteRecorder>> {
        Some(self.slots.get(slot)?.get_or_init(|| {
            let (name, figures) = describe();
            let mut routes = self.measurement.routes.lock();
            if routes.len() >= MAX_MEASURED_ROUTES && !routes.contains_key(&name) {
                return Arc::clone(routes.entry(OTHER_ROUTES.to_owned()).or_default());
            }
            let recorder = routes.entry(name).or_default();
            recorder.figures.lock().merge(&figures);
            Arc::clone(recorder)
        }))
    }

    /// Records a request that was answered. Bit `i` of `counted` says that it has failed by the
    /// `i`-th field.
    pub fn record(
        &self,
        side: Side,
        status: u16,
        integration_failed: bool,
        counted: u8,
        latency: Duration,
    ) {
        let recorder = match side {
            Side::Base => &self.measurement.base,
            Side::Canary => &self.measurement.canary,
        };
        recorder.record(status, integration_failed, counted, latency);
    }

    /// What has been recorded so far.
    pub fn read(&self) -> Measured {
        let Measurement { number, began, base, canary, routes } = &*self.measurement;
        let routes = routes.lock().clone();
        let routes = routes.into_iter().map(|(name, route)| (name, route.figures.lock().clone()));
        Measured {
            measurement: *number,
            age: began.elapsed(),
            base: base.read(),
            canary: canary.read(),
            routes: keep_busiest(routes.collect()),
            route_count: self.route_count,
        }
    }
}
