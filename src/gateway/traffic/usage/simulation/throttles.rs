//! Throttles and the rate limits of keys on simulated nodes, while the load moves between them.
//!
//! The network and the callers are simulated. The reserve, the draws, the shared bucket and the
//! fallback are the product's code. The reference is one bucket that sees the same requests.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{Instant, sleep, timeout};

use crate::usage::limits::Rate;
use crate::usage::rates::draw_messages::{DrawRate, Drawn, Unreachable, Visit};
use crate::usage::rates::local_tokens::{REQUEST_TIMEOUT, Shortage, Subject};
use crate::usage::rates::refill_time::RefillTime;
use crate::usage::rates::shared_bucket::SharedBucket;
use crate::usage::rates::shared_throttle::{Owners, PendingDraw, SharedThrottle};

/// Duration of a run.
const DURATION: Duration = Duration::from_secs(30);
/// Interval after which the load moves.
const PHASE: Duration = Duration::from_secs(3);
/// Time after which a draw from an unreachable owner fails.
const TIMEOUT: Duration = Duration::from_millis(300);
/// Interval between the starts of an owner's short outages.
const OUTAGE_INTERVAL: Duration = Duration::from_secs(10);

/// The distribution of requests over the nodes.
#[derive(Clone, Copy, Debug)]
enum Load {
    Even,
    /// One node gets all requests, and a different node in each phase.
    Jumping,
    /// One node gets four fifths of the requests, and a different node in each phase.
    Skewed,
}

/// The behavior of the bucket's owner.
#[derive(Clone, Copy, Debug)]
enum Owner {
    Healthy,
    /// Every draw times out.
    Unreachable,
    /// Draws fail at once for this time in each [`OUTAGE_INTERVAL`], as if a DNS lookup failed.
    Failing(Duration),
    /// The owner pauses for this time in each [`OUTAGE_INTERVAL`], and then serves all draws.
    Pausing(Duration),
}

#[derive(Clone, Copy, Debug)]
struct Case {
    nodes: u64,
    rate: Rate,
    /// Offered requests, as a multiple of the rate.
    traffic: f64,
    load: Load,
    owner: Owner,
    subject: Subject,
    round_trip: Duration,
    duration: Duration,
}

#[derive(Debug)]
struct Outcome {
    /// The passed requests as a multiple of the reference's.
    passed: f64,
    /// The part of all requests that waited.
    waited: f64,
    draws: u64,
    /// The burst that one bucket with 105% of the rate would need for the passed requests.
    burst: f64,
}

struct World {
    case: Case,
    started: Instant,
    bucket: RefCell<SharedBucket>,
    random: RefCell<StdRng>,
    draws: Cell<u64>,
    waits: Cell<u32>,
    /// The time of each passed request, in seconds.
    passed: RefCell<Vec<f64>>,
}

/// One node's connection to the owner.
#[derive(Clone)]
struct Link(Rc<World>, u64);

impl Owners for Link {
    fn start_draw(&self, draw: PendingDraw, ask: DrawRate) {
        let link = self.clone();
        spawn_local(async move { draw.end(&link, link.draw(ask).await) });
    }

    fn members(&self) -> u64 {
        self.0.case.nodes
    }

    fn share(&self) -> f64 {
        1.0
    }

    fn usual_delay(&self) -> Duration {
        self.0.case.round_trip
    }
}

impl Link {
    async fn draw(&self, ask: DrawRate) -> Result<Drawn, Unreachable> {
        let Self(world, node) = self;
        world.draws.set(world.draws.get() + 1);
        let since_outage = world.started.elapsed().as_millis() % OUTAGE_INTERVAL.as_millis();
        let since_outage = Duration::from_millis(since_outage as u64);
        let pause = match world.case.owner {
            Owner::Unreachable => DURATION * 2,
            Owner::Failing(outage) if since_outage < outage => {
                return Err(Unreachable);
            }
            Owner::Pausing(outage) => outage.saturating_sub(since_outage),
            Owner::Failing(_) | Owner::Healthy => Duration::ZERO,
        };
        let serving = spawn_local(Rc::clone(world).serve(*node, ask, pause));
        let within =
            if world.case.subject == Subject::Stage { TIMEOUT } else { REQUEST_TIMEOUT / 2 };
        let served = timeout(within, serving).await.map_err(|_| Unreachable)?;
        Ok(served.expect("the owner's response"))
    }
}

impl World {
    fn new(case: Case) -> Rc<Self> {
        Rc::new(Self {
            case,
            started: Instant::now(),
            bucket: RefCell::new(SharedBucket::new(case.rate, Duration::ZERO)),
            random: RefCell::new(StdRng::seed_from_u64(case.nodes)),
            draws: Cell::new(0),
            waits: Cell::new(0),
            passed: RefCell::default(),
        })
    }

    /// Serves a draw after a pause, even if the node has stopped waiting for it.
    async fn serve(self: Rc<Self>, node: u64, ask: DrawRate, pause: Duration) -> Drawn {
        let jitter = || Duration::from_millis(self.random.borrow_mut().random_range(0..=2));
        let delay = || self.case.round_trip / 2 + jitter();
        sleep(pause + delay()).await;
        let visit = Visit { node, process: 1, share: 1.0, now: self.started.elapsed() };
        let drawn = ask.serve(&mut self.bucket.borrow_mut(), visit);
        sleep(delay()).await;
        drawn
    }

    /// The node that gets the next request.
    fn node(&self) -> u64 {
        let Case { nodes, load, .. } = self.case;
        let busy = self.started.elapsed().as_secs() / PHASE.as_secs() % nodes;
        let mut random = self.random.borrow_mut();
        match load {
            Load::Jumping => busy,
            Load::Skewed if random.random_bool(0.8) => busy,
            Load::Skewed | Load::Even => random.random_range(0..nodes),
        }
    }
}

fn run(case: Case) -> Outcome {
    let _panics = turnpike_fuzz::PanicGuard::start();
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    LocalSet::new().block_on(&runtime.expect("a runtime"), offer_load(case))
}

async fn offer_load(case: Case) -> Outcome {
    let Rate { per_second, burst } = case.rate;
    let world = World::new(case);
    let throttles: Vec<_> = (0..case.nodes)
        .map(|_| SharedThrottle::new(String::new(), case.subject, case.rate))
        .collect();
    let (reference, mut expected, mut arrival) = (RefillTime::default(), 0, Duration::ZERO);
    let mut offered = 0;
    while arrival < case.duration {
        offered += 1;
        let gap = world.random.borrow_mut().random_range(0.0..2.0) / (per_second * case.traffic);
        arrival += Duration::from_secs_f64(gap);
        if arrival > world.started.elapsed() {
            tokio::time::sleep_until(world.started + arrival).await;
        }
        let now = world.started.elapsed().as_nanos() as u64;
        expected += u32::from(reference.take(per_second, burst, now));
        let link = Link(Rc::clone(&world), world.node());
        let throttle = Arc::clone(&throttles[link.1 as usize]);
        spawn_local(async move {
            let max_wait = match case.owner {
                Owner::Healthy => TIMEOUT + case.round_trip * 4,
                _ => REQUEST_TIMEOUT + TIMEOUT * 2,
            };
            let taken = throttle.take(&link, || link.0.waits.set(link.0.waits.get() + 1));
            match timeout(max_wait, taken).await.expect("the wait is limited") {
                Ok(()) => link.0.passed.borrow_mut().push(link.0.started.elapsed().as_secs_f64()),
                Err(_) if case.traffic >= 1.0 || matches!(case.owner, Owner::Healthy) => {}
                Err(shortage) => assert_eq!(shortage, Shortage::Cluster, "{case:?}"),
            }
        });
    }
    sleep(REQUEST_TIMEOUT * 2).await;
    let passed = world.passed.take();
    let depths = passed.windows(2).scan(1.0_f64, |depth, times| {
        *depth = (*depth - (times[1] - times[0]) * per_second * 1.05).max(0.0) + 1.0;
        Some(*depth)
    });
    Outcome {
        passed: passed.len() as f64 / f64::from(expected),
        waited: f64::from(world.waits.get()) / f64::from(offered),
        draws: world.draws.get(),
        burst: depths.fold(1.0, f64::max),
    }
}

fn case(nodes: u64, (per_second, burst): (f64, i64), traffic: f64, load: Load) -> Case {
    let (rate, owner, subject) = (Rate { per_second, burst }, Owner::Healthy, Subject::Stage);
    Case {
        nodes,
        rate,
        traffic,
        load,
        owner,
        subject,
        round_trip: Duration::ZERO,
        duration: DURATION,
    }
}

/// Offers about `requests` requests to keys of ordinary plans, on fast and slow links.
fn check_plans(
    nodes: &[u64],
    owner: Owner,
    (traffic, requests): (f64, f64),
    holds: impl Fn(&Case, &Outcome) -> bool,
) {
    let (subject, mut misses) = (Subject::Key, Vec::new());
    for &nodes in nodes {
        for limit in [(5.0, 10), (10.0, 20), (50.0, 100), (100.0, 200)] {
            for round_trip in [0, 80].map(Duration::from_millis) {
                for load in [Load::Even, Load::Jumping] {
                    let duration = Duration::from_secs_f64(requests / traffic / limit.0);
                    let case = Case {
                        owner,
                        subject,
                        round_trip,
                        duration,
                        ..case(nodes, limit, traffic, load)
                    };
                    let outcome = run(case);
                    misses.extend(
                        (!holds(&case, &outcome)).then(|| format!("{outcome:.3?} {case:?}")),
                    );
                }
            }
        }
    }
    assert!(misses.is_empty(), "{}", misses.join("\n"));
}

#[test]
fn the_first_request_of_a_key_causes_no_message() {
    check_plans(&[3, 25], Owner::Healthy, (0.01, 1e-6), |_, it| it.passed == 1.0 && it.draws == 0);
}

#[test]
fn keys_below_their_limits_pass_and_rarely_wait() {
    for traffic in [0.02, 0.3, 0.8] {
        check_plans(&[3, 25], Owner::Healthy, (traffic, 500.0), passes_promptly);
    }
}

/// On a slow link, a busy key waits for the first draws after each move to another node.
fn passes_promptly(case: &Case, outcome: &Outcome) -> bool {
    let may_wait = if case.round_trip.is_zero() || case.traffic < 0.1 { 0.015 } else { 0.1 };
    outcome.passed == 1.0 && outcome.waited <= may_wait
}

#[test]
fn the_rate_of_a_key_holds_within_five_percent() {
    for traffic in [1.1, 2.0] {
        check_plans(&[3, 25], Owner::Healthy, (traffic, 800.0 * traffic), |case, it| {
            let burst = case.rate.burst as f64 * 1.05 + 3.0 * case.nodes as f64;
            (it.passed - 1.0).abs() <= 0.05 && it.burst <= burst
        });
    }
}

/// Sends a few requests, pauses, and sends as many as the reference admits, to the `used` nodes in turn.
async fn rejections_after_a_pause(case: Case, used: u64, first: u64, pause: Duration) -> usize {
    let (world, reference, mut rejected) = (World::new(case), RefillTime::default(), 0);
    let new = |node| {
        (Link(Rc::clone(&world), node), SharedThrottle::new(String::new(), Subject::Key, case.rate))
    };
    let nodes: Vec<_> = (0..used).map(new).collect();
    let mut now = 0;
    for (number, (link, throttle)) in (0..).zip(nodes.iter().cycle()) {
        if number == first {
            sleep(pause).await;
            now = pause.as_nanos() as u64;
        }
        if !reference.take(case.rate.per_second, case.rate.burst, now) {
            break;
        }
        rejected += usize::from(throttle.take(link, || ()).await.is_err());
    }
    rejected
}

#[tokio::test(start_paused = true)]
async fn a_key_is_not_charged_for_requests_that_its_bucket_has_regained() {
    let mut misses = Vec::new();
    for limit in [(1.0, 3), (1.0, 5), (2.0, 100), (5.0, 10), (10.0, 20), (50.0, 100)] {
        for (nodes, used, first) in [(3, 1, 1), (3, 1, 3), (3, 3, 1), (3, 3, 3), (25, 25, 3)] {
            for pause in [150, 550, 1100, 2100].map(Duration::from_millis) {
                let run = rejections_after_a_pause(
                    case(nodes, limit, 1.0, Load::Even),
                    used,
                    first,
                    pause,
                );
                let rejected = LocalSet::new().run_until(run).await;
                // Other nodes may hold the last tokens of a large burst.
                let held = if used > 1 { limit.1 as usize / 25 } else { 0 };
                misses.extend((rejected > held).then_some((rejected, limit, used, first, pause)));
            }
        }
    }
    assert!(misses.is_empty(), "{misses:?}");
}

#[test]
fn a_single_node_counts_a_key_exactly() {
    check_plans(&[1], Owner::Healthy, (3.0, 500.0), |_, it| it.passed == 1.0 && it.draws == 0);
}

#[test]
fn a_key_within_the_share_of_a_node_does_not_need_the_owner() {
    let outage = Duration::from_secs(2);
    for owner in [Owner::Unreachable, Owner::Failing(outage), Owner::Pausing(outage)] {
        check_plans(&[3], owner, (0.2, 300.0), passes_promptly);
    }
}

#[test]
fn a_throttle_holds_within_five_percent_while_load_moves() {
    let mut misses = Vec::new();
    for nodes in [3, 5] {
        for limit in [(10.0, 2), (30.0, 30), (100.0, 10), (100.0, 200), (400.0, 200)] {
            for traffic in [0.5, 1.0, 3.0] {
                for load in [Load::Even, Load::Jumping, Load::Skewed] {
                    let case = case(nodes, limit, traffic, load);
                    let Outcome { passed, .. } = run(case);
                    misses.extend(((passed - 1.0).abs() > 0.05).then_some((passed, case)));
                }
            }
        }
    }
    assert!(misses.is_empty(), "{misses:?}");
}

#[test]
fn a_limit_far_above_the_traffic_causes_no_messages() {
    for nodes in [3, 5] {
        for (traffic, load) in [(0.03, Load::Even), (0.008, Load::Jumping)] {
            let outcome = run(case(nodes, (10_000.0, 5000), traffic, load));
            assert_eq!((outcome.passed, outcome.draws), (1.0, 0), "{load:?}");
        }
    }
}

#[test]
fn a_short_outage_of_the_owner_rejects_no_caller_within_the_limit() {
    let outages = [100, 400, 900].map(Duration::from_millis);
    for owner in [outages.map(Owner::Failing), outages.map(Owner::Pausing)].concat() {
        for nodes in [3, 9] {
            for load in [Load::Even, Load::Jumping, Load::Skewed] {
                let case = Case { owner, ..case(nodes, (20.0, 20), 0.7, load) };
                assert_eq!(run(case).passed, 1.0, "{case:?}");
                // Each of the three outages can add the burst of the nodes' shares.
                let Outcome { passed, .. } = run(Case { traffic: 3.0, ..case });
                assert!((0.95..1.25).contains(&passed), "{passed} {case:?}");
            }
        }
    }
}

/// The run itself checks the reason of each rejection.
#[test]
fn requests_that_an_outage_gathers_beyond_the_burst_are_not_blamed_on_callers() {
    let outages = [400, 700, 1800].map(Duration::from_millis);
    for owner in [outages.map(Owner::Failing), outages.map(Owner::Pausing)].concat() {
        let case = Case { owner, ..case(9, (100.0, 20), 0.7, Load::Jumping) };
        let Outcome { passed, .. } = run(case);
        assert!((0.85..=1.0).contains(&passed), "{passed} {case:?}");
    }
}

#[test]
fn nodes_that_cannot_reach_the_owner_use_their_shares() {
    for nodes in [3, 5] {
        let case = case(nodes, (100.0, 100), 3.0, Load::Even);
        let Outcome { passed, draws, .. } = run(Case { owner: Owner::Unreachable, ..case });
        // The reserves come in addition to the shares.
        assert!((0.95..1.06).contains(&passed), "{passed}");
        assert!(draws <= nodes * 2 * DURATION.as_secs(), "{draws}");
    }
}
