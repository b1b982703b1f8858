//! Polls a shard's owner for the messages of this node's sockets.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::task::Waker;

use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::feeds::LINK_TIMEOUT;
use super::shared::{RETRY_PAUSE, Shard};
use crate::websocket::resume::host::{Poll, Request, Response, Updates};
use crate::websocket::resume::operation::{Closure, LinkId, Payload};

/// The memory of a place in a mailbox, in bytes.
const PLACE: usize = 32;

/// A socket's unsent messages. They are part of the connection's queue, which bounds them.
#[derive(Default)]
pub(in crate::websocket::resume) struct Mailbox {
    /// Sequence numbers and messages, with this socket's share of their memory.
    messages: VecDeque<(u64, Payload, usize)>,
    /// The highest sequence number that has arrived.
    last: u64,
    pub(in crate::websocket::resume) bytes: usize,
    pub(in crate::websocket::resume) closure: Option<Closure>,
    pub(in crate::websocket::resume) waker: Option<Waker>,
}

impl Mailbox {
    /// Removes messages for as long as `take` accepts them.
    pub(in crate::websocket::resume) fn drain(&mut self, mut take: impl FnMut(u64, &str) -> bool) {
        while let Some((sequence, payload, share)) = self.messages.front() {
            if !take(*sequence, payload) {
                return;
            }
            self.bytes -= share;
            self.messages.pop_front();
        }
        self.messages = VecDeque::new();
    }

    /// Records a closure, and wakes the socket.
    pub(in crate::websocket::resume) fn notify(&mut self, closure: Option<Closure>) {
        self.closure = self.closure.take().or(closure);
        self.waker.iter().for_each(Waker::wake_by_ref);
    }
}

#[derive(Default)]
pub(in crate::websocket::resume) struct Downlink {
    links: Mutex<Links>,
    wake: Notify,
}

#[derive(Default)]
struct Links {
    by_serial: BTreeMap<u64, Registered>,
    /// The links to check with the next poll.
    unchecked: Vec<LinkId>,
}

struct Registered {
    /// `None` until the shard has attached the link. Before that, a check would close it.
    attached: Option<LinkId>,
    mailbox: Arc<Mutex<Mailbox>>,
}

impl Downlink {
    /// Registers a link before it is attached, because its messages can arrive before the result.
    pub(in crate::websocket::resume) fn register(&self, link: LinkId) -> Arc<Mutex<Mailbox>> {
        let mailbox = Arc::default();
        let registered = Registered { attached: None, mailbox: Arc::clone(&mailbox) };
        self.links.lock().by_serial.insert(link.serial, registered);
        self.wake.notify_one();
        mailbox
    }

    pub(in crate::websocket::resume) fn attached(&self, link: LinkId) {
        let mut links = self.links.lock();
        links.by_serial.entry(link.serial).and_modify(|it| it.attached = Some(link));
        links.unchecked.push(link);
    }

    pub(in crate::websocket::resume) fn unregister(&self, link: LinkId) {
        self.links.lock().by_serial.remove(&link.serial);
    }

    pub(super) async fn run(&self, shard: &Shard) {
        let mut ticket = None;
        let mut answered = Instant::now();
        loop {
            while self.links.lock().by_serial.is_empty() {
                self.wake.notified().await;
                answered = Instant::now();
            }
            let check = std::mem::take(&mut self.links.lock().unchecked);
            let poll = Poll { from: shard.host().process(), ticket: ticket.take(), check };
            if let Response::Polled(updates) = shard.send_to_owner(Request::Poll(poll)).await {
                ticket = Some(updates.ticket);
                answered = Instant::now();
                self.distribute(updates);
                continue;
            }
            if answered.elapsed() >= LINK_TIMEOUT {
                // This node may be cut off, so its clients have to try another.
                for link in self.links.lock().by_serial.values().filter(|it| it.attached.is_some())
                {
                    link.mailbox.lock().notify(Some(Closure::Interrupted));
                }
                answered = Instant::now();
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    fn distribute(&self, updates: Updates) {
        if updates.is_restart {
            let mut links = self.links.lock();
            links.unchecked = links.by_serial.values().filter_map(|link| link.attached).collect();
        }
        let mut recipients = BTreeMap::<u64, usize>::new();
        for (_, key) in updates.links.iter().flat_map(|update| &update.messages) {
            *recipients.entry(*key).or_default() += 1;
        }
        for update in updates.links {
            let links = self.links.lock();
            let Some(link) = links.by_serial.get(&update.serial) else { continue };
            let mut mailbox = link.mailbox.lock();
            for (sequence, key) in update.messages {
                if sequence > mailbox.last {
                    let payload = Payload::clone(&updates.payloads[&key]);
                    mailbox.last = sequence;
                    let share = PLACE + payload.len() / recipients[&key];
                    mailbox.bytes += share;
                    mailbox.messages.push_back((sequence, payload, share));
                }
            }
            mailbox.notify(update.closure);
        }
    }
}
