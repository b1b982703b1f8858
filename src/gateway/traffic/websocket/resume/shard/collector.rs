//! Runs `$disconnect` for a shard's ended connections.
//!
//! An operation hands each connection to one process, so `$disconnect` never runs twice.

use std::sync::Arc;

use futures_util::{StreamExt, stream};

use super::shared::Shard;
use super::uplink::Uplink;
use crate::websocket::messages::ABNORMAL;
use crate::websocket::resume::operation::{Ending, Operation, Output};

/// Maximum number of connections that one operation takes.
const MAX_COLLECTED: u32 = 32;

pub(super) async fn run(shard: &Shard, uplink: &Uplink) {
    loop {
        shard.ended.notified().await;
        let permits = Arc::clone(&shard.node.disconnects).acquire_many_owned(MAX_COLLECTED).await;
        let Ok(mut permits) = permits else { return };
        let collected = uplink.push(Operation::Collect(permits.num_permits())).await;
        let Ok(Ok(Output::Ended(ended))) = collected else { continue };
        for (record, ending) in ended {
            let permit = permits.split(1);
            let disconnected = shard.host().disconnect(record, ending);
            shard.host().spawn(Box::pin(async move {
                disconnected.await;
                drop(permit);
            }));
        }
    }
}

/// Ends all connections of a shard that the cluster gave up while this owner was cut off.
pub(super) fn abandon(shard: &Shard, term: u64) {
    let Some(replica) = shard.local.lock().replica.take_if(|it| it.term == term) else { return };
    let open = replica.state.entries.into_values().map(|it| (it.record, Ending::new(ABNORMAL)));
    let all: Vec<_> = open.chain(replica.state.ended).collect();
    let host = Arc::clone(&shard.node.host);
    let disconnect = move |(record, ending)| host.disconnect(record, ending);
    shard
        .host()
        .spawn(Box::pin(stream::iter(all).for_each_concurrent(MAX_COLLECTED as usize, disconnect)));
}
