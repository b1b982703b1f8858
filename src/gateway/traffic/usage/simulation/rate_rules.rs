//! Rate-based rules on simulated nodes, while the load moves between them.
//!
//! The network, the clocks and the callers are simulated. The counters and the exchange are the
//! product's code. The reference is an exact sliding window that sees all requests.

use std::cell::{Cell, RefCell};
use std::collections::VecDeque;
use std::net::{IpAddr, Ipv4Addr};
use std::rc::Rc;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::task::{LocalSet, spawn_local};
use tokio::time::{Instant, sleep};
use turnpike_observe::clock::Clock;
use turnpike_waf::{RateKey, RateRule, Rates};

use crate::usage::rates::rule_counts::{Exchange, Network, RuleCounts, View};

const CALLER: IpAddr = IpAddr::V4(Ipv4Addr::new(192, 0, 2, 1));
/// Time in which all pending reports arrive.
const SETTLED: Duration = Duration::from_secs(1);

/// The distribution of requests over the nodes.
#[derive(Clone, Copy, Debug)]
enum Load {
    Even,
    /// One node gets all requests, and a different node after each quarter of the limit.
    Jumping,
    /// As `Jumping`, but a fifth of the requests is spread evenly.
    Skewed,
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Fault {
    None,
    /// Node 0 and the other nodes cannot reach each other.
    CutOff,
    /// Node 0 is still starting, and rejects the message.
    Starting,
}

struct Node {
    rates: Arc<Rates>,
    clock: Clock,
    exchange: Exchange,
}

struct World {
    nodes: Vec<Node>,
    fault: Fault,
    random: RefCell<StdRng>,
    messages: Cell<u64>,
}

/// One node's connection to the others.
struct Link(Rc<World>, u64);

impl Network for Link {
    fn view(&self) -> View {
        let Self(world, id) = self;
        let size = world.nodes.len();
        let reaches = |node: &u64| world.fault != Fault::CutOff || (*node == 0) == (*id == 0);
        let relays = if size > 9 { vec![0, 1, 2] } else { Vec::new() };
        View {
            size,
            has_majority: (0..size as u64).filter(reaches).count() * 2 > size,
            reachable: (0..size as u64).filter(reaches).collect(),
            relays,
            secret: [7; 32],
        }
    }

    fn accepts(&self, node: u64) -> bool {
        self.0.fault != Fault::Starting || node != 0
    }

    fn send(&self, to: u64, counts: RuleCounts) {
        let world = Rc::clone(&self.0);
        world.messages.set(world.messages.get() + 1);
        let delay = Duration::from_millis(world.random.borrow_mut().random_range(0..=2));
        spawn_local(async move {
            sleep(delay).await;
            world.nodes[to as usize].exchange.receive(&counts);
        });
    }
}

impl World {
    /// Starts nodes whose clocks differ by more than a window, and by no multiple of a slot.
    async fn start(nodes: u64, fault: Fault) -> Rc<Self> {
        let started = Instant::now();
        let node = |id| {
            let offset = Duration::from_millis(1_800_000_000_000 + id * 701_300);
            let clock = Clock::from_fn(move || UNIX_EPOCH + offset + started.elapsed());
            let rates = Arc::<Rates>::default();
            Node { exchange: Exchange::new(id, Arc::clone(&rates), clock.clone()), rates, clock }
        };
        let random = RefCell::new(StdRng::seed_from_u64(nodes));
        let world = Rc::new(Self {
            nodes: (0..nodes).map(node).collect(),
            fault,
            random,
            messages: 0.into(),
        });
        for id in 0..nodes {
            let (world, link) = (Rc::clone(&world), Link(Rc::clone(&world), id));
            spawn_local(async move { world.nodes[id as usize].exchange.run(link).await });
        }
        sleep(SETTLED).await;
        world
    }

    fn passes(&self, node: usize, rule: &RateRule, caller: IpAddr) -> bool {
        let Node { rates, clock, .. } = &self.nodes[node];
        !rates.count(rule, RateKey::Address(caller), clock.since_epoch())
    }

    /// Sends requests to `nodes` in turn, and returns how many pass.
    async fn offer(&self, rule: &RateRule, nodes: &[usize], requests: usize, gap: u64) -> usize {
        let mut passed = 0;
        for node in nodes.iter().cycle().take(requests) {
            passed += usize::from(self.passes(*node, rule, CALLER));
            sleep(Duration::from_millis(gap)).await;
        }
        passed
    }

    fn choose(&self, load: Load, phase: u64) -> usize {
        let mut random = self.random.borrow_mut();
        match load {
            Load::Jumping => phase as usize % self.nodes.len(),
            Load::Skewed if random.random_bool(0.8) => phase as usize % self.nodes.len(),
            Load::Skewed | Load::Even => random.random_range(0..self.nodes.len()),
        }
    }
}

fn simulate<T>(run: impl Future<Output = T>) -> T {
    let _panics = turnpike_fuzz::PanicGuard::start();
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    LocalSet::new().block_on(&runtime.expect("a runtime"), run)
}

fn rule(limit: u64, window: u64) -> RateRule {
    RateRule::new("rule", limit, Duration::from_secs(window))
}

/// A caller stays at 85 % of the limit, exceeds it, slows down, and exceeds it again. Returns the
/// exact counts of the fullest window in which a request passed, and of the emptiest one in which a
/// request was blocked, as multiples of the limit.
async fn extremes(nodes: u64, limit: u64, window: u64, load: Load) -> (f64, f64) {
    let (world, rule) = (World::start(nodes, Fault::None).await, rule(limit, window));
    let (mut exact, mut sent) = (VecDeque::new(), 0);
    let (mut fullest, mut emptiest) = (0.0_f64, f64::MAX);
    for (traffic, windows) in [(0.85, 1.5), (1.5, 0.7), (0.85, 1.5), (10.0, 0.1)] {
        for _ in 0..(limit as f64 * traffic * windows) as u64 {
            sleep(Duration::from_secs(window).div_f64(limit as f64 * traffic)).await;
            exact.push_back(Instant::now());
            while exact[0].elapsed() >= Duration::from_secs(window) {
                exact.pop_front();
            }
            let filled = exact.len() as f64 / limit as f64;
            if world.passes(world.choose(load, sent * 4 / limit), &rule, CALLER) {
                fullest = fullest.max(filled);
            } else {
                emptiest = emptiest.min(filled);
            }
            sent += 1;
        }
    }
    (fullest, emptiest)
}

#[test]
fn a_rule_holds_within_ten_percent_while_load_moves() {
    let mut misses = Vec::new();
    for nodes in [3, 5] {
        for (limit, window) in [(10, 60), (10, 600), (25, 120), (100, 300), (500, 60)] {
            for load in [Load::Even, Load::Jumping, Load::Skewed] {
                let (fullest, emptiest) = simulate(extremes(nodes, limit, window, load));
                if !(0.9..=1.1).contains(&fullest) || !(0.9..=1.1).contains(&emptiest) {
                    misses.push((nodes, limit, window, load, fullest, emptiest));
                }
            }
        }
    }
    assert!(misses.is_empty(), "{misses:?}");
}

#[test]
fn a_burst_overshoots_by_the_requests_of_one_exchange() {
    for nodes in [3, 5] {
        simulate(async {
            let (world, all) =
                (World::start(nodes as u64, Fault::None).await, Vec::from_iter(0..nodes));
            let passed = world.offer(&rule(100, 60), &all, 300, 1).await;
            assert!((100..=130).contains(&passed), "{passed}");
            let at_once = (0..1000).filter(|it| world.passes(it % nodes, &rule(10, 60), CALLER));
            assert_eq!(at_once.count(), 10 * nodes);
        });
    }
}

#[test]
fn every_node_blocks_and_lists_a_caller_that_it_has_never_seen() {
    for (nodes, fault) in [(3, Fault::None), (3, Fault::Starting), (30, Fault::Starting)] {
        simulate(async {
            let (world, rule) = (World::start(nodes, fault).await, rule(10, 60));
            assert_eq!(world.offer(&rule, &[1, 2], 12, 200).await, 10);
            for (id, Node { rates, clock, .. }) in world.nodes.iter().enumerate().skip(1) {
                assert_eq!(rates.limited_addresses(&rule, clock.since_epoch()), [CALLER]);
                assert!(!world.passes(id, &rule, CALLER));
            }
        });
    }
}

#[test]
fn callers_far_below_the_limit_and_new_keys_cause_no_messages() {
    simulate(async {
        let world = World::start(5, Fault::None).await;
        assert_eq!(world.offer(&rule(1000, 60), &[0, 1, 2, 3, 4], 450, 100).await, 450);
        for number in 0..10_000 {
            assert!(world.passes(
                number as usize % 5,
                &rule(10, 60),
                Ipv4Addr::from(number).into()
            ));
        }
        sleep(SETTLED).await;
        assert_eq!(world.messages.get(), 0);
    });
}

#[test]
fn messages_grow_linearly_in_a_large_cluster() {
    simulate(async {
        let (world, all) = (World::start(50, Fault::None).await, Vec::from_iter(0..50));
        let passed = world.offer(&rule(1000, 60), &all, 1500, 4).await;
        assert!((1000..=1100).contains(&passed), "{passed}");
        // In each of 60 rounds, a node sends one message and receives one.
        assert!(world.messages.get() <= 60 * 2 * 50, "{}", world.messages.get());
    });
}

#[test]
fn a_node_that_is_cut_off_uses_its_share() {
    for nodes in [3, 5] {
        simulate(async {
            let (world, rule) = (World::start(nodes, Fault::CutOff).await, rule(30, 60));
            assert_eq!(world.offer(&rule, &[0], 40, 100).await, 30 / nodes as usize);
            assert_eq!(world.offer(&rule, &[1, 2], 40, 100).await, 30);
        });
    }
}
