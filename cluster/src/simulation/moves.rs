//! Nodes that restart with their original settings, at new addresses or without their data.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::in_counted_time;
use super::world::World;
use crate::transaction::Transaction;

const SOON: Duration = Duration::from_secs(5);
/// Longer than any of these runs.
const STALE: Duration = Duration::from_secs(3600);

async fn restart_elsewhere(world: &Arc<World>, at: usize) -> Result<(), String> {
    world.stop(at).await;
    world.move_host(at, STALE);
    world.switch_on(at);
    world.wait("the start", || world.node(at).is_some()).await
}

#[test]
fn a_rolling_restart_does_not_wait_for_dns() {
    let rolls = async |seed| {
        let world = World::new(seed, 3, false);
        world.use_names();
        world.found().await?;
        for at in [2, 1, 0, 2, 1, 0] {
            restart_elsewhere(&world, at).await?;
            let node = world.node(at).ok_or("it runs")?;
            let caught_up = timeout(SOON, node.caught_up()).await;
            assert!(matches!(caught_up, Ok(Ok(true))), "seed {seed}, node {at}: {caught_up:?}");
            sleep(SOON).await;
            for node in world.nodes() {
                assert!(node.members().await.iter().all(|member| member.live), "seed {seed}");
            }
        }
        Ok(())
    };
    for seed in 0..5 {
        in_counted_time(seed, rolls(seed)).expect("it goes well");
    }
}

#[test]
fn members_find_each_other_although_the_first_is_told_no_addresses() {
    let moves = async |seed, size| {
        let world = World::new(seed, size, false);
        world.found().await?;
        let all = world.wanted();
        all.iter().for_each(|at| world.cut_power(*at));
        all.iter().for_each(|at| world.move_host(*at, Duration::ZERO));
        all.iter().for_each(|at| world.switch_on(*at));
        world.commits_within(&[0], SOON).await?;
        world.wait("the new addresses", || world.has_current_addresses()).await
    };
    for (seed, size) in [(0, 1), (1, 2), (2, 3), (3, 5)] {
        in_counted_time(seed, moves(seed, size)).expect("it goes well");
    }
}

#[test]
fn a_node_waits_until_it_has_caught_up_unless_it_reaches_no_majority() {
    let starts = async {
        let world = World::new(1, 3, false);
        world.found().await?;
        let (addresses, write) = (world.addresses(), || Transaction::new().put("key", "value"));
        world.cut_power(2);
        world.node(0).ok_or("it runs")?.transact(write()).await.map_err(|it| it.to_string())?;
        world.isolate(2);
        world.switch_on(2);
        world.wait("the start", || world.node(2).is_some()).await?;
        let node = world.node(2).ok_or("it runs")?;
        assert!(matches!(node.caught_up().await, Ok(false)));
        sleep(SOON).await;
        assert!(!node.health().is_behind, "it has nothing better than its own data");

        // It reaches a follower, but not the leader.
        world.net.heal();
        world.net.cut(addresses[0], addresses[2]);
        world.wait("the knowledge that it is behind", || node.health().is_behind).await?;
        world.cut_power(2);
        world.switch_on(2);
        world.wait("the start", || world.node(2).is_some()).await?;
        let node = world.node(2).ok_or("it runs")?;
        let mut caught_up = node.caught_up();
        assert!(timeout(Duration::from_secs(60), &mut caught_up).await.is_err());
        world.net.heal();
        assert!(matches!(caught_up.await, Ok(true)));
        assert!(node.read(|view| view.get("key")).is_some() && !node.health().is_behind);
        Ok(())
    };
    in_counted_time(1, starts).expect("it goes well");
}

#[test]
fn the_first_node_rejoins_after_the_loss_of_its_disk() {
    let loses = async |joins| {
        let world = World::new(1, 3, false);
        world.found().await?;
        world.wait("the last promotion", || !world.is_joint()).await?;
        let cluster = world.node(0).ok_or("it runs")?.cluster();
        world.set_bootstrap(0, joins, Duration::from_secs(1));
        world.lose_disk(0);
        world.switch_on(0);
        world.wait("its vote", || world.all_vote()).await?;
        let node = world.node(0).ok_or("it runs")?;
        assert_eq!((node.cluster(), node.has_bootstrapped()), (cluster, false));
        Ok(())
    };
    for joins in [false, true] {
        in_counted_time(1, loses(joins)).expect("it goes well");
    }
}

#[test]
fn nodes_with_equal_settings_create_one_cluster_when_all_have_started() {
    let starts = async |seed| {
        let world = World::new(seed, 3, false);
        (0..3).for_each(|at| world.set_bootstrap(at, true, Duration::ZERO));
        (0..2).for_each(|at| world.switch_on(at));
        sleep(Duration::from_secs(20)).await;
        assert!(world.nodes().is_empty(), "the third node may have the data");
        world.switch_on(2);
        world.wait("all vote", || world.all_vote()).await?;
        assert_eq!(world.nodes().iter().filter(|node| node.has_bootstrapped()).count(), 1);
        Ok(())
    };
    for seed in 0..10 {
        in_counted_time(seed, starts(seed)).expect("it goes well");
    }
}
