//! Clusters whose nodes run different releases.

use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;

use tokio::time::sleep;

use super::in_counted_time;
use super::world::World;
use crate::backup::{self, RestoreError};
use crate::level::{self, LEVEL, Level, OLDEST_PEER_LEVEL};
use crate::network::{AskLevel, To, TooOld};
use crate::store::SNAPSHOT;
use crate::{Cluster, MemberState, Transaction};

/// Time in which the leader would have recorded a level, or a node would have started.
const LONG_ENOUGH: Duration = Duration::from_secs(10);

/// A cluster of three voters with a release level.
async fn cluster_of(level: Level) -> Result<Arc<World>, String> {
    let world = World::new(1, 3, false);
    (0..3).for_each(|at| world.set_level(at, level));
    world.found().await?;
    Ok(world)
}

async fn restart(world: &Arc<World>, at: usize, level: Level) -> Result<Cluster, String> {
    world.stop(at).await;
    world.set_level(at, level);
    world.switch_on(at);
    world.wait("the node starts", || world.node(at).is_some()).await?;
    Ok(world.node(at).ok_or("it runs")?)
}

/// Starts a node that the cluster does not admit, and returns its error.
async fn refusal(world: &Arc<World>, at: usize) -> String {
    world.switch_on(at);
    sleep(LONG_ENOUGH).await;
    assert!(world.node(at).is_none());
    world.cut_power(at);
    world.start_error.lock().take().unwrap_or_default()
}

async fn write(node: &Cluster, key: &str) {
    node.transact(Transaction::new().put(key, "value")).await.expect("committed");
}

fn has(node: &Cluster, key: &str) -> bool {
    node.read(|view| view.get(key).is_some())
}

fn all_have(world: &World, level: Level) -> bool {
    world.nodes().iter().all(|node| node.recorded_level() == level)
}

async fn backup_of(node: &Cluster) -> Vec<u8> {
    node.backup(0).await.expect("a leader").flat_map(|piece| piece.expect("written")).collect()
}

#[test]
fn a_new_cluster_records_its_level_at_once_and_admits_no_lower_one() {
    let founded = async {
        let world = World::new(1, 1, false);
        let node = restart(&world, 0, LEVEL).await?;
        assert_eq!(node.read(|_| node.recorded_level()), LEVEL);

        let joiner = world.add_host();
        world.set_level(joiner, LEVEL - 1);
        let error = refusal(&world, joiner).await;
        assert!(
            error.contains(&format!("the cluster needs a release of level {LEVEL}")),
            "{error}"
        );
        assert_eq!(node.member_ids(), [1]);

        let snapshot = node.inner.disk.open(SNAPSHOT).expect("readable").ok_or("a snapshot")?;
        assert_eq!(level::level_of_file(snapshot).ok(), Some(LEVEL));
        Ok(())
    };
    in_counted_time(1, founded).expect("it goes well");
}

#[test]
fn the_snapshot_of_a_new_level_waits_for_disk_space() {
    let founded = async {
        let world = World::new(1, 1, false);
        let node = restart(&world, 0, LEVEL).await?;
        let has_snapshot = || node.inner.disk.size(SNAPSHOT) > 0;
        world.set_free(0, 0);
        sleep(LONG_ENOUGH).await;
        assert!(!has_snapshot());
        world.set_free(0, u64::MAX);
        world.wait("the snapshot", has_snapshot).await
    };
    in_counted_time(1, founded).expect("it goes well");
}

#[test]
fn a_later_level_is_recorded_with_the_last_node_and_never_left() {
    for (old, recorded) in [(OLDEST_PEER_LEVEL, 0), (LEVEL, LEVEL)] {
        let replaced = async move {
            let (world, new) = (cluster_of(old).await?, old + 1);
            for (replaced, at) in (1..).zip(world.wanted()) {
                sleep(LONG_ENOUGH).await;
                assert!(all_have(&world, recorded), "a node of the old release is left");
                let node = restart(&world, at, new).await?;
                write(&node, "key").await;
                let members = node.members().await;
                let of_level = |level| members.iter().filter(|it| it.level == Some(level)).count();
                assert_eq!((of_level(new), of_level(old)), (replaced, 3 - replaced));
            }
            world.wait("the new level", || all_have(&world, new)).await?;
            // That an entry is committed reaches the disk later than the entry.
            world.node(0).ok_or("it runs")?.inner.log.barrier().await.expect("synced");

            // A node can't go back from there, and loses nothing by the attempt.
            world.stop(0).await;
            world.set_level(0, old);
            let error = refusal(&world, 0).await;
            assert!(error.contains(&format!("needs a release of level {new}")), "{error}");
            restart(&world, 0, new).await?;
            assert!(all_have(&world, new), "it is in the log");
            Ok(())
        };
        in_counted_time(1, replaced).expect("it goes well");
    }
}

#[test]
fn a_stopped_member_keeps_the_way_back_open() {
    let upgraded = async {
        let world = cluster_of(OLDEST_PEER_LEVEL).await?;
        restart(&world, 0, LEVEL).await?;
        restart(&world, 1, LEVEL).await?;
        world.stop(2).await;
        sleep(LONG_ENOUGH).await;
        assert!(all_have(&world, 0));
        write(&restart(&world, 0, OLDEST_PEER_LEVEL).await?, "key").await;
        Ok(())
    };
    in_counted_time(1, upgraded).expect("it goes well");
}

#[test]
fn a_backup_needs_the_level_that_was_recorded_when_it_was_made() {
    let restored = async {
        let mixed = cluster_of(OLDEST_PEER_LEVEL).await?;
        let of_mixed = restart(&mixed, 0, LEVEL).await?;
        let of_new = cluster_of(LEVEL).await?.node(0).ok_or("it runs")?;
        let (before, after) = (backup_of(&of_mixed).await, backup_of(&of_new).await);
        let format = |bytes: &[u8]| backup::verify(bytes).expect("whole").format;
        assert_eq!((format(&before), format(&after)), (1, LEVEL));

        let is_own = |key: &str| key.starts_with("cluster/");
        let refused = of_mixed.restore(Cursor::new(after.clone()), is_own).await;
        assert!(matches!(refused, Err(RestoreError::Level(LEVEL))), "{refused:?}");
        for (node, bytes) in [(&of_mixed, before.clone()), (&of_new, before), (&of_new, after)] {
            node.restore(Cursor::new(bytes), is_own).await.expect("restored");
        }
        Ok(())
    };
    in_counted_time(1, restored).expect("it goes well");
}

#[test]
fn a_node_that_is_too_old_does_not_join_and_is_not_joined() {
    // The old node is first the cluster's only member, and then the one that joins.
    for old in [0, 1] {
        let refused = async move {
            let world = World::new(1, 1, false);
            let joiner = world.add_host();
            world.set_too_old(old, true);
            let first = restart(&world, 0, OLDEST_PEER_LEVEL).await?;
            let error = refusal(&world, joiner).await;
            assert!(error.contains(&TooOld.to_string()), "{error}");
            assert_eq!((first.member_ids(), first.health().too_old), (vec![1], vec![]));

            world.set_too_old(old, false);
            restart(&world, joiner, LEVEL).await?;
            Ok(())
        };
        in_counted_time(1, refused).expect("it goes well");
    }
}

#[test]
fn a_member_that_returns_too_old_gets_nothing_until_it_is_upgraded() {
    let returned = async {
        let world = cluster_of(OLDEST_PEER_LEVEL).await?;
        let node = restart(&world, 0, LEVEL).await?;
        // Raft's next attempt comes before the next probe for some of these delays.
        for delay in (0..500).step_by(50) {
            world.stop(2).await;
            write(&node, "while it was away").await;
            sleep(Duration::from_millis(1000 + delay)).await;
            world.set_too_old(2, true);
            let old = restart(&world, 2, OLDEST_PEER_LEVEL).await?;
            sleep(LONG_ENOUGH).await;
            assert!(!has(&old, "while it was away"));
            assert_eq!(node.health().too_old, [3]);
            assert_ne!(node.state_of(3), Some(MemberState::Serving));

            let address = old.address_of(1).ok_or("a member")?;
            let asked = old.inner.peers.send(To::node(1, &address), &AskLevel(), LONG_ENOUGH).await;
            assert!(asked.is_err_and(|error| error.to_string().contains(&TooOld.to_string())));
        }
        world.stop(2).await;
        world.set_too_old(2, false);
        let upgraded = restart(&world, 2, LEVEL).await?;
        world.wait("it catches up", || has(&upgraded, "while it was away")).await?;
        assert!(node.health().too_old.is_empty());
        Ok(())
    };
    in_counted_time(1, returned).expect("it goes well");
}

#[test]
fn a_node_starts_alone_beside_members_that_are_too_old() {
    let started = async {
        let world = cluster_of(OLDEST_PEER_LEVEL).await?;
        world.stop(2).await;
        (0..2).for_each(|at| world.set_too_old(at, true));
        let node = restart(&world, 2, LEVEL).await?;
        assert_eq!(node.caught_up().await.ok(), Some(false));
        write(&world.node(0).ok_or("it runs")?, "of the old nodes").await;
        sleep(LONG_ENOUGH).await;
        let health = node.health();
        assert_eq!((health.too_old, health.has_majority), (vec![1, 2], false));
        assert!(!has(&node, "of the old nodes"));

        for at in 0..2 {
            world.stop(at).await;
            world.set_too_old(at, false);
        }
        for at in 0..2 {
            restart(&world, at, LEVEL).await?;
        }
        world.wait("the new level", || all_have(&world, LEVEL)).await?;
        assert!(has(&node, "of the old nodes"));
        Ok(())
    };
    in_counted_time(1, started).expect("it goes well");
}
