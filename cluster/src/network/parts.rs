//! Large messages, which are compressed and sent in parts.
//!
//! Other requests pass between the parts, and each response shows that the transfer is making
//! progress. The [`LastPart`] follows when all others are stored, and gets the message's response.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::frame::MAX_FRAME;
use crate::NodeId;
use crate::tasks;

/// Size of a part in bytes, and of the largest message that is sent whole. A link of 10 Mbit/s
/// carries it in 52 ms.
pub(crate) const PART_SIZE: usize = 64 * 1024;
/// Maximum size of all large messages that a node is receiving or handling, in bytes.
const MAX_INBOX_BYTES: usize = 2 * MAX_FRAME;
/// Time without a new part after which an incomplete message is dropped.
const ABANDONED_AFTER: Duration = Duration::from_secs(30);

/// A part of a large message.
#[derive(Serialize, Deserialize)]
pub(super) struct Part {
    /// A random number that identifies the message.
    pub(super) transfer: u64,
    pub(super) position: usize,
    /// Whether the message is a part of replication, which reads and commits wait for.
    pub(super) is_replication: bool,
    pub(super) bytes: ByteBuf,
}

/// The part that completes a large message, with the message's name and uncompressed size.
#[derive(Serialize, Deserialize)]
pub(super) struct LastPart {
    pub(super) part: Part,
    pub(super) name: String,
    pub(super) size: usize,
}

impl Part {
    pub(super) const NAME: &str = "part";
}

impl LastPart {
    pub(super) const NAME: &str = "part/last";
}

type Incomplete = Mutex<HashMap<(NodeId, u64), Transfer>>;

struct Transfer {
    parts: BTreeMap<usize, (ByteBuf, OwnedSemaphorePermit)>,
    updated: Instant,
}

/// Reassembles large messages.
pub(super) struct Inbox {
    incomplete: Arc<Incomplete>,
    budget: Arc<Semaphore>,
}

impl Default for Inbox {
    fn default() -> Self {
        Self { incomplete: Arc::default(), budget: Arc::new(Semaphore::new(MAX_INBOX_BYTES)) }
    }
}

impl Inbox {
    pub(super) fn store(&self, from: NodeId, part: Part) -> Result<(), String> {
        let (key, mut incomplete) = ((from, part.transfer), self.incomplete.lock());
        let permit =
            self.reserve(part.bytes.len()).inspect_err(|_| drop(incomplete.remove(&key)))?;
        let transfer = incomplete.entry(key).or_insert_with(|| {
            tasks::spawn(drop_when_abandoned(Arc::downgrade(&self.incomplete), key));
            Transfer { parts: BTreeMap::new(), updated: Instant::now() }
        });
        transfer.updated = Instant::now();
        transfer.parts.insert(part.position, (part.bytes, permit));
        Ok(())
    }

    /// Returns a complete message, and the share of the budget to hold while it is handled.
    pub(super) fn complete(
        &self,
        from: NodeId,
        LastPart { part, name, size }: &LastPart,
    ) -> Result<(Vec<u8>, OwnedSemaphorePermit), String> {
        let transfer = self.incomplete.lock().remove(&(from, part.transfer));
        let parts = transfer.map(|transfer| transfer.parts).unwrap_or_default();
        if !parts.keys().copied().eq(0..part.position) {
            return Err(format!("parts of the message {name} are missing"));
        }
        let mut compressed = Vec::new();
        parts.into_values().for_each(|(bytes, _)| compressed.extend_from_slice(&bytes));
        compressed.extend_from_slice(&part.bytes);
        let permit = self.reserve(*size)?;
        let payload = lz4_flex::block::decompress(&compressed, *size);
        Ok((payload.map_err(|_| format!("the message {name} is corrupt"))?, permit))
    }

    fn reserve(&self, bytes: usize) -> Result<OwnedSemaphorePermit, String> {
        let permits = u32::try_from(bytes).ok().filter(|_| bytes <= MAX_FRAME);
        permits
            .and_then(|permits| Arc::clone(&self.budget).try_acquire_many_owned(permits).ok())
            .ok_or_else(|| "the node is receiving too many large messages".to_owned())
    }
}

async fn drop_when_abandoned(incomplete: Weak<Incomplete>, key: (NodeId, u64)) {
    loop {
        tokio::time::sleep(ABANDONED_AFTER / 2).await;
        let Some(incomplete) = incomplete.upgrade() else { return };
        let mut incomplete = incomplete.lock();
        if incomplete.get(&key).is_none_or(|it| it.updated.elapsed() >= ABANDONED_AFTER) {
            incomplete.remove(&key);
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn part(transfer: u64, position: usize, bytes: &[u8]) -> Part {
        Part { transfer, position, is_replication: false, bytes: ByteBuf::from(bytes) }
    }

    #[tokio::test]
    async fn a_message_needs_all_its_parts_in_any_order() {
        let message = b"a message in three parts";
        let compressed = lz4_flex::block::compress(message);
        let pieces: Vec<_> = compressed.chunks(compressed.len().div_ceil(3)).collect();
        for (stored, size, is_complete) in [
            (&[0, 1][..], message.len(), true),
            (&[1, 0, 1], message.len(), true),
            (&[1], message.len(), false),
            (&[], message.len(), false),
            (&[0, 1], 3, false),
            (&[0, 1], MAX_FRAME + 1, false),
        ] {
            let inbox = Inbox::default();
            for position in stored {
                inbox.store(1, part(7, *position, pieces[*position])).expect("stored");
            }
            let last = LastPart { part: part(7, 2, pieces[2]), name: "test".to_owned(), size };
            let payload = inbox.complete(1, &last).ok().map(|(payload, _)| payload);
            assert_eq!(payload, is_complete.then(|| message.to_vec()), "{stored:?}, {size}");
            assert_eq!(inbox.budget.available_permits(), MAX_INBOX_BYTES);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn abandoned_messages_fill_the_budget_only_for_a_while() {
        let (inbox, bytes) = (Inbox::default(), vec![0; MAX_FRAME]);
        let store = |transfer| inbox.store(1, part(transfer, 0, &bytes)).is_ok();
        assert_eq!([store(1), store(2), store(3)], [true, true, false]);
        tokio::time::sleep(2 * ABANDONED_AFTER).await;
        assert!(store(3));
    }
}
