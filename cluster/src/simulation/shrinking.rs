//! The roster of a cluster whose learners stop, fail and return.

use std::sync::Arc;
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use super::in_counted_time;
use super::world::World;
use crate::member_records::MEMBER_RECORDS;
use crate::{Cluster, MemberState, Message, NodeId, ReleaseNumber, Transaction};

const TIMEOUT: Duration = Duration::from_secs(5);
/// Far less than any timeout, and more than a commit takes.
const NO_WAIT: Duration = Duration::from_millis(200);

#[derive(Serialize, Deserialize)]
struct Question;

impl Message for Question {
    const NAME: &'static str = "test/question";
    type Reply = ();
}

/// Three voters and these learners. Each node's ID is its position plus one.
async fn with_learners(seed: u64, learners: usize) -> Result<Arc<World>, String> {
    let world = World::new(seed, 3, false);
    world.found().await?;
    for _ in 0..learners {
        world.add_learner().await?;
    }
    for node in world.nodes() {
        node.caught_up().await.map_err(|error| error.to_string())?;
        node.receive(|_, Question| async {});
    }
    Ok(world)
}

async fn all_see(world: &World, member: NodeId, state: &str) -> Result<(), String> {
    let sees = |node: &Cluster| node.state_of(member).is_some_and(|it| it.as_str() == state);
    world.wait(&format!("node {member} is {state}"), || world.nodes().iter().all(sees)).await
}

#[test]
fn nothing_waits_for_members_that_are_down_and_only_silent_ones_are_gaps() {
    let run = async |learners| {
        let world = with_learners(1, learners).await?;
        // Node 4 remains, node 5 is cut off, and all later ones stop.
        for at in 5..3 + learners {
            world.stop(at).await;
            all_see(&world, at as NodeId + 1, "stopped").await?;
        }
        world.isolate(4);
        let nodes: Vec<_> = world.nodes().into_iter().filter(|node| node.id() != 5).collect();
        sleep(TIMEOUT).await;
        for node in &nodes {
            let (began, roster) = (Instant::now(), node.roster());
            assert!(roster.has_majority());
            assert_eq!(roster.serving_ids(), [1, 2, 3, 4]);
            assert!(roster.members().iter().all(|it| it.release == ReleaseNumber::own()));
            let committed = node.transact(Transaction::new().put("key", "value")).await;
            let settled = node.settled(committed.expect("committed").index, TIMEOUT).await;
            assert_eq!((settled.lagging, settled.absent), (vec![], vec![5]));
            let replies = node.ask_all(&Question, TIMEOUT).await;
            assert_eq!((replies.found.len(), replies.silent()), (4, vec![5]));
            assert_eq!(node.members().await.iter().filter(|member| member.live).count(), 4);
            assert!(began.elapsed() < NO_WAIT, "{:?} with {learners}", began.elapsed());
        }
        assert!(!world.node(4).ok_or("it runs")?.roster().has_majority());
        world.net.heal();
        all_see(&world, 5, "serving").await
    };
    // With more than nine members, learners do not probe each other.
    for learners in [5, 10] {
        in_counted_time(1, run(learners)).expect("it goes well");
    }
}

#[test]
fn a_commit_waits_for_a_member_as_soon_as_that_has_caught_up_again() {
    let run = async |seed| {
        let world = with_learners(seed, 8).await?;
        let writer = world.node(3).ok_or("it runs")?;
        if seed % 2 == 0 {
            world.stop(4).await;
        } else {
            world.cut_power(4);
        }
        sleep(TIMEOUT + Duration::from_millis(seed * 70)).await;
        assert_ne!(writer.state_of(5), Some(MemberState::Serving));
        world.switch_on(4);
        world.wait("the restart", || world.node(4).is_some()).await?;
        let returned = world.node(4).ok_or("it runs")?;
        returned.caught_up().await.map_err(|error| error.to_string())?;
        let committed = writer.transact(Transaction::new().put("key", "value")).await;
        let settled = writer.settled(committed.expect("committed").index, TIMEOUT).await;
        assert_eq!(settled, Default::default(), "seed {seed}");
        assert!(returned.read(|view| view.get("key")).is_some(), "seed {seed}");

        // The earlier clean stop says nothing about this process.
        world.cut_power(4);
        all_see(&world, 5, "silent").await
    };
    for seed in 0..8 {
        in_counted_time(seed, run(seed)).expect("it goes well");
    }
}

#[test]
fn a_stop_is_known_after_a_restart_of_all_nodes_until_the_member_is_removed() {
    let run = async {
        let world = with_learners(1, 1).await?;
        world.stop(3).await;
        all_see(&world, 4, "stopped").await?;
        (0..3).for_each(|at| world.cut_power(at));
        (0..3).for_each(|at| world.switch_on(at));
        world.commits_within(&[0], super::world::LIVENESS).await?;
        all_see(&world, 4, "stopped").await?;
        let node = world.node(0).ok_or("it runs")?;
        node.remove(4).await.map_err(|error| error.to_string())?;
        world.wait("three records", || node.read(|view| view.count(MEMBER_RECORDS)) == 3).await
    };
    in_counted_time(1, run).expect("it goes well");
}

#[test]
fn learners_know_that_their_only_voter_has_stopped() {
    let run = async |seed| {
        let world = World::new(seed, 1, false);
        world.found().await?;
        for _ in 0..2 {
            world.add_learner().await?;
        }
        world.stop(0).await;
        all_see(&world, 1, "stopped").await
    };
    for seed in 0..8 {
        in_counted_time(seed, run(seed)).expect("it goes well");
    }
}

#[test]
fn learners_still_reach_each_other_while_all_voters_are_down() {
    let run = async {
        let world = with_learners(1, 8).await?;
        (0..3).for_each(|at| world.cut_power(at));
        sleep(TIMEOUT).await;
        let learner = world.node(3).ok_or("it runs")?;
        assert!(!learner.roster().has_majority());
        assert_eq!(learner.ask_all(&Question, TIMEOUT).await.silent(), [1, 2, 3]);
        world.isolate(4);
        assert!(learner.send(5, Question, TIMEOUT).await.is_err());
        sleep(TIMEOUT).await;
        world.net.heal();
        sleep(TIMEOUT).await;
        learner.send(5, Question, TIMEOUT).await.map_err(|error| error.to_string())
    };
    in_counted_time(1, run).expect("it goes well");
}
