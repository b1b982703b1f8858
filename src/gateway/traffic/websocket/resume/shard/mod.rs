//! One shard as one node sees it: as its owner, as its backup, or only as a user.
//!
//! The replication is primary-backup, with the configuration in Raft. The
//! [`Placement`](turnpike_model::connection::Placement) names two replicas, and changes only by
//! compare-and-swap. Three rules make it safe without clocks:
//!
//! 1. The owner applies and exposes a batch only after every replica that the placement names, or
//!    may come to name, has applied it ([`owner`]).
//! 2. Only a named replica becomes the owner, with a higher term ([`supervisor`]).
//! 3. A replica rejects lower terms ([`replica`]), so a former owner commits nothing more.

mod collector;
mod downlink;
mod feeds;
mod owner;
mod replica;
mod shared;
mod supervisor;
mod upkeep;
mod uplink;

use std::sync::Arc;

use futures_util::FutureExt;

pub(super) use downlink::{Downlink, Mailbox};
pub(super) use shared::{Node, Shard};
pub(super) use uplink::{Uplink, wait};

/// A shard, with this node's channels to and from its owner.
pub(super) struct Channels {
    pub(super) shard: Arc<Shard>,
    pub(super) uplink: Uplink,
    pub(super) downlink: Downlink,
}

/// Starts a shard's tasks. Each sleeps while this node does not have its role.
pub(super) fn start(node: &Arc<Node>, number: u32) -> Arc<Channels> {
    let shard = Arc::new(Shard::new(Arc::clone(node), number));
    let channels =
        Arc::new(Channels { shard, uplink: Uplink::default(), downlink: Downlink::default() });
    let [a, b, c, d, e] = std::array::from_fn(|_| Arc::clone(&channels));
    let tasks = [
        async move { supervisor::run(&a.shard).await }.boxed(),
        async move { owner::run(&b.shard).await }.boxed(),
        async move { collector::run(&c.shard, &c.uplink).await }.boxed(),
        async move { d.uplink.run(&d.shard).await }.boxed(),
        async move { e.downlink.run(&e.shard).await }.boxed(),
    ];
    tasks.into_iter().for_each(|task| node.host.spawn(task));
    channels
}
