//! What nodes ask each other about quotas.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::{Deserialize, Serialize};
use turnpike_cluster::{Cluster, Message};

use super::days::calendar::{Calendar, Reading};
use super::days::clocks::{ClockReplies, Offset};
use super::days::day::Day;
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// Timeout for an answer. A node that exceeds it has nothing to spare.
const REPLY_TIMEOUT: Duration = Duration::from_millis(500);

/// Asks a node to give back the tokens of a key's quota that it can spare. Answered when others can
/// lease them: whether there were any.
#[derive(Serialize, Deserialize)]
struct RecallTokens {
    plan: String,
    key: String,
}

impl Message for RecallTokens {
    const NAME: &'static str = "usage/tokens";
    type Reply = bool;
}

/// Asks a node what its clock says, and which day it is.
#[derive(Serialize, Deserialize)]
struct AskClock;

impl Message for AskClock {
    const NAME: &'static str = "usage/clock";
    /// Nanoseconds since 1970, and the day by the node's calendar.
    type Reply = (u64, Day);
}

/// Asks the other voters for their time.
pub(crate) async fn ask_clocks(cluster: &Cluster, reading: Reading) -> ClockReplies {
    let voters = cluster.roster().voter_ids();
    let asked = voters.iter().filter(|node| **node != cluster.id()).map(|&node| async move {
        let (theirs, day) = cluster.send(node, AskClock, REPLY_TIMEOUT).await.ok()?;
        // As in NTP, the other clock is taken to have been read halfway between call and answer.
        let own = reading.midpoint();
        let ahead = Offset::try_from(i128::from(theirs) - i128::from(own));
        Some((ahead.unwrap_or(if own < theirs { Offset::MAX } else { Offset::MIN }), day))
    });
    let answers = join_all(asked.collect::<Vec<_>>()).await.into_iter().flatten().collect();
    ClockReplies { answers, members: voters.len(), is_learner: !voters.contains(&cluster.id()) }
}

/// Asks all other nodes to give back tokens that they can spare. Returns whether one did.
pub(crate) async fn recall(cluster: &Cluster, plan: &UsagePlanId, keys: &[&ApiKeyId]) -> bool {
    let others = &cluster.other_ids();
    let asked =
        keys.iter().map(|key| {
            let message = RecallTokens { plan: plan.to_string(), key: key.to_string() };
            async move {
                cluster.ask_each(others, &message, REPLY_TIMEOUT).await.into_values().any(|it| it)
            }
        });
    join_all(asked.collect::<Vec<_>>()).await.contains(&true)
}

/// Answers other nodes. `give_back` gives back the tokens of a key that can be spared, and says
/// whether there were any.
pub(crate) fn answer<F>(
    cluster: &Cluster,
    calendar: &Arc<Calendar>,
    give_back: impl Fn(UsagePlanId, ApiKeyId) -> F + Send + Sync + 'static,
) where
    F: Future<Output = bool> + Send + 'static,
{
    cluster.receive(move |_, RecallTokens { plan, key }| {
        give_back(UsagePlanId::new(plan), ApiKeyId::new(key))
    });
    let calendar = Arc::clone(calendar);
    cluster.receive(move |_, AskClock| {
        let time = (calendar.read().now(), calendar.vote());
        async move { time }
    });
}
