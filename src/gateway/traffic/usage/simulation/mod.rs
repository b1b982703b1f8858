//! Quotas on simulated nodes, in a world in which everything goes wrong. Each run follows from one seed.
//!
//! The product's ledger runs on each [`node`] of a [`world`]. The [`oracle`] checks the quota at every
//! admitted request, and the bill at every commit. A run begins calmly, continues with faults, and
//! heals. Then the bill must be exact and the whole quota usable, except for what lost journals excuse.
//! In runs with [`costs`], two plans count units.

mod costs;
mod node;
mod oracle;
mod rate_rules;
mod scale;
mod throttles;
mod world;

use std::collections::BTreeMap;
use std::panic::catch_unwind;
use std::rc::Rc;
use std::time::Duration;

use futures_util::future::join_all;
use tokio::task::LocalSet;
use tokio::time::{Instant, sleep, timeout};

use node::Node;
use oracle::Key;
use turnpike_catalog::{Edit, keys};
use turnpike_model::rest::Measure;
use world::{BUSY, FAR, IDLE, KEYS, LARGE_QUOTA, World};

/// Number of seeds that are run, unless `TURNPIKE_SIMULATION_SEEDS` sets another.
const SEEDS: u64 = 100;
/// Number of bursts of requests in a run, unless `TURNPIKE_SIMULATION_STEPS` sets another.
const STEPS: u64 = 120;
/// Number of kinds of events that [`World::note`] is called with.
const EVENTS: usize = 30;
const SECOND: Duration = Duration::from_secs(1);
/// Simulated time within which a run has to end.
const TIMEOUT: Duration = Duration::from_secs(3600);

#[test]
fn only_admitted_requests_are_billed_and_no_quota_is_exceeded() {
    run_seeds(Measure::Requests, EVENTS);
}

#[test]
fn only_charged_units_are_billed_and_only_costs_above_their_reserves_exceed_a_quota() {
    run_seeds(Measure::Units, EVENTS + costs::EVENTS);
}

#[expect(clippy::print_stdout, reason = "the result of a long run")]
fn run_seeds(measure: Measure, kinds_of_events: usize) {
    let (first, seeds) = (setting("FIRST", 0), setting("SEEDS", SEEDS));
    let mut events = BTreeMap::<_, u64>::new();
    for seed in first..first + seeds {
        let counts = catch_unwind(|| simulate(run(seed, measure))).unwrap_or_else(|_| {
            panic!("repeat this with TURNPIKE_SIMULATION_FIRST={seed} TURNPIKE_SIMULATION_SEEDS=1")
        });
        counts.into_iter().for_each(|(event, count)| *events.entry(event).or_default() += count);
    }
    println!("{seeds} seeds: {events:?}");
    assert!(seeds < SEEDS || events.len() == kinds_of_events, "a kind of event has never happened");
}

#[test]
fn a_seed_repeats_its_run() {
    for measure in [Measure::Requests, Measure::Units] {
        assert_eq!(simulate(run(4, measure)), simulate(run(4, measure)));
    }
}

#[test]
fn successive_losses_of_learners_take_less_than_two_percent_from_an_idle_key() {
    simulate(async {
        let world = &World::new(0);
        sleep(20 * SECOND).await;
        heal(world).await;
        for _ in 0..12 {
            let id = add_learner(world);
            sleep(SECOND).await;
            world.node(id).expect("the learner").kill();
            // The first learners are only down, because their removal takes minutes.
            if id > 10 {
                remove(world, id);
            }
            sleep(SECOND).await;
        }
        use_up(world, IDLE).await;
        let withheld = LARGE_QUOTA - world.oracle.borrow().total(IDLE);
        assert!((LARGE_QUOTA / 100..LARGE_QUOTA / 50).contains(&withheld), "{withheld} withheld");
    });
}

fn setting(name: &str, default: u64) -> u64 {
    let value = std::env::var(format!("TURNPIKE_SIMULATION_{name}"));
    value.map_or(default, |value| value.parse().expect("a number"))
}

fn simulate<T>(run: impl Future<Output = T>) -> T {
    let _panics = turnpike_fuzz::PanicGuard::start();
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    let run = async { timeout(TIMEOUT, run).await.expect("the run ends") };
    LocalSet::new().block_on(&runtime.expect("a runtime"), run)
}

async fn run(seed: u64, measure: Measure) -> BTreeMap<&'static str, u64> {
    let world = &World::counting(measure, seed);
    heal(world).await;
    world.oracle.borrow_mut().were_down.clear();
    // The kinds of faults: only operators' changes, also those that lose nothing, or all.
    let kinds = [6, 14, 14, 19, 19][seed as usize % 5];
    if kinds > 6 {
        world.is_stormy.set(true);
        world.note("storm");
    }
    let (pace, rarity) = (world.pick(&[20, 100, 250]), world.pick(&[40, 100, 200]));
    for _ in 0..setting("STEPS", STEPS) {
        demand(world);
        world.pause(pace).await;
        world.elect();
        let id = world.pick(&world.rules().members);
        if let Some(event) =
            Some(world.below(rarity)).filter(|it| *it < kinds).and_then(|it| disturb(world, id, it))
        {
            world.note(event);
        } else if world.below(3) == 0 {
            repair(world, id);
        }
    }
    heal(world).await;
    sleep((17 * SECOND).saturating_sub(world.start.0.elapsed())).await;
    assert_eq!(world.rules().day, world.today(), "the wrong day is open");
    costs::finish(world).await;
    check_bills(world);
    check_calm(world).await;
    for key in [world.pick(&BUSY), world.pick(&KEYS)] {
        use_up(world, key).await;
    }
    finish(world).await;
    world.events.take()
}

/// Sends a burst of requests to one member, or to a node that was one.
fn demand(world: &World) {
    let (key, nodes) = (world.pick(&KEYS[..4]), world.serving());
    let (count, most) = world.pick(&[(1, 1), (2, 1), (3, 2), (8, 1), (1, 12), (3, 30)]);
    let amounts = Vec::from_iter((0..count).map(|_| 1 + world.below(most)));
    if !nodes.is_empty() {
        let patience = if world.is_stormy.get() { 3 * SECOND } else { TIMEOUT };
        world.pick(&nodes).burst(key, amounts, world.pick(&[SECOND / 100, patience, patience]));
    }
}

/// Causes an event if it is possible now, and returns its name.
fn disturb(world: &Rc<World>, id: u64, kind: u64) -> Option<&'static str> {
    let (key, node) = (world.pick(&BUSY), world.node(id));
    let disk = world.disks.borrow().get(&id).cloned();
    let (event, ()) = match kind {
        0 | 1 => ("plan change", world.change_plan(key)),
        2 => ("grant", world.grant(key)),
        3 => ("wrong clock", node?.set_clock()),
        4 => ("flush", node?.flush(key)),
        5 if world.disks.borrow().len() < 7 => ("new member", _ = add_learner(world)),
        6..=8 => ("kill", node?.kill()),
        9 | 10 if world.below(3) == 0 => ("failed removal", node?.suspend()),
        9 | 10 => ("signal", node.filter(|it| it.is_serving.get())?.stop()),
        11 => (
            "repeated reports",
            _ = world.node(world.leader.get()?)?.receive(disk?.borrow().sent.clone()),
        ),
        12 | 13 => ("partition", _ = world.cut_off.borrow_mut().insert(id)),
        14 => ("full disk", disk?.borrow_mut().is_full = true),
        15..=18 if id > world.voters && world.below(2) == 0 => ("removal", remove(world, id)),
        15..=18 => {
            node.inspect(|node| node.kill());
            let mut disk =
                disk.as_ref().filter(|it| kind == 15 || !it.borrow().is_closed)?.borrow_mut();
            let lost = if kind == 15 { usize::MAX } else { world.pick(&[0, 1, 2, 3, 5, 20]) };
            let kept = disk.writes.len().saturating_sub(lost);
            disk.writes.truncate(kept);
            let mut oracle = world.oracle.borrow_mut();
            oracle.losses.extend(std::mem::take(&mut disk.is_complete).then_some(id));
            (if kind == 15 { "lost disk" } else { "power cut" }, _ = oracle.were_down.insert(id))
        }
        _ => return None,
    };
    Some(event)
}

fn add_learner(world: &Rc<World>) -> u64 {
    let id = world.disks.borrow().keys().fold(world.voters, |last, id| last.max(*id)) + 1;
    world.decide(Edit::new(), |rules| rules.members.push(id));
    Node::start(world, id);
    id
}

/// Removes a member. If its process runs, it continues to serve.
fn remove(world: &World, id: u64) {
    world.decide(Edit::new(), |rules| rules.members.retain(|it| *it != id));
    world.oracle.borrow_mut().losses.push(id);
    world.oracle.borrow_mut().were_down.insert(id);
}

fn repair(world: &Rc<World>, id: u64) {
    if world.node(id).is_none() {
        return Node::start(world, id);
    }
    world.cut_off.borrow_mut().remove(&id);
    world.disks.borrow().get(&id).inspect(|disk| disk.borrow_mut().is_full = false);
}

/// Ends all faults, and waits until late messages have arrived.
async fn heal(world: &Rc<World>) {
    let members = world.rules().members;
    let nodes = world.nodes.borrow().clone();
    nodes.iter().filter(|it| !members.contains(it.0)).for_each(|(_, node)| node.kill());
    for second in 0..if nodes.is_empty() && !world.is_stormy.get() { 2 } else { 10 } {
        // The requests of the storm have ended by then.
        world.is_stormy.set(world.is_stormy.get() && second < 4);
        members.iter().for_each(|id| repair(world, *id));
        world.elect();
        sleep(SECOND).await;
    }
}

fn check_bills(world: &World) {
    for key in KEYS {
        let oracle = world.oracle.borrow();
        let missing = oracle.total(key) - world.bill(key).values().sum::<u64>();
        assert!(missing <= oracle.may_be_unbilled(key), "counts lost: {missing} of {key:?}");
    }
}

/// Checks that requests far from the limit do not wait, and do not cause commits.
async fn check_calm(world: &World) {
    let (nodes, before) = (world.serving(), world.log.borrow().len());
    for _ in 0..40 {
        let start = Instant::now();
        let _ = world.pick(&nodes).burst(FAR, vec![1], TIMEOUT).await;
        assert!(start.elapsed().is_zero(), "a request has waited far from its limit");
        sleep(SECOND / 40).await;
    }
    let commits = world.log.borrow().len() - before;
    assert!(commits <= 3 * nodes.len(), "too many commits: {commits} in a second");
}

/// Sends competing requests of decreasing amounts until the quota has nothing left.
async fn use_up(world: &World, key: Key) {
    let (oracle, nodes) = (|| world.oracle.borrow(), world.serving());
    let Some((least, most)) = oracle().rest(key) else { return };
    let (first, withheld) = (oracle().total(key), oracle().may_be_withheld(key));
    let mut rest = least;
    loop {
        let before = oracle().total(key);
        let send = |amount: u64| world.pick(&nodes).burst(key, vec![amount.max(1)], TIMEOUT);
        join_all([rest.saturating_sub(4), 1, 1].map(send)).await;
        sleep(SECOND / 10).await;
        if oracle().total(key) == before {
            break;
        }
        rest = nodes[0].ledger.remaining(nodes[0].slots[&key]).unwrap_or(0).saturating_sub(2);
    }
    let used = oracle().total(key) - first;
    assert!(
        used + withheld >= least,
        "quota lost: {key:?} got {used} of {least}, {withheld} excused"
    );
    assert!(used <= most + oracle().may_be_unbilled(key), "quota exceeded after healing: {key:?}");
}

/// Deletes the plans and stops the nodes, which must keep nothing.
async fn finish(world: &World) {
    let (nodes, plans) = (world.serving(), world.plans.iter().map(|it| &it.plan.id));
    join_all(nodes.iter().map(|node| node.ledger.flush_all())).await;
    check_bills(world);
    world.decide(
        plans.clone().map(|id| Edit::new().discard(&keys::usage_plan(id))).collect(),
        |_| {},
    );
    sleep(3 * SECOND).await;
    for node in nodes {
        node.slots.values().for_each(|slot| node.ledger.release(*slot));
        assert!(plans.clone().all(|id| node.ledger.totals(id).0 == (0, 0)), "slots have leaked");
        assert!(node.ledger.close().await, "a node has kept its seat");
    }
    world.nodes.take();
}
