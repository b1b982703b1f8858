//! Runs shards under seeded faults, in simulated time. [`client`] has the oracle.

mod client;
mod world;

use std::panic::catch_unwind;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::host::Readiness;
use crate::websocket::messages::{Command, CommandError, StageKey};
use crate::websocket::sdk_retries::Attempt;
use crate::websocket::stage_connections::Audience;
use client::Client;
use world::World;

/// Time in which a healthy cluster restores two replicas of each shard.
const RECOVERY: Duration = Duration::from_secs(15);

fn stage() -> StageKey {
    StageKey { api: "api".into(), stage: "live".into() }
}

fn simulate<T>(run: impl Future<Output = T>) -> T {
    let _panics = turnpike_fuzz::PanicGuard::start();
    let mut builder = tokio::runtime::Builder::new_current_thread();
    builder.enable_time().start_paused(true).build().expect("a runtime").block_on(run)
}

#[test]
fn no_message_is_lost_repeated_or_reordered() {
    let setting = |name| std::env::var(name).ok().map(|it| it.parse::<u64>().expect("a number"));
    let first = setting("TURNPIKE_SIMULATION_FIRST").unwrap_or(0);
    for seed in first..first + setting("TURNPIKE_SIMULATION_SEEDS").unwrap_or(100) {
        assert!(
            catch_unwind(|| simulate(run(seed))).is_ok(),
            "run it again with TURNPIKE_SIMULATION_FIRST={seed} TURNPIKE_SIMULATION_SEEDS=1"
        );
    }
}

#[test]
#[should_panic(expected = "a task has panicked")]
fn a_panic_in_a_task_fails_the_simulation() {
    simulate(async { drop(tokio::spawn(async { panic!("planted") }).await) });
}

#[test]
fn a_seed_determines_the_run() {
    assert_eq!(simulate(run(1)), simulate(run(1)));
}

#[test]
fn the_loss_of_both_replicas_is_reported_and_the_shard_starts_again() {
    simulate(async {
        let world = World::new(0, 5);
        let id = Client::open(&world, 1, 0).await.id;
        sleep(RECOVERY).await;
        world.state.lock().running.retain(|node, _| *node > 2);
        let post = || world.on(3, |it| async move { it.post(stage(), id, "".into(), None).await });
        assert_eq!(post().await, Some(Err(CommandError::Unknown)));
        assert_eq!(post().await, Some(Err(CommandError::Busy)));
        sleep(RECOVERY).await;
        assert_eq!(post().await, Some(Err(CommandError::Gone)));
        world.start(1);
        Client::open(&world, 1, 1).await;
    });
}

#[test]
fn a_shard_that_was_given_up_in_a_partition_runs_disconnect_afterwards() {
    simulate(async {
        let world = World::new(0, 5);
        let id = Client::open(&world, 1, 0).await.id;
        sleep(RECOVERY).await;
        world.state.lock().cuts.extend((3..=5).flat_map(|node| [(1, node), (2, node)]));
        world.state.lock().presumed_dead = vec![1, 2];
        sleep(3 * RECOVERY).await;
        world.heal();
        sleep(RECOVERY).await;
        assert_eq!(world.state.lock().disconnects, [(id, 1006)]);
    });
}

#[test]
fn an_owner_and_a_backup_that_cannot_reach_each_other_come_to_rest() {
    for seed in 0..20 {
        simulate(async {
            let world = World::new(seed, 3);
            let id = Client::open(&world, 1, 0).await.id;
            sleep(RECOVERY).await;
            world.state.lock().cuts.extend([(1, 2), (2, 1)]);
            sleep(RECOVERY).await;
            let post = world.on(3, |it| async move { it.post(stage(), id, "".into(), None).await });
            assert_eq!(post.await, Some(Ok(())));
            assert!(world.state.lock().placements[&id.node()].term <= 2, "seed {seed}");
        });
    }
}

/// Returns what the first client has received.
async fn run(seed: u64) -> Vec<(u64, u64)> {
    let world = World::new(seed, 3 + seed % 3);
    let is_graceful = seed.is_multiple_of(5);
    let mut clients = Vec::new();
    for number in 0..4 {
        clients.push(Client::open(&world, 1 + u64::from(number % 3), number).await);
    }
    sleep(Duration::from_secs(2)).await;
    let mut tasks: Vec<_> = clients.iter().map(|it| tokio::spawn(Arc::clone(it).roam())).collect();
    tasks.extend((1..=4).map(|it| tokio::spawn(send(Arc::clone(&world), clients.clone(), it))));
    for _ in 0..3 {
        if is_graceful {
            drain(&world).await
        } else {
            disturb(&world).await
        }
        sleep(RECOVERY).await;
    }
    clients.iter().for_each(|client| client.seen.lock().is_quiet = true);
    for task in tasks {
        task.await.expect("no panic");
    }
    clients.iter().for_each(Client::resume);
    sleep(Duration::from_secs(5)).await;
    for client in &clients {
        let seen = client.seen.lock();
        seen.verify();
        assert!(seen.sent > 5 && seen.promised.len() > 50, "too little progress");
        assert!(!is_graceful || seen.runs.values().all(|runs| *runs == 1), "a route ran twice");
    }
    close(&world, &clients).await;
    std::mem::take(&mut clients[0].seen.lock().received)
}

/// Deletes the connections under faults. Each runs `$disconnect` once, and frees its memory.
async fn close(world: &Arc<World>, clients: &[Arc<Client>]) {
    assert_eq!(world.state.lock().disconnects, []);
    world.state.lock().is_lossy = true;
    let mut expected: Vec<_> = clients.iter().map(|client| (client.id, 1000)).collect();
    for &(id, _) in &expected {
        world
            .on(world.any_node(), |it| async move { it.run(stage(), id, Command::Close).await })
            .await;
    }
    world.heal();
    sleep(2 * RECOVERY).await;
    let mut state = world.state.lock();
    expected.sort_unstable();
    state.disconnects.sort_unstable();
    assert_eq!(state.disconnects, expected);
    for (machine, _) in std::mem::take(&mut state.running).values() {
        assert_eq!(*machine.charged.lock(), 0);
    }
}

/// A node gives up all its replicas, and gets them back.
async fn drain(world: &Arc<World>) {
    let node = world.any_node();
    let machine = Arc::clone(&world.state.lock().running[&node].0);
    *machine.readiness.lock() = Readiness::Stopping;
    world.on(node, |shards| async move { shards.stop().await }).await;
    let placements = world.state.lock().placements.clone();
    assert!(placements.values().flat_map(|it| &it.replicas).all(|it| it.node != node));
    *machine.readiness.lock() = Readiness::Serving;
}

/// Overlapping pauses, partitions and losses, and one kill among them.
async fn disturb(world: &Arc<World>) {
    let victim = world.any_node();
    let killed_at = world.below(6);
    let started_at = (killed_at + world.below(4)).min(5);
    for step in 0..6 {
        let [node, other] = [world.any_node(), world.any_node()];
        let isolation = (1..=world.size).flat_map(|peer| [(node, peer), (peer, node)]);
        match world.below(8) {
            0 => {
                world.state.lock().paused.entry(node).or_default();
            }
            1 => world.state.lock().cuts.extend(isolation),
            2 => world.state.lock().cuts.extend([(node, other)]),
            3..=5 => world.state.lock().is_lossy = true,
            _ => world.heal(),
        }
        if step == killed_at {
            world.state.lock().running.remove(&victim);
        }
        world.pass(7000).await;
        if step == started_at {
            world.start(victim);
        }
    }
    world.heal();
}

/// A backend that broadcasts and posts numbered messages. It repeats a post as AWS's SDKs do.
async fn send(world: Arc<World>, clients: Vec<Arc<Client>>, sender: u64) {
    for number in (0..).take_while(|_| !clients[0].seen.lock().is_quiet) {
        world.pass(1000).await;
        let text = || format!("{sender} {number}").into();
        let Some(client) = clients.get(world.below(2 * clients.len() as u64) as usize) else {
            let text = text();
            let sent = world.on(world.any_node(), |it| async move {
                let sent = it.broadcast(&stage(), &Audience::Group("room".into()), &text, None);
                let Ok(sent) = sent else { return false };
                sent.await.iter().all(|(_, counts)| counts.is_ok())
            });
            if sent.await == Some(true) {
                clients.iter().for_each(|it| it.seen.lock().promised.extend([(sender, number)]));
            }
            continue;
        };
        for attempt in 1..=3 {
            let attempt = Some(Attempt { call: (sender << 32 | number).into(), number: attempt });
            let (id, text) = (client.id, text());
            let sent = world
                .on(world.any_node(), |it| async move { it.post(stage(), id, text, attempt).await })
                .await;
            assert_ne!(sent, Some(Err(CommandError::Gone)));
            if sent == Some(Ok(())) {
                client.seen.lock().promised.insert((sender, number));
                break;
            }
        }
    }
}
