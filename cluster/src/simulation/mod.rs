//! Deterministic simulation of whole clusters, in one process, on one thread and in virtual time:
//! everything that happens follows from a seed. Thousands of runs take minutes, and a run that
//! fails can be repeated.
//!
//! Disks are slow and lose what was not synced. Links have latency, jitter and limited bandwidth.
//! Messages are lost, delayed and duplicated, and links fail in one
//! direction or both. Nodes lose their power one by one and all at once, lose their data, get
//! new addresses while DNS has the old ones, join and leave. Meanwhile
//! clients write, swap and read. Afterwards the history of every key has to be that of one
//! register, watches must have seen every change in order, and all nodes must hold the same
//! documents, whether by replaying the log or by a snapshot. Once a majority is connected, a change
//! has to commit within a bounded time.
//!
//! `TURNPIKE_SIMULATION_SEEDS` sets the number of seeds to run, starting with
//! `TURNPIKE_SIMULATION_FIRST`. `TURNPIKE_SIMULATION_SEED` runs a single one and prints what
//! happens. A seed is repeated exactly only if tokio's own random numbers are seeded as well, as
//! in the build of `tests/cargo`, which sets `--cfg tokio_unstable`.

mod faults;
mod history;
mod moves;
mod network;
mod panics;
mod releases;
mod shrinking;
mod slow;
mod watching;
mod workload;
mod world;

use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::error::Fatal;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::time::Instant;

use crate::cluster::Cluster;
use crate::membership;
use crate::metrics::Role;
use crate::network::MembershipChange;
use crate::raft::SeededRandom;
use crate::read::ReadError;
use crate::transaction::{TransactError, Transaction};
use world::World;

/// Number of seeds in an ordinary test run.
const SEEDS: u64 = 5;
/// Duration of the fault injection, in virtual time.
const FAULTS: Duration = Duration::from_secs(20);

/// The result of a run.
#[derive(Debug, Default, Clone, PartialEq)]
struct Report {
    operations: u64,
    unknown: u64,
    cuts: u64,
    changes: u64,
    /// Nodes that have lost their data.
    losses: u64,
    /// Nodes that have got a new address.
    relocations: u64,
    snapshots: u64,
    /// A hash of everything that clients saw.
    digest: u64,
}

impl Report {
    fn add(&mut self, other: &Self) {
        self.operations += other.operations;
        self.unknown += other.unknown;
        self.cuts += other.cuts;
        self.changes += other.changes;
        self.losses += other.losses;
        self.relocations += other.relocations;
        self.snapshots += other.snapshots;
    }
}

/// Runs one seed.
fn run(seed: u64, tells: bool) -> Result<Report, String> {
    in_counted_time(seed, simulate(seed, tells))
}

/// Runs a task on a runtime with virtual time and seeded random numbers.
fn in_counted_time<T>(
    seed: u64,
    what: impl Future<Output = Result<T, String>>,
) -> Result<T, String> {
    let _panics = panics::PanicGuard::start();
    SeededRandom::seed(seed);
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time().start_paused(true);
    #[cfg(tokio_unstable)]
    builder.rng_seed(tokio::runtime::RngSeed::from_bytes(&seed.to_le_bytes()));
    let runtime = builder.build().map_err(|error| error.to_string())?;
    runtime.block_on(what)
}

async fn simulate(seed: u64, tells: bool) -> Result<Report, String> {
    let mut random = StdRng::seed_from_u64(seed);
    let size = if random.random_bool(0.7) { 3 } else { 5 };
    let world = World::new(random.random(), size, tells);
    if random.random_bool(0.5) {
        world.use_names();
    }
    world.found().await?;
    // The first node must not create another cluster after the loss of its disk.
    world.set_bootstrap(0, true, Duration::ZERO);
    let clients: Vec<_> = (0..4)
        .map(|client| tokio::spawn(workload::client(Arc::clone(&world), client, random.random())))
        .collect();
    let faults = faults::cause(Arc::clone(&world), random.random());
    let _ = tokio::time::timeout(FAULTS, faults).await;
    world.tell(|| "the faults are over".to_owned());
    world.recover().await?;
    // A bare majority is enough.
    let away = world.wanted()[random.random_range(0..world.wanted().len())];
    if world.wanted().len() >= 3 {
        world.wait("the end of a joint change", || !world.is_joint()).await?;
        let rest: Vec<_> = world.wanted().into_iter().filter(|at| *at != away).collect();
        world.isolate(away);
        world.commits_within(&rest, world::LIVENESS).await?;
        world.net.heal();
    }
    tokio::time::sleep(Duration::from_secs(2)).await;
    world.end();
    for client in clients {
        client.await.map_err(|error| error.to_string())?;
    }
    world.check().await
}

/// Runs the seeds, spread over the machine's processors.
fn run_all(seeds: std::ops::Range<u64>) -> Result<(u64, Report), Vec<String>> {
    let next = AtomicU64::new(seeds.start);
    let threads = std::thread::available_parallelism().map_or(1, usize::from);
    let results: Vec<(u64, Report, Vec<String>)> = std::thread::scope(|scope| {
        let working = || {
            let (mut count, mut sum, mut failed) = (0, Report::default(), Vec::new());
            loop {
                let seed = next.fetch_add(1, Ordering::Relaxed);
                if seed >= seeds.end {
                    return (count, sum, failed);
                }
                match std::panic::catch_unwind(|| run(seed, false)) {
                    Ok(Ok(report)) => {
                        count += 1;
                        sum.add(&report);
                    }
                    Ok(Err(why)) => failed.push(format!("seed {seed}: {why}")),
                    Err(_) => failed.push(format!("seed {seed}: a panic")),
                }
            }
        };
        let handles: Vec<_> = (0..threads).map(|_| scope.spawn(working)).collect();
        handles.into_iter().map(|handle| handle.join().expect("seeds catch their panics")).collect()
    });
    let mut sum = (0, Report::default());
    let mut failed = Vec::new();
    for (count, report, failures) in results {
        sum.0 += count;
        sum.1.add(&report);
        failed.extend(failures);
    }
    if failed.is_empty() { Ok(sum) } else { Err(failed) }
}

fn variable(name: &str) -> Option<u64> {
    std::env::var(name).ok()?.parse().ok()
}

#[test]
#[expect(clippy::print_stderr, reason = "the count of runs is what this is for")]
fn nothing_that_was_acknowledged_is_lost() {
    if let Some(seed) = variable("TURNPIKE_SIMULATION_SEED") {
        match run(seed, true) {
            Ok(report) => eprintln!("seed {seed}: {report:?}"),
            Err(why) => panic!("seed {seed}: {why}"),
        }
        return;
    }
    let first = variable("TURNPIKE_SIMULATION_FIRST").unwrap_or(0);
    let seeds = variable("TURNPIKE_SIMULATION_SEEDS").unwrap_or(SEEDS);
    match run_all(first..first + seeds) {
        Ok((count, report)) => eprintln!("simulation: {count} seeds, {report:?}"),
        Err(failed) => {
            panic!(
                "{} seeds failed; TURNPIKE_SIMULATION_SEED=… shows one of them\n{}",
                failed.len(),
                failed.join("\n")
            )
        }
    }
}

#[test]
#[should_panic(expected = "a task has panicked")]
fn a_panic_in_a_task_fails_the_simulation() {
    let _ = in_counted_time(1, async { Ok(tokio::spawn(async { panic!("planted") }).await) });
}

#[test]
fn a_leader_without_room_gives_the_lead_away_and_nobody_is_refused() {
    let moves = async {
        let world = World::new(1, 3, false);
        world.found().await?;
        let place = |leads: bool| {
            let is_it = |at: &usize| {
                world.node(*at).is_some_and(|node| (node.metrics().role == Role::Leader) == leads)
            };
            world.wanted().into_iter().find(is_it).ok_or("no such node")
        };
        let (leader, other) = (place(true)?, place(false)?);
        world.set_free(leader, 0);
        tokio::time::sleep(crate::space::AMPLE_TIME).await;
        let write = || Transaction::new().put("key", "value");
        let node = |at| world.node(at).ok_or("it runs");
        node(other)?.transact(write()).await.map_err(|error| error.to_string())?;
        assert_ne!(node(other)?.metrics().leader, Some(node(leader)?.id()));
        // The node without space accepts no writes, and follows.
        assert!(matches!(node(leader)?.transact(write()).await, Err(TransactError::NoSpace(_))));
        for at in world.wanted() {
            world.set_free(at, 0);
        }
        tokio::time::sleep(crate::space::AMPLE_TIME).await;
        assert!(matches!(node(other)?.transact(write()).await, Err(TransactError::NoSpace(_))));
        Ok(())
    };
    in_counted_time(1, moves).expect("it goes well");
}

#[test]
fn one_of_three_nodes_may_fail_as_soon_as_all_are_said_to_vote() {
    let fails = async |seed| {
        let world = World::new(seed, 3, false);
        for at in world.wanted() {
            world.switch_on(at);
            world.wait("a node joins", || world.node(at).is_some()).await?;
        }
        let first = world.node(0).ok_or("it runs")?;
        while first.members().await.iter().filter(|member| member.role != Role::Learner).count() < 3
        {
            tokio::time::sleep(Duration::from_micros(100)).await;
        }
        world.cut_power(0);
        let write = Transaction::new().put("key", "value");
        let written = world.node(1).ok_or("it runs")?.transact(write).await;
        written.map_err(|error| format!("seed {seed}: {error}"))
    };
    for seed in 0..50 {
        in_counted_time(seed, fails(seed)).expect("the others go on");
    }
}

#[test]
fn the_last_voter_goes_on_if_the_leader_fails_while_it_is_removed() {
    let fails = async {
        let world = World::new(1, 2, false);
        world.found().await?;
        let round_trip = Duration::from_millis(200);
        world.net.set_link(network::Link { round_trip, ..network::LAN });
        let leader = world.node(0).filter(Cluster::leads).ok_or("the first node leads")?;
        tokio::spawn(async move { leader.remove(leader.id()).await });
        let has_one_voter = |node: &Cluster| node.inner.configurations() == [[2].into()];
        world.wait("the last entry", || world.nodes().iter().any(has_one_voter)).await?;
        // The entry is on its author's disk, and still on its way to the other node.
        tokio::time::sleep(round_trip / 10).await;
        world.cut_power(0);
        world.switch_on(0);
        world.commits_within(&[1], world::LIVENESS).await
    };
    in_counted_time(1, fails).expect("the remaining voter commits");
}

#[test]
fn seeds_that_have_shown_faults_pass() {
    for seed in [1558, 2957, 4139, 4173, 5152, 5290, 5990] {
        run(seed, false).unwrap_or_else(|why| panic!("seed {seed}: {why}"));
    }
}

#[test]
fn a_leader_that_has_removed_itself_changes_the_membership_no_further() {
    let leaves = async |seed| {
        let world = World::new(seed, 3, false);
        world.found().await?;
        let leader = world.nodes().into_iter().find(Cluster::leads).ok_or("one leads")?;
        let inner = &leader.inner;
        let removal = membership::change(inner, MembershipChange::Remove(leader.id()));
        // As the task that finishes joint changes does, but at every moment of the removal.
        let finishing = async {
            for _ in 0..1000 {
                tokio::time::sleep(Duration::from_millis(1)).await;
                if inner.configurations().len() > 1 || inner.member_ids().len() < 3 {
                    let _ = membership::write(inner, ChangeMembers::AddVoterIds([].into())).await;
                }
                // openraft asserts that only members change the membership.
                let state = inner.raft().with_raft_state(|_| ()).await;
                assert_ne!(state, Err(Fatal::Panicked), "seed {seed}");
            }
        };
        let (removed, ()) = tokio::join!(removal, finishing);
        removed.map_err(|error| format!("seed {seed}: {error}"))
    };
    for seed in 0..10 {
        in_counted_time(seed, leaves(seed)).expect("the leader is removed");
    }
}

#[test]
fn a_node_that_has_lost_its_data_takes_its_own_place() {
    let losses = async {
        let world = World::new(1, 3, false);
        world.found().await?;
        let learner = world.add_learner().await?;
        for (at, learners) in [(1, 1), (learner, 1), (2, 1)] {
            let before = world.node(at).ok_or("it runs")?.id();
            world.lose_disk(at);
            world.switch_on(at);
            // Itself, the others, and nobody else.
            let replaced = || {
                let nodes = world.nodes();
                nodes.len() == 4
                    && nodes.iter().all(|node| {
                        let metrics = node.metrics();
                        (metrics.voters.members, metrics.learners.members) == (3, learners)
                            && (metrics.voters.live, metrics.learners.live) == (3, learners)
                            && !node.member_ids().contains(&before)
                            && metrics.has_leader
                    })
            };
            world.wait("the new node in the place of the old one", replaced).await?;
        }
        Ok(())
    };
    in_counted_time(1, losses).expect("it goes well");
}

#[test]
fn a_leader_that_is_cut_off_does_not_count_as_one() {
    let alone = async {
        let world = World::new(1, 3, false);
        world.found().await?;
        let learner = world.add_learner().await?;
        let is_leader = |at: &usize| world.node(*at).is_some_and(|node| node.inner.leads());
        let leader = world.wanted().into_iter().find(is_leader).ok_or("nobody leads")?;
        let metrics = |at| world.node(at).map(|node| node.metrics()).ok_or("it runs");
        let know = |expected: [(usize, bool); 2]| {
            let knows = |(at, has)| metrics(at).is_ok_and(|metrics| metrics.has_leader == has);
            expected.into_iter().all(knows)
        };
        world
            .wait("everybody knows the leader", || know([(leader, true), (learner, true)]))
            .await?;
        for other in world.wanted().into_iter().filter(|at| ![leader, learner].contains(at)) {
            world.cut_power(other);
        }
        // The learner still hears from the leader, which still takes itself for one.
        world.wait("nobody does", || know([(leader, false), (learner, false)])).await?;
        assert_eq!(metrics(learner)?.leader, Some(metrics(leader)?.id));
        assert_eq!((metrics(leader)?.voters.members, metrics(leader)?.voters.live), (3, 1));
        Ok(())
    };
    in_counted_time(1, alone).expect("it goes well");
}

#[test]
fn a_promotion_that_does_not_succeed_says_why() {
    let promotions = async {
        let world = World::new(1, 3, false);
        world.found().await?;
        let at = world.add_learner().await?;
        let learner = world.node(at).ok_or("it runs")?.id();
        let voter = world.node(1).ok_or("it runs")?;
        let refusal = async |of: &Cluster, node| match of.promote(node).await {
            Ok(()) => "promoted".to_owned(),
            Err(error) => error.to_string(),
        };

        world.set_delay(at, Duration::from_secs(3600));
        for count in 0..150 {
            let write = Transaction::new().put("key", count.to_string());
            voter.transact(write).await.map_err(|error| error.to_string())?;
        }
        let begun = Instant::now();
        let why = refusal(&voter, learner).await;
        assert!(why.contains(&format!("node {learner} has not caught up yet")), "{why}");
        assert!(begun.elapsed() >= Duration::from_secs(15), "it was waited for");

        world.cut_power(at);
        let why = refusal(&voter, learner).await;
        assert!(why.contains(&format!("node {learner} does not respond")), "{why}");

        // Back, and fast again: the caller waits while it catches up.
        world.set_delay(at, Duration::from_millis(1));
        world.switch_on(at);
        assert_eq!(refusal(&voter, learner).await, "promoted");
        assert_eq!(refusal(&voter, 99).await, "node 99 is not a member");

        voter.clone().stop().await;
        assert_eq!(refusal(&voter, learner).await, "this node has stopped");
        Ok(())
    };
    in_counted_time(1, promotions).expect("it goes well");
}

#[test]
fn readers_do_not_wait_for_a_node_whose_raft_waits_for_its_disk() {
    let reads = async {
        let world = World::new(1, 3, false);
        world.found().await?;
        let follows =
            |at: &usize| world.node(*at).is_some_and(|node| node.metrics().role == Role::Follower);
        let follower = world.wanted().into_iter().find(follows).ok_or("nobody follows")?;
        let node = world.node(follower).ok_or("it runs")?;
        world.set_delay(follower, Duration::from_secs(3600));
        // Raft stores its vote before it does anything else.
        node.inner.raft().trigger().elect().await.map_err(|error| error.to_string())?;
        let read = tokio::time::timeout(Duration::from_secs(10), node.fresh()).await;
        let read = read.map_err(|_| "the reader waits for the disk")?;
        assert!(matches!(read, Err(ReadError::Unavailable { .. })));
        Ok(())
    };
    in_counted_time(1, reads).expect("it goes well");
}

/// Only holds where tokio's random numbers can be seeded.
#[cfg(tokio_unstable)]
#[test]
fn a_seed_replays() {
    for seed in [3, 4] {
        assert_eq!(run(seed, false), run(seed, false));
    }
}
