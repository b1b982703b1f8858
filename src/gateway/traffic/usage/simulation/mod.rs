//! Quotas on simulated nodes, in a world in which everything goes wrong. Each run follows from one
//! seed.
//!
//! What is simulated is the world: the order of commits, answers that get lost or come late,
//! partitions, crashes, clocks. What is tested is the product's code: which leases are taken, how
//! they are recorded and given back, the documents, the conditions of commits, and the calendar.
//!
//! After every step no more requests have passed than the quota allows, and after a run without
//! crashes exactly as many. Meanwhile the plan changes, and the clocks of a minority are wrong from
//! the start, are set at any moment, or stand still. No day is opened before it has begun, and no
//! lease is taken of another day than the open one.

mod node;
mod rate_rules;
mod throttles;
mod world;

use std::panic::catch_unwind;
use std::rc::Rc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use std::{env, iter, thread};

use parking_lot::Mutex;
use rand::Rng;
use tokio::task::LocalSet;
use world::{Faults, World};

/// Number of seeds that are run, unless `TURNPIKE_SIMULATION_SEEDS` sets another.
const SEEDS: u64 = 100;
/// Number of steps in a run.
const STEPS: u32 = 400;
/// Simulated time within which a run has to end.
const TIMEOUT: Duration = Duration::from_secs(3600);

#[test]
fn no_quota_is_exceeded_whatever_happens_and_none_is_lost_without_a_crash() {
    let setting = |name: &str| env::var(name).ok().and_then(|value| value.parse::<u64>().ok());
    let first = setting("TURNPIKE_SIMULATION_FIRST").unwrap_or_default();
    let seeds = setting("TURNPIKE_SIMULATION_SEEDS").unwrap_or(SEEDS);
    let (next, coverage) = (AtomicU64::new(first), Mutex::new(world::Coverage::default()));
    let work = || {
        let taken = iter::repeat_with(|| next.fetch_add(1, Ordering::Relaxed));
        for seed in taken.take_while(|seed| *seed < first + seeds) {
            let one = catch_unwind(|| run_paused(seed)).unwrap_or_else(|_| {
                next.store(first + seeds, Ordering::Relaxed); // ends the other threads
                panic!(
                    "seed {seed}: run it again with TURNPIKE_SIMULATION_FIRST={seed} \
                     TURNPIKE_SIMULATION_SEEDS=1"
                )
            });
            coverage.lock().add(&one);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            scope.spawn(work);
        }
    });
    let coverage = coverage.into_inner();
    // A world in which nothing goes wrong would prove nothing.
    if seeds >= SEEDS {
        assert!(coverage.is_all(), "{coverage:?}");
    }
}

fn run_paused(seed: u64) -> world::Coverage {
    let _panics = turnpike_fuzz::PanicGuard::start();
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_time().start_paused(true).build();
    LocalSet::new().block_on(&runtime.expect("a runtime"), run(seed))
}

async fn run(seed: u64) -> world::Coverage {
    let world = World::new(seed);
    tokio::select! {
        ended = tokio::time::timeout(TIMEOUT, live(&world)) => {
            assert!(ended.is_ok(), "the run does not end");
        }
        () = world.task_failed() => panic!("a task has failed"),
    }
    world.coverage()
}

async fn live(world: &Rc<World>) {
    for _ in 0..STEPS {
        world.demand();
        world.inject_fault();
        let pause = world.random(|random| random.random_range(0..40));
        tokio::time::sleep(Duration::from_millis(pause)).await;
        world.check();
    }
    finish(world).await;
}

/// Heals all faults, lets all nodes ask for tokens until none are left, and shuts them down.
async fn finish(world: &Rc<World>) {
    world.heal().await;
    let mut settled = 0;
    for _ in 0..3000 {
        world.demand_all();
        tokio::time::sleep(Duration::from_millis(100)).await;
        world.check();
        settled = if world.is_used_up() && world.is_right() { settled + 1 } else { 0 };
        if settled == 30 {
            break;
        }
    }
    assert_eq!(settled, 30, "requests still wait");
    world.end_all().await;
    world.check();
    let (lost, most) = world.lost();
    assert!(lost <= most, "{lost} tokens are lost, and {most} may be");
    assert!(world.faults != Faults::Mild || lost == 0, "{lost} tokens are lost without a crash");
}
