//! Counts what both sides of a stage answer, while a rollout decides between them.

use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicI64, AtomicU32, AtomicU64, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::canary::Side;
use super::copy_budget::CopyBudget;
use turnpike_model::rest::{Mirror, Trial};
use turnpike_observe::access_log;
use turnpike_observe::cache_sample::{CacheSample, Pace};
use turnpike_observe::per_thread::Striped;
use turnpike_observe::route_figures::{
    ByRoute, MAX_MEASURED_ROUTES, OTHER_ROUTES, RouteFigures, Served, keep_busiest,
};
use turnpike_observe::side_figures::{MAX_COUNTED, OpenRequests, SideFigures, SideRecorder};

/// Maximum time for which a request holds a step. It is above the longest timeout of integrations.
const MAX_OPEN: Duration = Duration::from_secs(16 * 60);
/// Number of requests that a thread gathers before it adds them to their route's figures.
const GATHERED: usize = 32;
/// Time after which it adds fewer. A route's periods depend on the order of all threads' requests.
const GATHERING: Duration = Duration::from_millis(2);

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
    /// The canary's requests that have not ended.
    pub open: OpenRequests,
}

/// This node's measurements of one route. It is created by the route's first request.
#[derive(Default)]
pub struct RouteRecorder {
    /// The measurements, without the gathered requests.
    pub figures: Mutex<RouteFigures>,
    /// With these, busy threads rarely take the lock above.
    gathered: Striped<Mutex<Gathered>>,
    /// The number of callers' requests in progress.
    pub(crate) open: Striped<AtomicI64>,
    /// The number of mirrored requests in progress.
    pub copies: AtomicU32,
    /// The base's latest response to a mirrored request that can't be repeated.
    pub previous: Mutex<Option<Arc<MirroredResponse>>>,
    sample: Mutex<CacheSample>,
}

/// One thread's latest requests to a route.
#[derive(Default)]
struct Gathered {
    requests: Vec<(Side, Served, Duration)>,
    /// The time from which a request is added at once.
    until: Duration,
}

impl RouteRecorder {
    fn add(&self, gathered: &mut Gathered) {
        let mut figures = self.figures.lock();
        for (side, served, time) in gathered.requests.drain(..) {
            figures.record(side == Side::Canary, served, time);
        }
    }

    /// The measurements of all requests so far.
    fn read(&self) -> RouteFigures {
        self.gathered.parts().for_each(|part| self.add(&mut part.lock()));
        self.figures.lock().clone()
    }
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
    sample: Mutex<CacheSample>,
    copies: Arc<CopyBudget>,
    /// The number of requests in `canary`.
    measured: AtomicU64,
    open: Striped<OpenList>,
}

/// Open requests of the canary, each with its start and the value of `measured` then.
type OpenList = Arc<Mutex<BTreeMap<u64, (Instant, u64)>>>;

/// A request of the canary. Its step waits for it until this is dropped.
pub(crate) struct OpenRequest(OpenList, u64);

impl Drop for OpenRequest {
    fn drop(&mut self) {
        self.0.lock().remove(&self.1);
    }
}

/// The measurements in which a request counts.
#[derive(Clone, Copy)]
pub(crate) struct Sampled {
    pub(crate) for_stage: bool,
    pub(crate) for_route: bool,
}

impl Measurement {
    /// The counters of a trial: those of `had` if its number is the same. None as long as nothing
    /// is measured.
    pub(super) fn of(trial: Option<&Trial>, had: Option<Arc<Self>>) -> Option<Arc<Self>> {
        let number = trial.map(|trial| trial.measurement).filter(|number| *number != 0);
        if had.as_ref().map(|had| had.number) == number {
            return had;
        }
        had.iter().for_each(|had| had.copies.close());
        let number = number?;
        let routes = had.map(|had| had.routes.lock().clone()).unwrap_or_default();
        let routes = routes.into_iter().map(|(name, route)| {
            let figures = Mutex::new(route.read().for_next_step());
            (name, Arc::new(RouteRecorder { figures, ..RouteRecorder::default() }))
        });
        Some(Arc::new(Self {
            number,
            began: Instant::now(),
            base: SideRecorder::default(),
            canary: SideRecorder::default(),
            routes: Mutex::new(routes.collect()),
            sample: Mutex::default(),
            copies: Arc::default(),
            measured: AtomicU64::default(),
            open: Striped::default(),
        }))
    }

    fn open_requests(&self) -> OpenRequests {
        let mut waited: Vec<(Instant, u64)> = Vec::new();
        self.open.parts().for_each(|part| waited.extend(part.lock().values().copied()));
        waited.retain(|(started, _)| started.elapsed() <= MAX_OPEN);
        let Some((started, measured)) = waited.iter().min() else { return OpenRequests::default() };
        OpenRequests {
            count: waited.len() as u64,
            oldest: started.elapsed(),
            measured_since: self.measured.load(Relaxed) - measured,
        }
    }
}

/// A trial that is being measured, compiled.
pub struct CompiledTrial {
    /// The names of the variables whose values say that a request has failed.
    pub failure_fields: Vec<String>,
    /// The settings of the mirror step, while that step is in progress.
    pub mirror: Option<Arc<Mirror>>,
    measurement: Arc<Measurement>,
    /// Whether any method of either side is cached.
    pub(super) has_cache: bool,
    /// Whether the canary gets all requests.
    pub(super) is_alone: bool,
    /// The recorder of each route of the base, then of the canary.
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
            has_cache: false,
            is_alone: false,
            slots: (0..sizes[0] + sizes[1]).map(|_| OnceLock::new()).collect(),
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

    /// The number of the measurement, which changes with each step.
    pub(crate) fn number(&self) -> u64 {
        self.measurement.number
    }

    /// The budget of the mirror step.
    pub(crate) fn copies(&self) -> &Arc<CopyBudget> {
        &self.measurement.copies
    }

    /// Notes the start of a request that the canary serves.
    pub(crate) fn open(&self) -> OpenRequest {
        let list = self.measurement.open.part();
        let mut open = list.lock();
        let key = open.last_key_value().map_or(0, |(last, _)| last + 1);
        open.insert(key, (Instant::now(), self.measurement.measured.load(Relaxed)));
        OpenRequest(Arc::clone(list), key)
    }

    /// Decides where a request counts. `cached` is its route, if that is cached on either side.
    /// The stage's sample also covers the other routes, so that both sides have the same mix.
    pub(crate) fn sample(
        &self,
        side: Side,
        cached: Option<&RouteRecorder>,
        is_admitted: bool,
    ) -> Sampled {
        let adds_load = is_admitted && cached.is_some();
        let takes = |sample: &Mutex<CacheSample>, pace| match side {
            Side::Base => sample.lock().takes_base(),
            Side::Canary => {
                sample.lock().takes_canary(pace, adds_load, self.measurement.began.elapsed())
            }
        };
        let for_stage = !self.has_cache || takes(&self.measurement.sample, Pace::STAGE);
        let for_route = for_stage || cached.is_none_or(|route| takes(&route.sample, Pace::ROUTE));
        Sampled { for_stage, for_route }
    }

    /// Takes fewer samples after the base has made a caller wait this long in vain.
    pub(crate) fn pause_samples(&self, route: &RouteRecorder, waited: Duration) {
        let now = self.measurement.began.elapsed();
        self.measurement.sample.lock().pause(Pace::STAGE, waited, now);
        route.sample.lock().pause(Pace::ROUTE, waited, now);
    }

    /// Records a request for the whole stage.
    pub fn record(&self, side: Side, served: Served) {
        match side {
            Side::Base => self.measurement.base.record(served),
            Side::Canary => {
                self.measurement.measured.fetch_add(1, Relaxed);
                self.measurement.canary.record(served);
            }
        }
    }

    /// Records a request for its route.
    pub(crate) fn record_route(&self, route: &RouteRecorder, side: Side, served: Served) {
        let now = self.measurement.began.elapsed();
        let mut gathered = route.gathered.part().lock();
        gathered.requests.push((side, served, now));
        if gathered.requests.len() >= GATHERED || now >= gathered.until {
            gathered.until = now + GATHERING;
            route.add(&mut gathered);
        }
    }

    /// What has been recorded so far.
    pub fn read(&self) -> Measured {
        let Measurement { number, began, base, canary, routes, .. } = &*self.measurement;
        // Read first, because a request that ends meanwhile must not be missing from both.
        let open = self.measurement.open_requests();
        let routes = routes.lock().clone();
        let routes = routes.into_iter().filter_map(|(name, route)| {
            let mut figures = route.read();
            let open: i64 = route.open.parts().map(|part| part.load(Relaxed)).sum();
            figures.periods.open = open.try_into().unwrap_or_default();
            figures.periods.earlier_base.take_if(|_| !self.is_alone);
            (figures != RouteFigures::default()).then_some((name, figures))
        });
        Measured {
            measurement: *number,
            age: began.elapsed(),
            base: base.read(),
            canary: canary.read(),
            routes: keep_busiest(routes.collect()),
            route_count: self.route_count,
            open,
        }
    }
}
