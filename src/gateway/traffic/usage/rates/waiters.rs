//! A limit on the requests that wait for the same thing.

use std::sync::atomic::{AtomicUsize, Ordering};

/// A request among those that wait, until it is dropped.
pub(crate) struct Waiter<'a>(&'a AtomicUsize);

impl<'a> Waiter<'a> {
    /// Joins those who wait, unless `max` do already.
    pub(crate) fn join(count: &'a AtomicUsize, max: usize) -> Option<Self> {
        let waiter = Self(count);
        (count.fetch_add(1, Ordering::Relaxed) < max).then_some(waiter)
    }
}

impl Drop for Waiter<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_waiter_that_leaves_makes_room_for_another() {
        let count = AtomicUsize::new(0);
        let first = Waiter::join(&count, 2);
        let second = Waiter::join(&count, 2);
        assert!(first.is_some() && second.is_some() && Waiter::join(&count, 2).is_none());
        drop(first);
        assert!(Waiter::join(&count, 2).is_some());
    }
}
