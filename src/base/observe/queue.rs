//! A bounded queue between requests and whoever writes down what they did. An item that does not fit
//! is dropped and counted.
//!
//! Busy threads each add to their own lane, and reserve room for many items at once. The reader merges
//! the lanes by time.

use std::collections::VecDeque;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::{AcqRel, Acquire};
use std::time::Instant;

use metrics::{Counter, counter};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::Notify;

use super::metrics::{TELEMETRY_DELIVERED, TELEMETRY_DROPPED};
use super::per_thread::Striped;

/// Maximum size of what waits in one queue, in bytes: some seconds of 20,000 lines a second.
const CAPACITY: usize = 32 << 20;
/// Room that a lane reserves for later items, in bytes.
const RESERVATION: usize = 32 << 10;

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
    lanes: Striped<Mutex<Lane<T>>>,
    /// The items that have left their lanes, and their size.
    merged: Mutex<(VecDeque<T>, usize)>,
    /// The size of all items, and the room of the lanes. Zero if the queue is empty.
    reserved: AtomicUsize,
    filled: Notify,
    delivered: Counter,
    overflowed: Counter,
    failed: Counter,
}

struct Lane<T> {
    items: Vec<(Instant, T)>,
    /// Reserved bytes that no item takes yet.
    room: usize,
}

impl<T> Default for Lane<T> {
    fn default() -> Self {
        Self { items: Vec::new(), room: 0 }
    }
}

impl<T: Item> Queue<T> {
    /// An empty queue. Metrics show it by the name of its destination.
    pub fn new(destination: &'static str) -> Self {
        let labels = [("signal", T::SIGNAL), ("destination", destination)];
        let dropped =
            |why| counter!(TELEMETRY_DROPPED.name, &[labels[0], labels[1], ("reason", why)]);
        Self(Arc::new(Inner {
            destination,
            lanes: Striped::default(),
            merged: Mutex::default(),
            reserved: AtomicUsize::new(0),
            filled: Notify::new(),
            delivered: counter!(TELEMETRY_DELIVERED.name, &labels),
            overflowed: dropped("queue_full"),
            failed: dropped("failed"),
        }))
    }

    /// Adds an item, or drops it if the queue is full.
    pub fn push(&self, item: T) {
        let (size, mut lane) = (item.size(), self.0.lanes.part().lock());
        if let missing @ 1.. = size.saturating_sub(lane.room) {
            let more = |used: usize| (missing + RESERVATION).min(CAPACITY - used);
            let grown = |used| (more(used) >= missing).then(|| used + more(used));
            let Ok(before) = self.0.reserved.try_update(AcqRel, Acquire, grown) else {
                return self.0.overflowed.increment(1);
            };
            lane.room += more(before);
            if before == 0 {
                self.0.filled.notify_one();
            }
        }
        lane.room -= size;
        lane.items.push((Instant::now(), item));
    }

    /// Empties the lanes.
    fn merged(&self) -> MutexGuard<'_, (VecDeque<T>, usize)> {
        let mut merged = self.0.merged.lock();
        // All are locked together, so that no item is taken without the earlier items of other lanes.
        let locked = Vec::from_iter(self.0.lanes.parts().map(Mutex::lock));
        let lanes = Vec::from_iter(locked.into_iter().map(|mut lane| std::mem::take(&mut *lane)));
        self.0.reserved.fetch_sub(lanes.iter().map(|lane| lane.room).sum(), AcqRel);
        let mut items = Vec::from_iter(lanes.into_iter().flat_map(|lane| lane.items));
        items.sort_by_key(|(added, _)| *added);
        merged.1 += items.iter().map(|(_, item)| item.size()).sum::<usize>();
        merged.0.extend(items.into_iter().map(|(_, item)| item));
        merged
    }

    /// The size of what waits, in bytes.
    pub fn size(&self) -> usize {
        self.merged().1
    }

    /// Waits until the queue is not empty. For one task at a time.
    pub async fn filled(&self) {
        while self.0.reserved.load(Acquire) == 0 {
            self.0.filled.notified().await;
        }
    }

    /// Takes the oldest items, until they have at least this number of bytes or none is left.
    pub fn take(&self, bytes: usize) -> Vec<T> {
        let (mut merged, mut items, mut size) = (self.merged(), Vec::new(), 0);
        while size < bytes {
            let Some(item) = merged.0.pop_front() else { break };
            size += item.size();
            items.push(item);
        }
        merged.1 -= size;
        if merged.0.is_empty() {
            merged.0.shrink_to_fit();
        }
        self.0.reserved.fetch_sub(size, AcqRel);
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

    impl Item for u32 {
        const SIGNAL: &'static str = "numbers";

        fn size(&self) -> usize {
            100
        }
    }

    #[test]
    fn items_of_several_lanes_keep_their_order_and_return_their_room() {
        let (queue, turn) = (Queue::new("test"), std::sync::Barrier::new(2));
        let add = |own| {
            for item in 0..6000_u32 {
                if item % 2 == own {
                    queue.push(item);
                }
                turn.wait();
            }
        };
        std::thread::scope(|scope| {
            scope.spawn(|| add(0));
            add(1);
        });
        assert!(queue.0.lanes.parts().count() > 1);
        assert_eq!(queue.size(), 600_000);
        assert_eq!(queue.take(usize::MAX), Vec::from_iter(0..6000));
        assert_eq!(queue.0.reserved.load(Acquire), 0);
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
