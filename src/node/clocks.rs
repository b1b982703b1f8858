//! The clocks of the members, compared at the admin address of any node.

use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use turnpike_cluster::{Cluster, Message};

use turnpike_control::wire::Answer;
use turnpike_observe::clock::Clock;

/// Timeout for another node's answer.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Asks a node for its time, in milliseconds since 1970.
#[derive(Serialize, Deserialize)]
struct AskTime;

impl Message for AskTime {
    const NAME: &'static str = "time";
    type Reply = u64;
}

/// Has this node tell others its time.
pub(super) fn tell(cluster: &Cluster, clock: &Clock) {
    let clock = clock.clone();
    cluster.receive(move |_, AskTime| {
        let now = milliseconds(&clock);
        async move { now }
    });
}

/// How far the other members' clocks are ahead of this node's; null for one that does not answer.
pub(super) async fn compare(cluster: &Cluster, clock: &Clock) -> Answer {
    let others = cluster.roster().expected_ids().into_iter().filter(|node| *node != cluster.id());
    let asked = others.map(|node| async move {
        let before = milliseconds(clock);
        let theirs = cluster.send(node, AskTime, TIMEOUT).await.ok();
        // The other clock is taken to have been read halfway between call and answer.
        let own = before.midpoint(milliseconds(clock));
        let ahead = theirs.map(|theirs| i128::from(theirs) - i128::from(own));
        let ahead = ahead.and_then(|ahead| i64::try_from(ahead).ok());
        json!({"node": node, "aheadMilliseconds": ahead})
    });
    let clocks: Vec<Value> = join_all(asked).await;
    Answer::json(200, json!({ "clocks": clocks }))
}

fn milliseconds(clock: &Clock) -> u64 {
    u64::try_from(clock.since_epoch().as_millis()).unwrap_or(u64::MAX)
}
