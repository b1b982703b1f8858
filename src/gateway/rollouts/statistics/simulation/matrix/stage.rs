//! A node that serves one kind of stage, and records its requests with the data plane's own types.

use std::time::Duration;

use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use turnpike_observe::cache_sample::{CacheSample, Pace};
use turnpike_observe::mirror_figures::{Difference, Kind};
use turnpike_observe::route_figures::RouteFigures;
use turnpike_observe::served::{Class, Served};
use turnpike_observe::side_figures::OpenRequests;

use super::responses::{ROUTES, error, faulty, healthy, rejection};
use crate::judgement::Gathered;
use crate::statistics::Step;

/// The number of WebSocket connections. Each stays on its side.
const CONNECTIONS: u32 = 40;
/// The duration of a stream after its head.
const STREAM: Duration = Duration::from_secs(25);

/// A request that has not ended.
struct Open {
    started: Duration,
    ends: Duration,
    /// The number of the canary's measured requests at the start.
    measured: u64,
    route: usize,
    is_canary: bool,
    counts_for_stage: bool,
    served: Served,
}

#[derive(Default)]
struct Measurement {
    now: Duration,
    stage: Step,
    routes: [RouteFigures; ROUTES.len()],
    stage_sample: CacheSample,
    route_samples: [CacheSample; ROUTES.len()],
    open: Vec<Open>,
}

pub(super) struct Stage {
    kind: &'static str,
    /// The canary's fault, once it has started.
    pub(super) fault: Option<&'static str>,
    random: SmallRng,
    step: Measurement,
}

impl Stage {
    pub(super) fn new(kind: &'static str, seed: u64) -> Self {
        Self {
            kind,
            fault: None,
            random: SmallRng::seed_from_u64(seed),
            step: Measurement::default(),
        }
    }

    pub(super) fn held(&self) -> Duration {
        self.step.now
    }

    pub(super) fn next_step(&mut self) {
        let routes = self.step.routes.each_ref().map(RouteFigures::for_next_step);
        self.step = Measurement { routes, ..Measurement::default() };
    }

    /// Serves the requests until the next comparison.
    pub(super) fn serve(&mut self, share: f64) -> Gathered {
        // An idle stage is compared less often, which only saves time.
        let (requests, seconds) = if self.kind == "idle" { (10, 100) } else { (200, 10) };
        for _ in 0..requests {
            self.step.now += Duration::from_secs(seconds) / requests;
            let mut draw = self.random.random::<f64>();
            let route = ROUTES.iter().position(|(_, share)| {
                draw -= share;
                draw < 0.0
            });
            if share == 0.0 {
                self.mirror(route.unwrap_or_default());
            } else {
                self.request(route.unwrap_or_default(), share);
            }
        }
        self.step.report(share)
    }

    fn respond(&mut self, route: usize, is_canary: bool) -> Served {
        let mut served = healthy(&mut self.random, route);
        let Some(fault) = self.fault else { return served };
        if is_canary {
            served = faulty(fault, &mut self.random, route, served);
        }
        let is_down = self.kind == "outage" || self.kind == "broken-base" && !is_canary;
        if is_down && !served.is_from_gateway { error(503) } else { served }
    }

    fn request(&mut self, route: usize, share: f64) {
        let points = if self.kind == "websocket" { CONNECTIONS } else { 1000 };
        let is_canary =
            f64::from(self.random.random_range(0..points)) < share / 100.0 * f64::from(points);
        let served = self.respond(route, is_canary);
        let mut results = vec![served];
        match self.kind {
            // Strangers, whose rejections count if the sides' guards differ in any way.
            "keyed" => results.extend([rejection(); 4]),
            "pooled" if self.random.random::<f64>() < 0.02 => results.push(error(502)),
            "websocket" => results[0].status = served.status / 100 * 100,
            _ => {}
        }
        let Measurement { now, stage, stage_sample, route_samples, open, .. } = &mut self.step;
        let takes = |sample: &mut CacheSample, pace| {
            if is_canary { sample.takes_canary(pace, true, *now) } else { sample.takes_base() }
        };
        let counts_for_stage = self.kind != "cached" || takes(stage_sample, Pace::STAGE);
        if !counts_for_stage && !takes(&mut route_samples[route], Pace::ROUTE) {
            return;
        }
        let streams = self.kind == "streaming" && matches!(served.status, 200 | 504);
        let rest = if streams { STREAM } else { Duration::ZERO };
        for served in results {
            let ends = *now + served.latency.unwrap_or_default() + rest;
            let measured = stage.canary.requests;
            open.push(Open {
                started: *now,
                ends,
                measured,
                route,
                is_canary,
                counts_for_stage,
                served,
            });
        }
    }

    /// Copies a tenth of the requests. Only statuses are compared here: `execute/mirror` finds
    /// the other differences, and without it they must still be caught by a later step.
    fn mirror(&mut self, route: usize) {
        if self.random.random::<f64>() >= 0.1 {
            return;
        }
        let [base, canary] = [false, true].map(|is_canary| self.respond(route, is_canary));
        let figures = &mut self.step.routes[route];
        figures.base.record(base);
        figures.canary.record(canary);
        self.step.stage.canary.record(canary);
        figures.mirror.started += 1;
        figures.mirror.compared += 1;
        for (good, bad, count) in [(base, canary, 1), (canary, base, 0)] {
            if good.class() == Class::Json && (bad.has_error || bad.is_from_gateway) {
                let [base, canary] = [good, bad].map(|it| it.status.to_string());
                let difference =
                    Difference { kind: Kind::WorseStatus, subject: String::new(), base, canary };
                figures.mirror.add(&difference, count, 1 - count);
            }
        }
    }
}

impl Measurement {
    fn report(&mut self, share: f64) -> Gathered {
        for ended in self.open.extract_if(.., |it| it.ends <= self.now) {
            self.routes[ended.route].record(ended.is_canary, ended.served, ended.ends);
            let side = if ended.is_canary { &mut self.stage.canary } else { &mut self.stage.base };
            if ended.counts_for_stage {
                side.record(ended.served);
            }
        }
        let of_canary = || self.open.iter().filter(|it| it.is_canary);
        let open = of_canary().next().map(|oldest| OpenRequests {
            count: of_canary().count() as u64,
            oldest: self.now - oldest.started,
            measured_since: self.stage.canary.requests - oldest.measured,
        });
        for (at, route) in self.routes.iter_mut().enumerate() {
            route.periods.open = self.open.iter().filter(|it| it.route == at).count() as u64;
        }
        let names = ROUTES.map(|(name, _)| name.to_owned());
        Gathered {
            held: self.now,
            figures: Step { share, ..self.stage.clone() },
            routes: names.into_iter().zip(self.routes.clone()).collect(),
            route_count: ROUTES.len(),
            open: open.unwrap_or_default(),
            ..Gathered::default()
        }
    }
}
