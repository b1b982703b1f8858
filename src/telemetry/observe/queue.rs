//! A bounded queue between requests and whoever writes down what they did. Adding takes no lock and
//! never waits: what does not fit is dropped and counted.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::{AcqRel, Acquire};
use std::sync::mpsc::{Receiver, Sender, channel};

use metrics::{Counter, counter};
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::metrics::{TELEMETRY_DELIVERED, TELEMETRY_DROPPED};

/// Maximum size of what waits in one queue, in bytes: some seconds of 20,000 lines a second.
const CAPACITY: usize = 32 << 20;

/// What can wait in a queue.
pub trait Item {
    /// Its kind, as metrics name it.
    const SIGNAL: &'static str;

    /// About how many bytes of memory it holds; more than none.
    fn size(&self) -> usize;
}

/// The queue for one destination. Clones share it.
pub struct Queue<T>(Arc<Inner<T>>);

struct Inner<T> {
    destination: &'static str,
    sender: Sender<T>,
    receiver: Mutex<Receiver<T>>,
    size: AtomicUsize,
    filled: Notify,
    delivered: Counter,
    overflowed: Counter,
    failed: Counter,
}

impl<T: Item> Queue<T> {
    /// An empty queue. Metrics show it by the name of its destination.
    pub fn new(destination: &'static str) -> Self {
        let (sender, receiver) = channel();
        let labels = [("signal", T::SIGNAL), ("destination", destination)];
        let dropped =
            |why| counter!(TELEMETRY_DROPPED.name, &[labels[0], labels[1], ("reason", why)]);
        Self(Arc::new(Inner {
            destination,
            sender,
            receiver: Mutex::new(receiver),
            size: AtomicUsize::new(0),
            filled: Notify::new(),
            delivered: counter!(TELEMETRY_DELIVERED.name, &labels),
            overflowed: dropped("queue_full"),
            failed: dropped("failed"),
        }))
    }

    /// Adds an item, or drops it if the queue is full.
    pub fn push(&self, item: T) {
        let size = item.size();
        let grown = |used: usize| Some(used + size).filter(|used| *used <= CAPACITY);
        let Ok(before) = self.0.size.fetch_update(AcqRel, Acquire, grown) else {
            return self.0.overflowed.increment(1);
        };
        // The receiver lives as long as the sender.
        let _ = self.0.sender.send(item);
        if before == 0 {
            self.0.filled.notify_one();
        }
    }

    /// The size of what waits, in bytes.
    pub fn size(&self) -> usize {
        self.0.size.load(Acquire)
    }

    /// Waits until the queue is not empty. For one task at a time.
    pub async fn filled(&self) {
        while self.size() == 0 {
            self.0.filled.notified().await;
        }
    }

    /// Takes the oldest items, until they have at least this number of bytes or none is left.
    pub fn take(&self, bytes: usize) -> Vec<T> {
        let (receiver, mut items, mut size) = (self.0.receiver.lock(), Vec::new(), 0);
        while size < bytes {
            let Ok(item) = receiver.try_recv() else { break };
            size += item.size();
            items.push(item);
        }
        self.0.size.fetch_sub(size, AcqRel);
        items
    }

    /// Counts items that were taken, of which `lost` have not reached the destination.
    pub fn count(&self, taken: usize, lost: usize) {
        let lost = lost.min(taken);
        self.0.delivered.increment((taken - lost) as u64);
        self.0.failed.increment(lost as u64);
    }

    /// Counts items that were taken, and then dropped because too many were waiting.
    pub fn count_overflow(&self, dropped: usize) {
        self.0.overflowed.increment(dropped as u64);
    }
}

impl<T> Clone for Queue<T> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<T> fmt::Debug for Queue<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.destination)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recorder::Recorder;

    impl Item for u8 {
        const SIGNAL: &'static str = "quarters";

        fn size(&self) -> usize {
            CAPACITY / 4
        }
    }

    #[test]
    fn what_does_not_fit_is_dropped_and_counted() {
        let recorder = Recorder::default();
        let queue = metrics::with_local_recorder(&recorder, || Queue::new("test"));
        (0..7_u8).for_each(|item| queue.push(item));
        assert_eq!(queue.take(1), [0]);
        queue.push(7);
        assert_eq!(queue.take(usize::MAX), [1, 2, 3, 7]);
        assert!(recorder.render(0.0).contains("reason=\"queue_full\"} 3\n"));
    }
}
