//! Keeps threads from writing to the same memory. A cache line that several cores write moves
//! between them on each write, which limits throughput however many cores there are.

use std::any::Any;
use std::cell::RefCell;
use std::ops::Deref;
use std::rc::{Rc, Weak};
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};

/// Maximum number of stripes of a value. Further threads share stripes.
const STRIPES: usize = 64;
/// Number of times that a value's writer changes before the value gets stripes. A value with one
/// writer, or with few writes, never needs their memory.
const STRIPED_AFTER: u32 = 4096;
/// Number of [`Local`] references that a thread can find again.
const SLOTS: usize = 256;

static THREADS: AtomicU32 = AtomicU32::new(0);

thread_local! {
    static THREAD: u32 = THREADS.fetch_add(1, Relaxed);
    static LOCALS: RefCell<[Option<Weak<dyn Any>>; SLOTS]> = const { RefCell::new([const { None }; SLOTS]) };
}

/// Counters that are split into one part per thread when several threads write them often. Readers
/// add up the parts.
#[derive(Default)]
pub struct Striped<T> {
    first: T,
    writer: AtomicU32,
    changes: AtomicU32,
    stripes: OnceLock<Box<[Stripe<T>; STRIPES]>>,
}

type Stripe<T> = OnceLock<Box<Padded<T>>>;

/// A value with cache lines of its own. Processors fetch them in pairs.
#[derive(Default)]
#[repr(align(128))]
struct Padded<T>(T);

impl<T: Default> Striped<T> {
    /// The maximum number of [`parts`](Self::parts).
    pub const MAX_PARTS: usize = STRIPES + 1;

    /// The part that this thread writes now. Other threads may write it too.
    #[inline]
    pub fn part(&self) -> &T {
        let thread = THREAD.with(|thread| *thread);
        if let Some(stripes) = self.stripes.get() {
            return &stripes[thread as usize % STRIPES].get_or_init(Box::default).0;
        }
        if self.writer.load(Relaxed) != thread {
            self.change_writer(thread);
        }
        &self.first
    }

    #[cold]
    fn change_writer(&self, thread: u32) {
        self.writer.store(thread, Relaxed);
        if self.changes.fetch_add(1, Relaxed) >= STRIPED_AFTER {
            self.stripes.get_or_init(|| Box::new([const { OnceLock::new() }; STRIPES]));
        }
    }

    /// The part that exists from the start.
    pub fn first(&self) -> &T {
        &self.first
    }

    /// All parts.
    pub fn parts(&self) -> impl Iterator<Item = &T> {
        let stripes = self.stripes.get().into_iter().flat_map(|stripes| stripes.iter());
        std::iter::once(&self.first).chain(stripes.filter_map(|stripe| Some(&stripe.get()?.0)))
    }
}

/// A reference to a shared value, counted by this thread alone. All requests that a thread has in
/// flight hold one count of the `Arc` together.
#[derive(Debug)]
#[expect(clippy::redundant_allocation, reason = "the `Rc` is what keeps the count local")]
pub struct Local<T>(Rc<Arc<T>>);

impl<T: 'static> Local<T> {
    /// A reference to the value. The `Arc` is cloned only if this thread has no reference yet.
    #[inline]
    pub fn of(shared: &Arc<T>) -> Self {
        let hash = (Arc::as_ptr(shared).addr() as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        LOCALS.with_borrow_mut(|slots| {
            let slot = &mut slots[(hash >> 48) as usize % SLOTS];
            let known = slot.as_ref().and_then(|it| it.upgrade()?.downcast::<Arc<T>>().ok());
            Self(known.filter(|known| Arc::ptr_eq(known, shared)).unwrap_or_else(|| {
                let new = Rc::new(Arc::clone(shared));
                *slot = Some(Rc::<Arc<T>>::downgrade(&new));
                new
            }))
        })
    }

    /// The shared reference.
    #[inline]
    pub fn shared(this: &Self) -> &Arc<T> {
        &this.0
    }
}

impl<T> Clone for Local<T> {
    #[inline]
    fn clone(&self) -> Self {
        Self(Rc::clone(&self.0))
    }
}

impl<T> Deref for Local<T> {
    type Target = T;

    #[inline]
    fn deref(&self) -> &T {
        &self.0
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Barrier;

    use super::*;

    #[test]
    fn only_a_value_with_several_writers_gets_stripes_and_no_count_is_lost() {
        for (threads, parts) in [(1, 1), (3, 4)] {
            let (count, turn) = (Striped::<AtomicU32>::default(), Barrier::new(threads));
            let write = || {
                for _ in 0..2 * STRIPED_AFTER {
                    count.part().fetch_add(1, Relaxed);
                    turn.wait();
                }
            };
            std::thread::scope(|scope| (0..threads).for_each(|_| drop(scope.spawn(write))));
            let sum: u32 = count.parts().map(|part| part.load(Relaxed)).sum();
            assert_eq!((sum, count.parts().count()), (threads as u32 * 2 * STRIPED_AFTER, parts));
        }
    }

    #[test]
    fn local_references_hold_one_count_until_the_last_is_dropped() {
        // More values than slots, so that some slots are shared.
        let values: Vec<_> = (0..2 * SLOTS).map(Arc::new).collect();
        let pairs: Vec<_> = values.iter().map(|it| [Local::of(it), Local::of(it)]).collect();
        for (number, (value, pair)) in values.iter().zip(&pairs).enumerate() {
            assert_eq!((*pair[0], *pair[1], Arc::strong_count(value)), (number, number, 2));
        }
        drop(pairs);
        assert!(values.iter().all(|value| Arc::strong_count(value) == 1));
    }
}
