//! A small hash table of fingerprints that never exceeds its capacity.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};

/// Holds at most `MAX` entries. `MAX` should be 7/8 of a power of two, which wastes no memory.
pub(super) struct Table<V, const MAX: usize>(HashMap<u64, V, BuildHasherDefault<Unchanged>>);

impl<V, const MAX: usize> Default for Table<V, MAX> {
    fn default() -> Self {
        Self(HashMap::default())
    }
}

impl<V, const MAX: usize> Table<V, MAX> {
    #[inline]
    pub(super) fn get(&mut self, key: u64) -> Option<&mut V> {
        self.0.get_mut(&key)
    }

    pub(super) fn iter(&mut self) -> impl Iterator<Item = (u64, &mut V)> {
        self.0.iter_mut().map(|(key, value)| (*key, value))
    }

    /// Adds a new key. A full table first evicts the quarter of its entries with the lowest rank.
    #[cold]
    pub(super) fn insert<R: Ord>(
        &mut self,
        key: u64,
        value: V,
        mut rank: impl FnMut(u64, &mut V) -> R,
    ) -> &mut V {
        if self.0.len() >= MAX {
            let mut ranks: Vec<_> = self.iter().map(|(key, it)| (rank(key, it), key)).collect();
            for (_, key) in ranks.select_nth_unstable(MAX / 4).0 {
                self.0.remove(key);
            }
        }
        if self.0.len() == self.0.capacity() {
            // Removed entries use up capacity, so the map's own growth could exceed `MAX`.
            self.rebuild((self.0.len() * 2).min(MAX));
        }
        self.0.entry(key).or_insert(value)
    }

    /// Removes the entries that `keep` rejects, and releases memory that is mostly unused.
    pub(super) fn retain(&mut self, mut keep: impl FnMut(u64, &mut V) -> bool) {
        let before = self.0.len();
        self.0.retain(|key, value| keep(*key, value));
        if self.0.len() < before && self.0.len() <= MAX / 4 {
            self.rebuild(self.0.len() * 2);
        }
    }

    fn rebuild(&mut self, capacity: usize) {
        let mut map = HashMap::with_capacity_and_hasher(capacity, BuildHasherDefault::new());
        map.extend(self.0.drain());
        self.0 = map;
    }

    /// The allocated bytes: an entry and a control byte for each bucket.
    #[cfg(test)]
    pub(super) fn bytes(&self) -> usize {
        let buckets =
            if self.0.capacity() == 0 { 0 } else { self.0.capacity().next_power_of_two() };
        buckets * (size_of::<(u64, V)>() + 1)
    }
}

/// Uses a fingerprint as its own hash.
#[derive(Default)]
struct Unchanged(u64);

impl Hasher for Unchanged {
    fn write(&mut self, bytes: &[u8]) {
        self.0 = bytes.iter().fold(self.0, |hash, byte| hash.rotate_left(8) ^ u64::from(*byte));
    }

    fn write_u64(&mut self, fingerprint: u64) {
        self.0 = fingerprint;
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
