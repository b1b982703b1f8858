//! The messages that clients have not acknowledged. A broadcast is stored once.

use std::collections::{BTreeMap, VecDeque};

use serde::{Deserialize, Serialize};

use crate::websocket::resume::operation::Payload;

/// Maximum number of messages in a queue. Clients acknowledge about once a second.
pub(super) const MAX_MESSAGES: usize = 10_000;
/// The memory of a stored message without its text, in bytes.
const MESSAGE: usize = 96;
/// The memory of a place in a queue, with its spare capacity, in bytes.
const PLACE: usize = 16;

/// One connection's messages, as keys of the [`Store`].
#[derive(Default, Serialize, Deserialize)]
pub(in crate::websocket::resume) struct Queue {
    keys: VecDeque<u64>,
    /// The highest sequence number that the client has acknowledged.
    received: u64,
    bytes: usize,
}

impl Queue {
    /// The sequence number of the latest message.
    pub(super) fn last(&self) -> u64 {
        self.received + self.keys.len() as u64
    }

    /// An empty queue has room for a message of any length.
    pub(super) fn has_room(&self, length: usize, limit: usize) -> bool {
        self.keys.is_empty() || (self.keys.len() < MAX_MESSAGES && self.bytes + length <= limit)
    }

    /// Sequence numbers and keys, starting at a sequence number.
    pub(in crate::websocket::resume) fn since(
        &self,
        from: u64,
    ) -> impl Iterator<Item = (u64, u64)> {
        let from = from.clamp(self.received + 1, self.last() + 1);
        (from..).zip(self.keys.range((from - self.received - 1) as usize..).copied())
    }
}

/// The messages of all queues, each with the number of queues that contain it.
#[derive(Default, Serialize, Deserialize)]
pub(in crate::websocket::resume) struct Store {
    messages: BTreeMap<u64, (Payload, usize)>,
    last_key: u64,
    pub(super) size: usize,
}

impl Store {
    pub(super) fn new_key(&mut self) -> u64 {
        self.last_key += 1;
        self.last_key
    }

    pub(in crate::websocket::resume) fn get(&self, key: u64) -> &Payload {
        &self.messages[&key].0
    }

    pub(super) fn push(&mut self, queue: &mut Queue, key: u64, payload: &Payload) {
        let (_, users) = self.messages.entry(key).or_insert_with(|| {
            self.size += MESSAGE + payload.len();
            (Payload::clone(payload), 0)
        });
        *users += 1;
        self.size += PLACE;
        queue.keys.push_back(key);
        queue.bytes += payload.len();
    }

    /// Removes a queue's messages up to a sequence number.
    pub(super) fn trim(&mut self, queue: &mut Queue, received: u64) {
        while queue.received < received
            && let Some(key) = queue.keys.pop_front()
            && let Some((payload, users)) = self.messages.get_mut(&key)
        {
            queue.received += 1;
            queue.bytes -= payload.len();
            self.size -= PLACE;
            *users -= 1;
            if *users == 0 {
                self.size -= MESSAGE + payload.len();
                self.messages.remove(&key);
            }
        }
        if queue.keys.capacity() > 4 * queue.keys.len() {
            queue.keys.shrink_to_fit();
        }
    }

    /// A queue's part of the memory. A shared message is divided among its queues.
    pub(in crate::websocket::resume) fn share_of(&self, queue: &Queue) -> usize {
        let messages = queue.keys.iter().map(|key| &self.messages[key]);
        messages.map(|(payload, users)| PLACE + (MESSAGE + payload.len()) / users).sum()
    }
}
