//! Clusters with slow links, slow disks and many learners. Times are those of the simulated clock.

use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use tokio::time::{Instant, sleep};

use super::in_counted_time;
use super::network::{LAN, Link};
use super::world::World;
use crate::cluster::Cluster;
use crate::transaction::Transaction;

const MIB: usize = 1024 * 1024;

const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

const fn link(round_trip: u64, megabits: u32) -> Link {
    Link { round_trip: millis(round_trip), jitter: millis(round_trip / 10), megabits }
}

/// Bytes that cannot be compressed.
fn noise(size: usize) -> Vec<u8> {
    let mut bytes = vec![0; size];
    StdRng::seed_from_u64(size as u64).fill_bytes(&mut bytes);
    bytes
}

async fn write(node: &Cluster, size: usize) -> Result<u64, String> {
    let written = node.transact(Transaction::new().put(format!("key/{size}"), noise(size))).await;
    Ok(written.map_err(|error| format!("{size} bytes on node {}: {error}", node.id()))?.index)
}

/// Three voters on these links.
async fn founded(link: Link) -> Result<Arc<World>, String> {
    let world = World::new(1, 3, false);
    world.net.set_link(link);
    world.found().await?;
    Ok(world)
}

fn leader(world: &World) -> Result<usize, String> {
    let leads = |at: &usize| world.node(*at).is_some_and(|node| node.leads());
    Ok(world.wanted().into_iter().find(leads).ok_or("no node leads")?)
}

fn node(world: &World, at: usize) -> Cluster {
    world.node(at).expect("the node runs")
}

#[test]
fn a_large_change_is_sent_once_and_neither_fails_others_nor_causes_an_election() {
    let run = async |link: Link, sync: Duration| {
        // The network and the disks become slow without notice.
        let world = founded(LAN).await?;
        world.net.set_link(link);
        world.wanted().into_iter().for_each(|at| world.set_delay(at, sync));
        let (nodes, term) = (world.nodes(), node(&world, 0).metrics().term);
        world.net.take_traffic();
        let origin = nodes[(leader(&world)? + 1) % 3].clone();
        let large = tokio::spawn(async move {
            let index = write(&origin, 3 * MIB).await?;
            Ok::<_, String>(origin.settled(index, Duration::from_secs(3)).await)
        });
        while !large.is_finished() {
            for node in &nodes {
                node.fresh().await.map_err(|error| error.to_string())?;
                write(node, 10).await?;
            }
        }
        assert_eq!(large.await.expect("no panic")?, Default::default(), "{link:?}, {sync:?}");
        assert!(nodes.iter().all(|node| node.metrics().term == term), "{link:?}, {sync:?}");
        // Once to the leader, and once to each follower.
        let copies = world.net.take_traffic().bytes as f64 / (3 * MIB) as f64;
        assert!((3.0..3.3).contains(&copies), "{copies} copies with {link:?}, {sync:?}");
        Ok(())
    };
    for (link, sync) in [
        (link(300, 1000), millis(1)),
        (link(1, 10), millis(1)),
        (link(1, 1000), millis(200)),
        (link(300, 10), millis(200)),
        (link(600, 2), millis(500)),
    ] {
        in_counted_time(1, run(link, sync)).unwrap_or_else(|why| panic!("{link:?}: {why}"));
    }
}

#[test]
fn a_cluster_forms_and_replaces_its_leader_with_long_delays() {
    let run = async |link: Link, sync: Duration| {
        let world = founded(link).await?;
        world.wanted().into_iter().for_each(|at| world.set_delay(at, sync));
        for _ in 0..3 {
            world.wait("a leader", || leader(&world).is_ok()).await?;
            let at = leader(&world)?;
            for _ in 0..5 {
                write(&node(&world, at), 10).await?;
            }
            world.isolate(at);
            world.wait("another leader", || leader(&world).is_ok_and(|new| new != at)).await?;
            write(&node(&world, (at + 1) % 3), 10).await?;
            world.net.heal();
        }
        Ok(())
    };
    for (seed, link, sync) in
        [(1, link(300, 10), millis(200)), (2, link(1500, 10), millis(5)), (3, LAN, millis(1000))]
    {
        in_counted_time(seed, run(link, sync)).unwrap_or_else(|why| panic!("{link:?}: {why}"));
    }
}

#[test]
fn a_snapshot_and_a_blob_cross_a_slow_link_without_an_election() {
    let run = async {
        let world = founded(LAN).await?;
        let first = leader(&world)?;
        let (leading, behind) = (node(&world, first), (first + 1) % 3);
        world.stop(behind).await;
        write(&leading, 8 * MIB).await?;
        for _ in 0..50 {
            write(&leading, 100).await?;
            sleep(millis(100)).await;
        }
        let term = leading.metrics().term;
        world.net.set_link(link(200, 5));
        world.switch_on(behind);
        world.wait("the node", || world.node(behind).is_some()).await?;
        node(&world, behind).fresh().await.map_err(|error| error.to_string())?;
        assert!(node(&world, behind).metrics().snapshot.is_some());

        world.net.take_traffic();
        let id = leading.keep_blob(Cursor::new(noise(8 * MIB))).await.expect("a majority has it");
        node(&world, behind).blob(id).await.expect("the blob");
        sleep(Duration::from_secs(20)).await;
        assert_eq!(world.net.take_traffic().bytes as usize / (8 * MIB), 2);
        assert!(world.nodes().iter().all(|node| node.metrics().term == term));
        Ok(())
    };
    in_counted_time(1, run).expect("the transfers complete");
}

#[test]
fn a_node_that_joins_over_a_slow_link_delays_no_change() {
    let run = async {
        let world = World::new(1, 1, false);
        world.found().await?;
        let first = node(&world, 0);
        write(&first, 4 * MIB).await?;
        world.net.set_link(link(20, 1));
        let at = world.add_host();
        world.switch_on(at);
        world.wait("the node", || world.node(at).is_some()).await?;
        let joining = node(&world, at);
        let caught_up = tokio::spawn(async move { joining.fresh().await });
        while !caught_up.is_finished() {
            world.commits_within(&[0], millis(500)).await?;
            assert!(!first.health().is_transferring);
            assert_eq!(node(&world, at).health().stalled, None);
            sleep(millis(500)).await;
        }
        caught_up.await.expect("no panic").map_err(|error| error.to_string())?;
        world.wait("two voters", || world.all_vote()).await
    };
    in_counted_time(1, run).expect("the node joins");
}

#[test]
fn a_read_takes_one_round_trip_and_a_write_two_from_any_node() {
    let run = async |voters| {
        let round_trip = millis(200);
        let world = World::new(1, voters, false);
        world.found().await?;
        world.add_learner().await?;
        world.net.set_link(Link { round_trip, ..LAN });
        sleep(Duration::from_secs(5)).await;
        for (turn, node) in (0..).zip(world.nodes().iter().cycle().take(30)) {
            // The calls meet the heartbeats in every phase.
            sleep(millis(turn * 37 % 250)).await;
            let started = Instant::now();
            node.fresh().await.map_err(|error| error.to_string())?;
            let index = write(node, 10).await?;
            let written = started.elapsed().div_duration_f64(round_trip);
            node.settled(index, Duration::from_secs(3)).await;
            let settled = started.elapsed().div_duration_f64(round_trip);
            assert!(written < 3.3 && settled < 4.4, "node {}: {written}, {settled}", node.id());
        }
        Ok(())
    };
    for voters in [3, 5] {
        in_counted_time(1, run(voters)).expect("all calls succeed");
    }
}

#[test]
fn a_majority_commits_although_the_old_leader_still_reaches_one_of_its_members() {
    let run = async {
        let world = World::new(1, 5, false);
        world.found().await?;
        let (old, addresses) = (leader(&world)?, world.addresses());
        let (bridge, dead) = ((old + 1) % 5, (old + 2) % 5);
        world.cut_power(dead);
        for at in (0..5).filter(|at| *at != bridge) {
            world.net.cut(addresses[old], addresses[at]);
            world.net.cut(addresses[at], addresses[old]);
        }
        world.commits_within(&[bridge], Duration::from_secs(10)).await
    };
    in_counted_time(1, run).expect("another leader is elected");
}

#[test]
fn a_voter_that_was_cut_off_returns_without_an_election() {
    let run = async {
        let world = founded(LAN).await?;
        let away = (leader(&world)? + 1) % 3;
        let term = node(&world, away).metrics().term;
        world.isolate(away);
        sleep(Duration::from_secs(30)).await;
        assert!(!node(&world, away).health().has_majority);
        world.net.heal();
        world.commits_within(&[away], Duration::from_secs(10)).await?;
        assert!(world.nodes().iter().all(|node| node.metrics().term == term));
        Ok(())
    };
    in_counted_time(1, run).expect("the voter returns");
}

#[test]
fn a_leader_whose_disk_hangs_is_replaced() {
    let run = async {
        let world = founded(LAN).await?;
        let old = leader(&world)?;
        world.set_delay(old, Duration::from_secs(3600));
        world.commits_within(&[(old + 1) % 3], Duration::from_secs(4)).await
    };
    in_counted_time(1, run).expect("another leader is elected");
}

#[test]
fn every_node_reports_a_stall_until_the_next_commit() {
    let run = async {
        let world = founded(link(80, 100)).await?;
        sleep(Duration::from_secs(30)).await;
        let (at, nodes) = (leader(&world)?, world.nodes());
        for health in nodes.iter().map(Cluster::health) {
            assert_eq!((health.stalled, health.round_trips.len()), (None, 2));
            assert!(health.round_trips.iter().all(|it| (80..100).contains(&it.1.as_millis())));
        }
        // All nodes respond, and no follower stores anything.
        let set_delays = |delay| [1, 2].map(|next| world.set_delay((at + next) % 3, delay));
        set_delays(Duration::from_secs(20));
        assert!(write(&nodes[at], 10).await.is_err());
        let stalled = || nodes.iter().filter(|node| node.health().stalled.is_some()).count();
        world.wait("three reports", || stalled() == 3).await?;
        set_delays(millis(1));
        world.wait("no reports", || stalled() == 0).await
    };
    in_counted_time(1, run).expect("the stall is reported");
}

/// Messages and links in ten idle seconds, and messages in a second with a change, with three voters.
async fn traffic_with(learners: usize) -> Result<[usize; 3], String> {
    let world = founded(LAN).await?;
    for _ in 0..learners {
        world.add_learner().await?;
    }
    let (one, other) = (node(&world, 3), node(&world, 4));
    world.net.set_remote(one.address(), link(200, 10));
    sleep(Duration::from_secs(5)).await;
    world.net.take_traffic();
    sleep(Duration::from_secs(10)).await;
    let idle = world.net.take_traffic();
    // A fixed period has a fixed number of probes.
    let period = sleep(Duration::from_secs(1));
    let index = write(&other, 10).await?;
    assert_eq!(other.settled(index, Duration::from_secs(3)).await, Default::default());
    period.await;
    let change = world.net.take_traffic();

    // Learners know each other's state although they do not probe each other.
    let live = || one.metrics().learners.live;
    assert_eq!(live(), learners);
    world.cut_power(5);
    world.wait("the absence", || live() == learners - 1).await?;
    // A learner's own failed request outweighs the voters' reports.
    world.net.cut(one.address(), other.address());
    world.net.cut(other.address(), one.address());
    one.members().await;
    world.wait("the cut link", || live() == learners - 2).await?;
    world.net.heal();
    world.wait("the restored link", || live() == learners - 1).await?;
    Ok([idle.messages as usize, idle.links.len(), change.messages as usize])
}

#[test]
#[expect(clippy::print_stderr, reason = "docs/internals/cluster.md states these counts")]
fn traffic_grows_linearly_with_the_learners() {
    let [few, many] = [50, 200].map(|count| in_counted_time(1, traffic_with(count)).expect("ran"));
    eprintln!("idle messages, links, messages for a change: 50 learners {few:?}, 200 {many:?}");
    for (few, many) in few.into_iter().zip(many) {
        assert!(many < 5 * few, "{few} with 50 learners, {many} with 200");
    }
}
