//! Counts a pool's requests in flight. Workers share memory only when the limit is near.

use std::sync::atomic::{AtomicI64, Ordering::Relaxed};

use turnpike_observe::per_thread::Striped;

/// Number of requests in one block.
const BLOCK: i64 = 32;

/// The count, with an estimate that changes rarely.
#[derive(Default)]
pub(in crate::client) struct InFlight {
    /// A request may start in one part and end in another, so a part can be negative.
    parts: Striped<AtomicI64>,
    /// The sum of the whole blocks in each part.
    blocks: AtomicI64,
}

impl InFlight {
    /// Adds 1 or -1.
    #[inline]
    pub(in crate::client) fn add(&self, change: i64) {
        let before = self.parts.part().fetch_add(change, Relaxed);
        if (before + change).div_euclid(BLOCK) != before.div_euclid(BLOCK) {
            self.blocks.fetch_add(change, Relaxed);
        }
    }

    pub(super) fn get(&self) -> u32 {
        let sum: i64 = self.parts.parts().map(|part| part.load(Relaxed)).sum();
        u32::try_from(sum).unwrap_or(0)
    }

    #[inline]
    pub(in crate::client) fn has_reached(&self, limit: u32) -> bool {
        let most = (self.blocks.load(Relaxed) + Striped::<AtomicI64>::MAX_PARTS as i64) * BLOCK;
        most >= limit.into() && self.get() >= limit
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limit_is_exact_when_requests_end_on_other_threads() {
        let count = InFlight::default();
        let on_new_thread = |change: i64, times: u32| {
            let add = || (0..times).for_each(|_| count.add(change));
            std::thread::scope(|scope| drop(scope.spawn(add)));
        };
        // Each thread is a new writer, so the count gets stripes.
        (0..4200).for_each(|_| on_new_thread(1, 2));
        assert!(count.parts.parts().count() > 1);
        on_new_thread(-1, 401);
        assert_eq!([7999, 8000].map(|limit| count.has_reached(limit)), [true, false]);
        on_new_thread(-1, 7999);
        assert!(count.get() == 0 && !count.has_reached(1));
    }
}
