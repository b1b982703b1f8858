//! Limits the work of an inspection, which its caller can then continue on another thread.
//!
//! Each test is charged before it runs, for its worst case. A unit is about a quarter of a nanosecond.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::time::Instant;

#[cfg(not(panic = "unwind"))]
compile_error!("a panic in an attack detector would end the node; build with panic = \"unwind\"");

/// The work that may run on a listener's thread, and between two looks at the clock elsewhere.
const BRIEF: usize = 2_000_000;

/// The work that an inspection has left.
pub(crate) struct Effort {
    left: Cell<usize>,
    is_interrupted: Cell<bool>,
    /// Until then, more work is granted.
    deadline: Option<Instant>,
}

impl Default for Effort {
    /// No limit.
    fn default() -> Self {
        Self { left: Cell::new(usize::MAX), ..Self::brief(None) }
    }
}

impl Effort {
    pub(crate) fn brief(deadline: Option<Instant>) -> Self {
        Self { left: Cell::new(BRIEF), is_interrupted: Cell::new(false), deadline }
    }

    /// Returns `false` if this work must not be done. The current rule's result is then meaningless.
    #[inline]
    pub(crate) fn spend(&self, units: usize) -> bool {
        self.left.get().checked_sub(units).map(|left| self.left.set(left)).is_some() || self.renew()
    }

    /// Returns the part of a charge that the work did not need.
    pub(crate) fn refund(&self, units: usize) {
        self.left.set(self.left.get().saturating_add(units));
    }

    /// Runs a detector of another crate. If it panics, the inspection is interrupted, so that no rule
    /// can allow the request. The attempt on another thread fails too, which rejects the request.
    pub(crate) fn contain(&self, detector: impl FnOnce() -> bool) -> bool {
        catch_unwind(AssertUnwindSafe(detector)).unwrap_or_else(|_| {
            self.left.set(0);
            self.is_interrupted.set(true);
            false
        })
    }

    #[cold]
    fn renew(&self) -> bool {
        let goes_on = !self.is_interrupted()
            && self.deadline.is_some_and(|deadline| Instant::now() < deadline);
        self.left.set(if goes_on { BRIEF } else { 0 });
        self.is_interrupted.set(!goes_on);
        goes_on
    }

    #[inline]
    pub(crate) fn is_interrupted(&self) -> bool {
        self.is_interrupted.get()
    }
}
