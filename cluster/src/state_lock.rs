//! The lock of the replicated state. A thread that reads may read again.
//!
//! A fair lock makes a new reader wait behind a waiting writer. If the reader's thread already
//! reads, the writer waits for that thread, and the node stops forever. Callers cannot avoid such
//! reads, because they are hidden in accessors like [`Cluster::recorded_level`](crate::Cluster::recorded_level).

use std::cell::Cell;
use std::ops::Deref;

use parking_lot::{Mutex, RecursiveRwLock, RecursiveRwLockReadGuard, RecursiveRwLockWriteGuard};

thread_local! {
    /// The number of read guards that this thread holds.
    static READS: Cell<usize> = const { Cell::new(0) };
}

/// A fair read-write lock whose reads can be nested.
pub(crate) struct StateLock<T> {
    value: RecursiveRwLock<T>,
    /// A writer holds this while it waits, because `value` lets every reader overtake it.
    queue: Mutex<()>,
}

/// Shared access. The guard cannot move to another thread.
pub(crate) struct ReadGuard<'a, T>(RecursiveRwLockReadGuard<'a, T>);

impl<T> StateLock<T> {
    pub(crate) fn new(value: T) -> Self {
        Self { value: RecursiveRwLock::new(value), queue: Mutex::new(()) }
    }

    /// Only a nested read overtakes a waiting writer, so readers cannot starve writers.
    pub(crate) fn read(&self) -> ReadGuard<'_, T> {
        let is_nested = READS.replace(READS.get() + 1) > 0;
        if !is_nested && self.queue.is_locked() {
            drop(self.queue.lock());
        }
        ReadGuard(self.value.read())
    }

    pub(crate) fn write(&self) -> RecursiveRwLockWriteGuard<'_, T> {
        let _waiting = self.queue.lock();
        self.value.write()
    }
}

impl<T> Deref for ReadGuard<'_, T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

impl<T> Drop for ReadGuard<'_, T> {
    fn drop(&mut self) {
        READS.set(READS.get() - 1);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::{Arc, mpsc};
    use std::thread;
    use std::time::Duration;

    use super::*;

    #[test]
    fn only_a_nested_read_overtakes_a_writer() {
        let (lock, (done, result)) = (Arc::new(StateLock::new(1)), mpsc::channel());
        thread::spawn(move || {
            let (outer, shared) = (lock.read(), Arc::clone(&lock));
            let writer = thread::spawn(move || *shared.write() += 1);
            while !lock.queue.is_locked() {
                thread::yield_now();
            }
            let shared = Arc::clone(&lock);
            let reader = thread::spawn(move || *shared.read());
            let nested = *lock.read();
            drop(outer);
            writer.join().expect("the writer ends");
            done.send((nested, reader.join().expect("the reader ends"))).expect("the test waits");
        });
        assert_eq!(result.recv_timeout(Duration::from_secs(60)), Ok((1, 2)));
    }
}
