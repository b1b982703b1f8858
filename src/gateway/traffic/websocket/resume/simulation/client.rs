//! A simulated client, with the oracle for what it receives and for what its messages run.

use std::collections::{BTreeMap, BTreeSet};
use std::future::poll_fn;
use std::net::IpAddr;
use std::sync::Arc;
use std::task::Poll;

use futures_util::future::join;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::world::World;
use crate::execute::ResumeRecord;
use crate::websocket::messages::CommandError;
use crate::websocket::resume::{Completion, Link, Shards, Turn};
use turnpike_model::connection::{ConnectionId, Placement};

const ADDRESS: IpAddr = IpAddr::V4(std::net::Ipv4Addr::LOCALHOST);
/// The sender of route responses.
const ROUTE: u64 = 0;

pub(super) struct Client {
    pub(super) id: ConnectionId,
    world: Arc<World>,
    pub(super) seen: Mutex<Seen>,
}

#[derive(Default)]
pub(super) struct Seen {
    /// The messages in the order of their sequence numbers, as sender and number.
    pub(super) received: Vec<(u64, u64)>,
    /// The messages whose senders got an acknowledgment.
    pub(super) promised: BTreeSet<(u64, u64)>,
    /// The number of the client's own messages that were acknowledged.
    pub(super) sent: u64,
    /// How often each of them has run. Only the loss of a node may repeat one.
    pub(super) runs: BTreeMap<u64, u32>,
    /// Those that a node knows to be committed.
    committed: BTreeSet<u64>,
    /// The latest start of a request to resume that has succeeded.
    last_resume: Option<Instant>,
    violations: Vec<String>,
    pub(super) is_quiet: bool,
}

impl Client {
    /// Opens a connection, and leaves it waiting.
    pub(super) async fn open(world: &Arc<World>, node: u64, number: u8) -> Arc<Self> {
        let id = ConnectionId::of(Placement::shard_of(node as u32), [number; 7]);
        let record = ResumeRecord::example(id, ADDRESS);
        let opened = world
            .on(node, |it| async move { it.open(record, 1, vec!["room".into()]).await.map(drop) });
        assert_eq!(opened.await, Some(Ok(())));
        Arc::new(Self { id, world: Arc::clone(world), seen: Mutex::default() })
    }

    /// Resumes again and again, sometimes on two nodes at once. Earlier sockets stay in use.
    pub(super) async fn roam(self: Arc<Self>) {
        while !self.seen.lock().is_quiet {
            for _ in 0..=self.world.below(4) / 3 {
                self.resume();
            }
            self.world.pass(6000).await;
        }
    }

    pub(super) fn resume(self: &Arc<Self>) {
        drop(self.world.on(self.world.any_node(), |shards| Arc::clone(self).socket(shards)));
    }

    async fn socket(self: Arc<Self>, shards: Arc<Shards>) {
        let asked = Instant::now();
        match shards.resume(self.id, ADDRESS).await {
            Ok(link) => {
                let latest = self.seen.lock().last_resume.max(Some(asked));
                self.seen.lock().last_resume = latest;
                join(self.read(&link), self.write(&link, Instant::now())).await;
            }
            Err(error) => self.seen.lock().require(error != CommandError::Gone, "the ID is gone"),
        }
    }

    async fn read(&self, link: &Link) {
        let mut is_broken = false;
        poll_fn(|task| {
            let mut seen = self.seen.lock();
            let (_, closure) = link.receive(task.waker(), |sequence, text| {
                // A broken socket swallows what is written to it.
                is_broken |= !seen.is_quiet && self.world.below(50) == 0;
                if !is_broken {
                    seen.receive(sequence as usize, text);
                }
                true
            });
            if self.world.below(3) == 0 {
                link.acknowledge(seen.received.len() as u64);
            }
            closure.map_or(Poll::Pending, |_| Poll::Ready(()))
        })
        .await;
    }

    async fn write(&self, link: &Link, attached: Instant) {
        while !self.seen.lock().is_quiet {
            let ack = self.seen.lock().sent + 1;
            let is_replaced = self.seen.lock().last_resume > Some(attached);
            let was_committed = self.seen.lock().committed.contains(&ack);
            match link.begin(Some(ack), 1).await {
                Turn::Closed => return,
                Turn::Duplicate => {}
                Turn::Run => {
                    self.seen.lock().require(!is_replaced, "a replaced socket ran a message");
                    self.seen.lock().require(!was_committed, "a committed message ran again");
                    *self.seen.lock().runs.entry(ack).or_default() += 1;
                    self.world.pass(300).await;
                    let reply = Some(format!("{ROUTE} {ack}").into());
                    if !link
                        .complete(Completion { ack: Some(ack), reply, ..Completion::default() })
                        .await
                    {
                        return;
                    }
                    self.seen.lock().committed.insert(ack);
                }
            }
            // Some acknowledgments do not reach the client.
            if self.world.below(5) > 0 {
                let mut seen = self.seen.lock();
                seen.sent = seen.sent.max(ack);
                seen.promised.insert((ROUTE, ack));
            }
            self.world.pass(1500).await;
        }
    }
}

impl Seen {
    /// Records a violation, because a panic in a task would go unnoticed.
    fn require(&mut self, condition: bool, violation: &str) {
        self.violations.extend((!condition).then(|| violation.to_owned()));
    }

    fn receive(&mut self, sequence: usize, text: &str) {
        let numbers: Vec<u64> = text.split(' ').flat_map(str::parse).collect();
        let message = (numbers[0], numbers[1]);
        if sequence == self.received.len() + 1 {
            self.received.push(message);
        }
        let is_consistent = self.received.get(sequence - 1) == Some(&message);
        self.require(is_consistent, "a sequence number was skipped, or names two messages");
    }

    /// Checks for loss, repetition and order.
    pub(super) fn verify(&self) {
        assert_eq!(self.violations.first(), None);
        let distinct: BTreeSet<_> = self.received.iter().copied().collect();
        assert_eq!(distinct.len(), self.received.len(), "a message was repeated");
        assert_eq!(self.promised.difference(&distinct).next(), None, "a message was lost");
        let mut highest = BTreeMap::new();
        // A message with an unknown outcome may be overtaken through another node.
        for (sender, number) in self.received.iter().filter(|it| self.promised.contains(it)) {
            assert!(
                highest.insert(sender, number) < Some(number),
                "sender {sender} is out of order"
            );
        }
    }
}
