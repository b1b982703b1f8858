//! The items that wait for one destination, in lanes that share a memory limit.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use turnpike_observe::log_event::Destination;
use turnpike_observe::queue::Item;

/// A part of a destination that can be throttled separately, such as one Firehose stream.
pub(crate) type Lane = Option<Arc<Destination>>;

/// The waiting items of all lanes. A lane exists for as long as a task drains it.
pub(crate) struct Backlog<T> {
    lanes: HashMap<Lane, Waiting<T>>,
    /// The size of all items, including the batches that are being sent.
    size: usize,
    limit: usize,
}

struct Waiting<T> {
    items: VecDeque<T>,
    /// The size of `items`.
    size: usize,
    /// The size of the batch that is being sent.
    sending: usize,
}

impl<T: Item> Backlog<T> {
    /// An empty backlog that holds `limit` bytes.
    pub(crate) fn new(limit: usize) -> Self {
        Self { lanes: HashMap::new(), size: 0, limit }
    }

    /// Appends items to a lane. Returns `true` if the lane is new, and therefore needs a task.
    pub(crate) fn add(&mut self, lane: &Lane, items: Vec<T>) -> bool {
        let is_new = !self.lanes.contains_key(lane);
        let empty = || Waiting { items: VecDeque::new(), size: 0, sending: 0 };
        let waiting = self.lanes.entry(lane.clone()).or_insert_with(empty);
        let size: usize = items.iter().map(Item::size).sum();
        waiting.items.extend(items);
        waiting.size += size;
        self.size += size;
        is_new
    }

    /// Drops the newest items of the longest lanes until the rest fits, and returns their number.
    pub(crate) fn shed(&mut self) -> usize {
        let mut dropped = 0;
        while self.size > self.limit {
            let longest = self.lanes.values_mut().max_by_key(|waiting| waiting.size);
            let Some(waiting) = longest.filter(|waiting| waiting.size > 0) else { break };
            while self.size > self.limit
                && let Some(item) = waiting.items.pop_back()
            {
                waiting.size -= item.size();
                self.size -= item.size();
                dropped += 1;
            }
        }
        dropped
    }

    /// Releases a lane's previous batch, and takes the next one: items until they have `bytes`,
    /// within `max_weight` unless a single item exceeds it. Removes the lane if it is empty.
    pub(crate) fn next(
        &mut self,
        lane: &Lane,
        bytes: usize,
        max_weight: usize,
        weight: impl Fn(&T) -> usize,
    ) -> Option<Vec<T>> {
        let waiting = self.lanes.get_mut(lane)?;
        self.size -= std::mem::take(&mut waiting.sending);
        let (mut count, mut total) = (0, 0);
        for item in &waiting.items {
            total += weight(item);
            if count > 0 && (waiting.sending >= bytes || total > max_weight) {
                break;
            }
            waiting.sending += item.size();
            count += 1;
        }
        if count == 0 {
            self.lanes.remove(lane);
            return None;
        }
        waiting.size -= waiting.sending;
        let batch = waiting.items.drain(..count).collect();
        // A lane that never becomes empty must not keep the memory of its longest backlog.
        if waiting.items.len() < waiting.items.capacity() / 4 {
            waiting.items.shrink_to_fit();
        }
        Some(batch)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Debug, PartialEq)]
    struct Bytes(usize);

    impl Item for Bytes {
        const SIGNAL: &'static str = "bytes";

        fn size(&self) -> usize {
            self.0
        }
    }

    fn items(sizes: &[usize]) -> Vec<Bytes> {
        sizes.iter().copied().map(Bytes).collect()
    }

    #[test]
    fn a_stalled_lane_loses_its_newest_items_and_other_lanes_lose_none() {
        let (stalled, healthy) = (None, Some(Destination::new("healthy".to_owned(), None)));
        let mut backlog = Backlog::new(100);
        assert!(backlog.add(&stalled, items(&[40, 30, 20])));
        assert_eq!(backlog.next(&stalled, 1, usize::MAX, |_| 1), Some(items(&[40])));
        assert!(!backlog.add(&stalled, items(&[10])));
        assert_eq!(backlog.shed(), 0);
        assert!(backlog.add(&healthy, items(&[25])));
        assert_eq!(backlog.shed(), 2);
        for (lane, rest) in [(&healthy, 25), (&stalled, 30)] {
            assert_eq!(backlog.next(lane, 100, usize::MAX, |_| 1), Some(items(&[rest])));
            assert_eq!(backlog.next(lane, 100, usize::MAX, |_| 1), None);
        }
        assert_eq!((backlog.size, backlog.lanes.len()), (0, 0));
    }

    #[test]
    fn a_batch_is_limited_by_size_and_weight_but_is_never_empty() {
        for (bytes, max_weight, expected) in
            [(100, 100, &[3, 4, 5][..]), (4, 100, &[3, 4]), (100, 7, &[3, 4]), (100, 1, &[3])]
        {
            let mut backlog = Backlog::new(100);
            backlog.add(&None, items(&[3, 4, 5]));
            assert_eq!(backlog.next(&None, bytes, max_weight, Item::size), Some(items(expected)));
        }
    }
}
