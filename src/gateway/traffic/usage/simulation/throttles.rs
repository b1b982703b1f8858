//! Throttles on simulated nodes, while the load moves between them.
//!
//! The network and the callers are simulated. The reserve, the draws, the shared bucket and the
//! fallback are the product's code. The reference is one bucket that sees the same requests.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{Instant, sleep, timeout};

use crate::usage::limits::Rate;
use crate::usage::rates::draw_messages::{DrawFailure, DrawThrottle, Drawn, Visit};
use crate::usage::rates::local_tokens::{LocalTokens, REQUEST_TIMEOUT, Shortage};
use crate::usage::rates::refill_time::RefillTime;
use crate::usage::rates::shared_bucket::SharedBucket;
use crate::usage::rates::shared_throttle::{Owners, SharedThrottle};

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
    /// The owner's release does not count throttles.
    Outdated,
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
}

struct World {
    case: Case,
    started: Instant,
    bucket: RefCell<SharedBucket>,
    random: RefCell<StdRng>,
    draws: Cell<u64>,
    passed: Cell<u64>,
}

/// One node's connection to the owner.
struct Link(Rc<World>, u64);

impl Owners for Link {
    async fn draw_throttle(
        &self,
        _: &LocalTokens,
        ask: DrawThrottle,
    ) -> Result<Drawn, DrawFailure> {
        let Self(world, node) = self;
        world.draws.set(world.draws.get() + 1);
        let since_outage = world.started.elapsed().as_millis() % OUTAGE_INTERVAL.as_millis();
        let since_outage = Duration::from_millis(since_outage as u64);
        let pause = match world.case.owner {
            Owner::Unreachable => DURATION * 2,
            Owner::Failing(outage) if since_outage < outage => {
                return Err(DrawFailure::Unreachable);
            }
            Owner::Outdated => return Err(DrawFailure::Unsupported),
            Owner::Pausing(outage) => outage.saturating_sub(since_outage),
            Owner::Failing(_) | Owner::Healthy => Duration::ZERO,
        };
        let serving = spawn_local(Rc::clone(world).serve(*node, ask, pause));
        let served = timeout(TIMEOUT, serving).await.map_err(|_| DrawFailure::Unreachable)?;
        Ok(served.expect("the owner's response"))
    }

    fn usual_delay(&self) -> Duration {
        Duration::ZERO
    }
}

impl World {
    /// Serves a draw after a pause, even if the node has stopped waiting for it.
    async fn serve(self: Rc<Self>, node: u64, ask: DrawThrottle, pause: Duration) -> Drawn {
        let delay = || Duration::from_millis(self.random.borrow_mut().random_range(0..=2));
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

/// Runs a case. Returns the passed requests as a multiple of the reference's, and the draws.
fn run(case: Case) -> (f64, u64) {
    let _panics = turnpike_fuzz::PanicGuard::start();
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    LocalSet::new().block_on(&runtime.expect("a runtime"), offer_load(case))
}

async fn offer_load(case: Case) -> (f64, u64) {
    let Rate { per_second, burst } = case.rate;
    let world = Rc::new(World {
        case,
        started: Instant::now(),
        bucket: RefCell::new(SharedBucket::new(case.rate, Duration::ZERO)),
        random: RefCell::new(StdRng::seed_from_u64(case.nodes)),
        draws: Cell::new(0),
        passed: Cell::new(0),
    });
    let throttles: Vec<_> =
        (0..case.nodes).map(|_| Rc::new(SharedThrottle::new("stage", per_second, burst))).collect();
    let (reference, mut expected, mut arrival) = (RefillTime::default(), 0, Duration::ZERO);
    while arrival < DURATION {
        let gap = world.random.borrow_mut().random_range(0.0..2.0) / (per_second * case.traffic);
        arrival += Duration::from_secs_f64(gap);
        if arrival > world.started.elapsed() {
            tokio::time::sleep_until(world.started + arrival).await;
        }
        let now = world.started.elapsed().as_nanos() as u64;
        expected += u32::from(reference.take(per_second, burst, now));
        let link = Link(Rc::clone(&world), world.node());
        let throttle = Rc::clone(&throttles[link.1 as usize]);
        spawn_local(async move {
            let max_wait = match case.owner {
                Owner::Healthy | Owner::Outdated => TIMEOUT,
                _ => REQUEST_TIMEOUT + TIMEOUT * 2,
            };
            let taken = timeout(max_wait, throttle.take(&link, case.nodes));
            let is_allowed = taken.await.expect("the wait is limited");
            if !is_allowed && case.traffic < 1.0 && !matches!(case.owner, Owner::Healthy) {
                assert_eq!(throttle.shortage(1.0, case.nodes), Shortage::Cluster, "{case:?}");
            }
            link.0.passed.set(link.0.passed.get() + u64::from(is_allowed));
        });
    }
    sleep(REQUEST_TIMEOUT * 2).await;
    (world.passed.get() as f64 / f64::from(expected), world.draws.get())
}

fn case(nodes: u64, (per_second, burst): (f64, i64), traffic: f64, load: Load) -> Case {
    Case { nodes, rate: Rate { per_second, burst }, traffic, load, owner: Owner::Healthy }
}

#[test]
fn a_throttle_holds_within_five_percent_while_load_moves() {
    let mut misses = Vec::new();
    for nodes in [3, 5] {
        for limit in [(10.0, 2), (30.0, 30), (100.0, 10), (100.0, 200), (400.0, 200)] {
            for traffic in [0.5, 1.0, 3.0] {
                for load in [Load::Even, Load::Jumping, Load::Skewed] {
                    let case = case(nodes, limit, traffic, load);
                    let (passed, _) = run(case);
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
            assert_eq!(run(case(nodes, (10_000.0, 5000), traffic, load)), (1.0, 0), "{load:?}");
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
                assert_eq!(run(case).0, 1.0, "{case:?}");
                // Each of the three outages can add the burst of the nodes' shares.
                let (passed, _) = run(Case { traffic: 3.0, ..case });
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
        let (passed, _) = run(case);
        assert!((0.85..=1.0).contains(&passed), "{passed} {case:?}");
    }
}

#[test]
fn nodes_that_cannot_reach_the_owner_use_their_shares() {
    for (nodes, owner) in [(3, Owner::Unreachable), (5, Owner::Unreachable), (3, Owner::Outdated)] {
        let case = case(nodes, (100.0, 100), 3.0, Load::Even);
        let (passed, draws) = run(Case { owner, ..case });
        // The reserves come in addition to the shares.
        assert!((0.95..1.06).contains(&passed), "{passed}");
        assert!(draws <= nodes * 2 * DURATION.as_secs(), "{draws}");
    }
}
