//! The application's messages between members: to one member, or as a query to all.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{BoxFuture, join_all, ready};

use crate::cluster::Cluster;
use crate::network::{Message, SendError, To, decode, encode};
use crate::{NodeId, roster};

/// An encoded reply that has not arrived yet. Only the encoding is compiled for each message type.
type Pending<'a> = BoxFuture<'a, Result<Vec<u8>, SendError>>;

/// The result of a query. Each member that was asked is in one of the lists, unless it has stopped
/// cleanly.
#[derive(Debug)]
pub struct Replies<R> {
    /// The members that have replied, with their replies.
    pub found: Vec<(NodeId, R)>,
    /// The other members, with the reasons.
    pub gaps: Vec<(NodeId, SendError)>,
}

impl<R> Replies<R> {
    /// The members without a reply.
    pub fn silent(&self) -> Vec<NodeId> {
        self.gaps.iter().map(|(node, _)| *node).collect()
    }

    /// The replies without their senders.
    pub fn into_values(self) -> impl Iterator<Item = R> {
        self.found.into_iter().map(|(_, reply)| reply)
    }

    /// Converts each reply. A reply for which `read` returns `None` becomes a gap.
    pub fn read<T>(self, read: impl Fn(R) -> Option<T>) -> Replies<T> {
        let mut replies = Replies { found: Vec::new(), gaps: self.gaps };
        for (node, reply) in self.found {
            match read(reply) {
                Some(reply) => replies.found.push((node, reply)),
                None => {
                    let at = replies.gaps.partition_point(|(other, _)| *other < node);
                    replies.gaps.insert(
                        at,
                        (node, SendError::Failed("the response is invalid".to_owned())),
                    );
                }
            }
        }
        replies
    }
}

impl Cluster {
    /// Registers `handler` for messages of type `M`. It is given the id of the sender.
    pub fn receive<M, F, A>(&self, handler: F)
    where
        M: Message,
        F: Fn(NodeId, M) -> A + Send + Sync + 'static,
        A: Future<Output = M::Reply> + Send + 'static,
    {
        self.inner.handlers.set(handler);
    }

    /// Declares that all handlers are registered; see [`Tuning::awaits_handlers`](crate::Tuning).
    pub fn handlers_registered(&self) {
        self.inner.handlers.is_starting.store(false, std::sync::atomic::Ordering::Release);
    }

    /// Sends a message to a member and waits for the reply. `within` is the timeout on a local
    /// network: it is extended for a slow link, and while a large message is being transferred. With
    /// [`Tuning::keeps_member_records`](crate::Tuning), a member that is down fails at once.
    pub async fn send<M: Message + Sync>(
        &self,
        to: NodeId,
        message: M,
        within: Duration,
    ) -> Result<M::Reply, SendError> {
        decode(&self.send_encoded(to, M::NAME, encode(&message)?, within).await?)
    }

    /// Sends a message to these members at the same time. `within` is as for [`Self::send`].
    pub async fn ask_each<M: Message + Sync>(
        &self,
        members: &[NodeId],
        message: &M,
        within: Duration,
    ) -> Replies<M::Reply> {
        let send = |node, payload| self.send_encoded(node, M::NAME, payload, within);
        self.without_stopped(gather(members, message, &send).await)
    }

    /// Asks all members. This node's handler is called directly, without a timeout.
    pub async fn ask_all<M: Message + Sync>(
        &self,
        message: &M,
        within: Duration,
    ) -> Replies<M::Reply> {
        self.ask_live(message, within, Duration::MAX).await
    }

    /// Like [`Self::ask_all`], but a member whose [silence](Self::silence) exceeds `max_silence` is a
    /// gap at once.
    pub async fn ask_live<M: Message + Sync>(
        &self,
        message: &M,
        within: Duration,
        max_silence: Duration,
    ) -> Replies<M::Reply> {
        let send = |node, payload| -> Pending<'_> {
            if node == self.id() {
                self.answer_here(M::NAME, payload)
            } else if self.silence(node).is_some_and(|silence| silence > max_silence) {
                Box::pin(ready(Err(SendError::Timeout(format!("node {node}")))))
            } else {
                self.send_encoded(node, M::NAME, payload, within)
            }
        };
        self.without_stopped(gather(&self.member_ids(), message, &send).await)
    }

    /// Removes the gaps of stopped members. A member may have stopped during the query.
    fn without_stopped<R>(&self, mut replies: Replies<R>) -> Replies<R> {
        replies.gaps.retain(|(node, _)| !roster::state_of(&self.inner, *node).is_stopped());
        replies
    }

    fn answer_here(&self, name: &'static str, payload: Vec<u8>) -> Pending<'_> {
        Box::pin(async move {
            self.inner.handlers.answer(self.id(), name, &payload).await.map_err(SendError::Failed)
        })
    }

    fn send_encoded(
        &self,
        to: NodeId,
        name: &'static str,
        payload: Vec<u8>,
        within: Duration,
    ) -> Pending<'_> {
        Box::pin(async move {
            let inner = Arc::clone(&self.inner);
            let address = roster::address_if_up(&inner, to)?;
            let broken = SendError::Broken(address.clone());
            let sent = self.inner.run(async move {
                inner.peers.send_encoded(To::node(to, &address), name, payload, within).await
            });
            sent.await.unwrap_or(Err(broken))
        })
    }
}

async fn gather<'a, M: Message + Sync>(
    members: &[NodeId],
    message: &M,
    send: &(dyn Fn(NodeId, Vec<u8>) -> Pending<'a> + Sync),
) -> Replies<M::Reply> {
    let mut pending = Vec::new();
    for &node in members {
        pending.push(match encode(message) {
            Ok(payload) => send(node, payload),
            Err(error) => Box::pin(ready(Err(error))),
        });
    }
    let mut replies = Replies { found: Vec::new(), gaps: Vec::new() };
    for (response, &node) in join_all(pending).await.into_iter().zip(members) {
        match response.and_then(|response| decode(&response)) {
            Ok(reply) => replies.found.push((node, reply)),
            Err(error) => replies.gaps.push((node, error)),
        }
    }
    replies
}
