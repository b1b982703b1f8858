//! Charges the memory of a connection's streams and buffers.

use std::cell::{Cell, RefCell};
use std::rc::Rc;

use crate::memory::{Account, Holder};

/// The bytes that the connection's own charge includes: two short requests with their responses.
const ALLOWANCE: usize = 32 << 10;

/// The memory that a connection holds beyond its fixed cost.
pub(super) struct Meter {
    pub(super) holder: Holder,
    held: Cell<usize>,
    account: RefCell<Account<ALLOWANCE>>,
}

/// Bytes that are charged until this is dropped.
pub(super) struct Metered(Rc<Meter>, usize);

impl Meter {
    pub(super) fn new(holder: Holder) -> Rc<Self> {
        Rc::new(Self { holder, held: Cell::new(0), account: RefCell::default() })
    }

    /// `None` if the budget has no room for these bytes.
    pub(super) fn take(self: &Rc<Self>, bytes: usize) -> Option<Metered> {
        let held = self.held.get() + bytes;
        self.account.borrow_mut().set(self.holder, held).then(|| {
            self.held.set(held);
            Metered(Rc::clone(self), bytes)
        })
    }
}

impl Drop for Metered {
    fn drop(&mut self) {
        let Meter { holder, held, account } = &*self.0;
        held.set(held.get() - self.1);
        // Less always fits.
        let _ = account.borrow_mut().set(*holder, held.get());
    }
}
