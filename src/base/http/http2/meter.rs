//! Charges the memory of a connection's streams and buffers.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use crate::memory::{Account, Holder};

/// The memory of a stream or a frame in the tables of `h2`, in bytes. The tables never shrink.
const SLOT: usize = 1024;

/// The memory that a connection or a stream holds beyond its fixed cost.
pub(crate) struct Meter {
    pub(crate) holder: Holder,
    /// The bytes that the fixed cost includes.
    allowance: usize,
    held: Cell<usize>,
    /// Number of slots that are charged but not in use.
    free_slots: Cell<usize>,
    account: RefCell<Account<0>>,
}

/// Bytes that are charged until this value is dropped.
pub(crate) struct Metered {
    meter: Rc<Meter>,
    bytes: Cell<usize>,
}

impl Meter {
    pub(crate) fn new(holder: Holder, allowance: usize) -> Rc<Self> {
        let (held, free_slots, account) = Default::default();
        Rc::new(Self { holder, allowance, held, free_slots, account })
    }

    /// Charges an item with its slot. Returns `None` if the budget has no room.
    pub(crate) fn take(self: &Rc<Self>, bytes: usize) -> Option<Metered> {
        let slot = if self.free_slots.get() == 0 { SLOT } else { 0 };
        self.change(0, bytes + slot).then(|| {
            self.free_slots.update(|count| count.saturating_sub(1));
            Metered { meter: Rc::clone(self), bytes: bytes.into() }
        })
    }

    fn change(&self, from: usize, to: usize) -> bool {
        let held = self.held.get() - from + to;
        let fits = self.account.borrow_mut().set(self.holder, held.saturating_sub(self.allowance));
        if fits {
            self.held.set(held);
        }
        fits
    }
}

impl Metered {
    pub(crate) fn bytes(&self) -> usize {
        self.bytes.get()
    }

    /// Changes the charge. Returns `false`, and keeps the charge, if the budget has no room.
    #[must_use]
    pub(crate) fn set(&self, bytes: usize) -> bool {
        let fits = bytes == self.bytes() || self.meter.change(self.bytes(), bytes);
        if fits {
            self.bytes.set(bytes);
        }
        fits
    }
}

impl Drop for Metered {
    fn drop(&mut self) {
        self.meter.change(self.bytes(), 0);
        self.meter.free_slots.update(|count| count + 1);
    }
}
