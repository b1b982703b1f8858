//! The acknowledgment IDs of a client's messages that have run.

use serde::{Deserialize, Serialize};

/// Maximum number of ranges. A client that counts upwards needs one.
const MAX_RANGES: usize = 1000;

/// Inclusive ranges. The one that grew most recently is last, and the first is dropped at the limit.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct AckIds(Vec<(u64, u64)>);

impl AckIds {
    pub(super) fn contains(&self, id: u64) -> bool {
        self.0.iter().any(|(first, last)| (*first..=*last).contains(&id))
    }

    pub(super) fn insert(&mut self, id: u64) {
        let mut merged = (id, id);
        self.0.retain(|&(first, last)| {
            let touches = (first.saturating_sub(1)..=last.saturating_add(1)).contains(&id);
            if touches {
                merged = (merged.0.min(first), merged.1.max(last));
            }
            !touches
        });
        if self.0.len() >= MAX_RANGES {
            self.0.remove(0);
        }
        self.0.push(merged);
    }

    pub(super) fn size(&self) -> usize {
        size_of_val(&*self.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn neighbors_merge_and_the_oldest_range_is_forgotten() {
        let mut ids = AckIds::default();
        [u64::MAX, 0, 2, 1, 4].into_iter().for_each(|id| ids.insert(id));
        assert_eq!(ids.0, [(u64::MAX, u64::MAX), (0, 2), (4, 4)]);
        (1..MAX_RANGES as u64 - 1).for_each(|id| ids.insert(id * 10));
        assert_eq!([u64::MAX, 2, 3, 10].map(|id| ids.contains(id)), [false, true, false, true]);
    }
}
