//! Divides a capacity so that nobody can hold all of it.

use std::hash::Hash;
use std::sync::Arc;

use foldhash::HashMap;
use parking_lot::Mutex;

/// A holder may have this multiple of what remains free: three quarters of the capacity if it is
/// alone, and less as others take theirs. So there is always room for a newcomer.
const RATIO: usize = 3;
/// The multiple for finishing a body, which gives a single holder seven eighths.
const FINISHING_RATIO: usize = 7;

/// Who holds how much of a capacity.
pub(super) struct Shares<K> {
    pub(super) capacity: usize,
    pub(super) used: usize,
    held: HashMap<K, usize>,
}

impl<K: Hash + Eq + Clone> Shares<K> {
    pub(super) fn new(capacity: usize) -> Self {
        Self { capacity, used: 0, held: HashMap::default() }
    }

    pub(super) fn held(&self, key: &K) -> usize {
        self.held.get(key).copied().unwrap_or(0)
    }

    /// The mean of what the holders have.
    pub(super) fn mean(&self) -> usize {
        self.used.checked_div(self.held.len()).unwrap_or(0)
    }

    /// Whether this much more is free.
    pub(super) fn has_room(&self, more: usize) -> bool {
        more <= self.capacity - self.used
    }

    /// Whether a holder may add `more` to an item of which it has `own`. Its only item may take all
    /// that is free.
    pub(super) fn allows(&self, key: &K, own: usize, more: usize) -> bool {
        self.is_within(RATIO, key, own, more)
    }

    /// Like [`Self::allows`], for a body that has begun. Rejecting it would waste its transfer.
    pub(super) fn allows_finishing(&self, key: &K, own: usize, more: usize) -> bool {
        self.is_within(FINISHING_RATIO, key, own, more)
    }

    fn is_within(&self, ratio: usize, key: &K, own: usize, more: usize) -> bool {
        let Some(left) = (self.capacity - self.used).checked_sub(more) else { return false };
        let held = self.held(key);
        held <= own || held + more <= left.saturating_mul(ratio)
    }

    pub(super) fn add(&mut self, key: &K, amount: usize) {
        if amount > 0 {
            self.used += amount;
            *self.held.entry(key.clone()).or_default() += amount;
        }
    }

    pub(super) fn remove(&mut self, key: &K, amount: usize) {
        let Some(held) = self.held.get_mut(key) else { return };
        self.used -= amount;
        *held -= amount;
        if *held == 0 {
            self.held.remove(key);
        }
    }
}

/// A number of places, of which nobody can have all. Clones share their state.
#[derive(Clone)]
pub struct Places<K>(Arc<Mutex<Shares<Option<K>>>>);

/// A place that is taken until this is dropped.
pub struct Place<K: Hash + Eq + Clone>(Places<K>, Option<K>);

impl<K: Hash + Eq + Clone> Places<K> {
    /// This number of free places.
    pub fn new(count: usize) -> Self {
        Self(Arc::new(Mutex::new(Shares::new(count))))
    }

    /// Takes a place, unless the holder has its share. Without a holder, any free place is taken.
    pub fn take(&self, holder: Option<K>) -> Option<Place<K>> {
        let mut shares = self.0.lock();
        let is_allowed =
            if holder.is_some() { shares.allows(&holder, 0, 1) } else { shares.has_room(1) };
        is_allowed.then(|| {
            shares.add(&holder, 1);
            Place(self.clone(), holder)
        })
    }
}

impl<K: Hash + Eq + Clone> Drop for Place<K> {
    fn drop(&mut self) {
        self.0.0.lock().remove(&self.1, 1);
    }
}
