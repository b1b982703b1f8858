//! Real nodes that leave, that lose their data, and that run twice.

use std::path::Path;

use crate::sandbox::{Sandbox, eventually};
use turnpike_cluster::{Cluster, Start, StartError, Transaction};

async fn write(node: &Cluster) {
    node.transact(Transaction::new().put("key", "value")).await.expect("committed");
}

#[tokio::test]
async fn nodes_leave_until_the_last_which_keeps_everything() {
    let mut sandbox = Sandbox::three_nodes().await;
    let first = sandbox.nodes[0].address().to_string();
    for expected in [2, 1] {
        // The leader each time, if it is not the first node.
        let leaving = sandbox.nodes.remove(sandbox.leader().filter(|at| *at != 0).unwrap_or(1));
        assert!(leaving.leave().await.expect("the others go on"));
        assert!(leaving.leave().await.expect("it can be said again"));
        assert_eq!(sandbox.nodes[0].members().await.len(), expected);
        write(&sandbox.nodes[0]).await;
        let id = leaving.id();
        leaving.stop().await;

        // Its directory is of no use to a node that is to go on there, and as good as new for
        // another one.
        let resumed = || async {
            let started = Cluster::start(sandbox.config(id, Start::Resume)).await;
            matches!(started, Err(StartError::Removed { .. }))
        };
        eventually("it does not go on", resumed).await;
        let mut config = sandbox.config(id, Start::Join(vec![first.clone()]));
        (config.node_id, config.learner) = (None, true);
        let again = sandbox.restart_as(config).await;
        assert!(again.was_new() && again.id() > 3);
        assert!(again.leave().await.expect("a learner leaves as well"));
        again.stop().await;
    }
    let last = sandbox.nodes.remove(0);
    assert!(!last.leave().await.expect("it has nobody to leave"));
    last.stop().await;
    let again = sandbox.restart(1, Start::Resume).await;
    assert!(again.read(|view| view.get("key")).is_some());
}

#[tokio::test]
async fn a_node_without_which_the_others_could_not_go_on_stays() {
    let mut sandbox = Sandbox::three_nodes().await;
    sandbox.nodes.remove(2).stop().await;
    let expected = "without node 2 the cluster would have no majority: only 1 of the other 2 \
                    voters are reachable";
    let refused = sandbox.nodes[1].can_leave().await.expect_err("it is needed");
    assert_eq!(refused.to_string(), expected);
    assert!(sandbox.nodes[1].leave().await.is_err());
    let removed = sandbox.nodes[0].remove(2).await.expect_err("it is not removed either");
    assert!(removed.to_string().starts_with(expected), "{removed}");
    sandbox.nodes[0].remove(3).await.expect("the one that is down");
    write(&sandbox.nodes[1]).await;

    let mut config = sandbox.config(4, Start::Join(vec![sandbox.nodes[0].address().to_string()]));
    config.learner = true;
    let learner = Cluster::start(config).await.expect("a learner");
    assert!(sandbox.nodes[1].leave().await.expect("one voter is enough"));
    sandbox.nodes.remove(1).stop().await;
    let refused = sandbox.nodes[0].leave().await.expect_err("the last voter");
    assert!(refused.to_string().contains("is the only voter"), "{refused}");
    assert!(learner.leave().await.expect("learners may"));
}

#[tokio::test]
async fn the_address_of_a_live_member_is_taken() {
    let sandbox = Sandbox::three_nodes().await;
    let taken = sandbox.nodes[1].address().to_string();
    let mut config = sandbox.config(4, Start::Join(vec![taken.clone()]));
    config.advertise = Some(taken.clone());
    match Cluster::start(config).await {
        Err(StartError::Join(error)) => {
            let why = error.to_string();
            assert!(why.starts_with(&format!("node 2 is already running at {taken}")), "{why}");
        }
        Err(error) => panic!("{error}"),
        Ok(_) => panic!("two nodes at one address"),
    }
    assert_eq!(sandbox.nodes[0].member_ids(), [1, 2, 3]);
}

fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a directory");
    for entry in std::fs::read_dir(from).expect("a directory") {
        let entry = entry.expect("an entry");
        if entry.path().is_dir() {
            copy(&entry.path(), &to.join(entry.file_name()));
        } else {
            std::fs::copy(entry.path(), to.join(entry.file_name())).expect("copied");
        }
    }
}

#[tokio::test]
async fn a_copy_of_a_data_directory_does_not_run_beside_the_original() {
    let mut sandbox = Sandbox::three_nodes().await;
    let third = sandbox.nodes.remove(2);
    let address = third.address().to_string();
    third.stop().await;
    copy(&sandbox.path(3), &sandbox.path(33));
    // At its former address, so that there is nothing new that it acknowledges.
    let mut config = sandbox.config(3, Start::Resume);
    config.listen.clone_from(&address);
    let original = sandbox.restart_as(config).await;
    let known = || async {
        let members = sandbox.nodes[0].members().await;
        members.iter().any(|member| member.id == 3 && member.live && member.address == address)
    };
    eventually("it is known again", known).await;
    let mut config = sandbox.config(3, Start::Resume);
    config.data = sandbox.path(33);
    let second = Cluster::start(config).await.expect("it can't know yet");
    second.removed().await;
    assert!(known().await);
    write(&original).await;
}

#[tokio::test]
async fn a_node_does_not_start_on_an_older_copy_of_its_data() {
    let mut sandbox = Sandbox::three_nodes().await;
    sandbox.nodes.remove(2).stop().await;
    copy(&sandbox.path(3), &sandbox.path(33));
    let third = sandbox.restart(3, Start::Resume).await;
    // The leader sends the second entry when it has been told that the first one is stored.
    write(&third).await;
    write(&third).await;
    third.stop().await;
    let mut config = sandbox.config(3, Start::Resume);
    config.data = sandbox.path(33);
    match Cluster::start(config).await {
        Err(StartError::OlderCopy { node: 3, path }) => assert_eq!(path, sandbox.path(33)),
        Err(error) => panic!("{error}"),
        Ok(_) => panic!("it has started"),
    }
    // The others go on, and so does the node on its own data.
    write(&sandbox.nodes[0]).await;
    write(&sandbox.restart(3, Start::Resume).await).await;
}
