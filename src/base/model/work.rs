//! The work budget of a control-plane call.
//!
//! Limits on single inputs multiply: a thousand patterns that are each matched against a thousand
//! names take minutes. Code whose cost is such a product counts its steps here. A step is at most
//! about ten nanoseconds of work. Counting is deterministic, so a call that fits the budget on one
//! machine fits it on all.
//!
//! The budget belongs to the thread while a [`metered`] future is polled. Elsewhere, such as in a
//! request to an API, nothing is counted and [`spend`] never fails.

use std::cell::Cell;
use std::fmt;
use std::future::poll_fn;

/// The steps that one call may take: about a second of processor time.
pub const BUDGET: usize = 100_000_000;
/// The value of [`LEFT`] outside a metered call.
const UNMETERED: usize = usize::MAX;

thread_local! {
    /// The steps that the running call has left.
    static LEFT: Cell<usize> = const { Cell::new(UNMETERED) };
}

/// The error that a call has used up its budget.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Exhausted;

impl fmt::Display for Exhausted {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "The request exceeds the work limit for one call. Simplify its patterns, policies or \
             templates, or split it into smaller requests.",
        )
    }
}

impl std::error::Error for Exhausted {}

/// A budget for work that runs in several pieces.
pub struct Meter(Cell<usize>);

impl Default for Meter {
    fn default() -> Self {
        Self::new(BUDGET)
    }
}

impl Meter {
    /// Creates a budget of `steps`.
    pub fn new(steps: usize) -> Self {
        Self(Cell::new(steps))
    }

    /// Runs `work` on this budget. Within a metered call, the call's budget applies instead.
    pub fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        /// Takes the budget back from the thread, also after a panic.
        struct Installed<'a>(&'a Meter);

        impl Drop for Installed<'_> {
            fn drop(&mut self) {
                self.0.0.set(LEFT.replace(UNMETERED));
            }
        }

        let _installed = (LEFT.get() == UNMETERED).then(|| {
            LEFT.set(self.0.get());
            Installed(self)
        });
        work()
    }
}

/// Gives a future its own budget. Calls that a metered call makes in turn share its budget.
pub async fn metered<F: Future>(future: F) -> F::Output {
    let (meter, mut future) = (Meter::default(), Box::pin(future));
    poll_fn(move |context| meter.run(|| future.as_mut().poll(context))).await
}

/// Wraps `work` for another thread, where it may take the steps that the call has left now.
pub fn carried<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    let meter = Meter::new(LEFT.get());
    move || meter.run(work)
}

/// Counts steps for code that cannot fail. The next [`check`] or [`spend`] reports an overrun.
#[inline]
pub fn charge(steps: usize) {
    let left = LEFT.get();
    if left != UNMETERED {
        LEFT.set(left.saturating_sub(steps));
    }
}

/// Fails if the budget is used up. It then fails for the rest of the call.
#[inline]
pub fn check() -> Result<(), Exhausted> {
    if LEFT.get() == 0 { Err(Exhausted) } else { Ok(()) }
}

/// Counts steps, and fails if the budget does not cover them.
#[inline]
pub fn spend(steps: usize) -> Result<(), Exhausted> {
    charge(steps);
    check()
}

#[cfg(test)]
mod tests {
    use std::pin::pin;
    use std::task::{Context, Poll, Waker};

    use super::*;

    #[test]
    fn a_budget_applies_only_while_its_future_is_polled() {
        let mut call = pin!(metered(poll_fn(|_| match spend(BUDGET / 2) {
            Ok(()) => Poll::Pending,
            Err(error) => Poll::Ready(error),
        })));
        let mut context = Context::from_waker(Waker::noop());
        assert_eq!(call.as_mut().poll(&mut context), Poll::Pending);
        assert_eq!(spend(usize::MAX), Ok(()));
        assert_eq!(call.as_mut().poll(&mut context), Poll::Ready(Exhausted));
        assert_eq!(check(), Ok(()));
    }

    #[test]
    fn nested_calls_and_other_threads_get_no_new_budget() {
        Meter::new(10).run(|| {
            assert_eq!(Meter::default().run(|| spend(6)), Ok(()));
            let thread = std::thread::spawn(carried(|| spend(6)));
            assert_eq!(thread.join().ok(), Some(Err(Exhausted)));
            assert_eq!((spend(6), spend(0)), (Err(Exhausted), Err(Exhausted)));
        });
    }
}
