//! Charges memory whose amount changes often, without a lock for each change.

use super::budget::Charge;
use super::current;
use super::ledger::Holder;

/// Charges are multiples of this, in bytes.
const STEP: usize = 8 << 10;

/// The memory of a connection beyond `ALLOWANCE` bytes, which the connection's own charge includes.
#[derive(Default)]
pub struct Account<const ALLOWANCE: usize> {
    /// Boxed, so that an idle connection has no room for it.
    excess: Option<Box<Charge>>,
}

impl<const ALLOWANCE: usize> Account<ALLOWANCE> {
    /// Notes how many bytes the connection holds now. Returns `false` if the budget has no room for
    /// them.
    #[inline]
    #[must_use]
    pub fn set(&mut self, holder: Holder, bytes: usize) -> bool {
        (bytes <= ALLOWANCE && self.excess.is_none()) || self.change(holder, bytes)
    }

    #[cold]
    fn change(&mut self, holder: Holder, bytes: usize) -> bool {
        let needed = bytes.saturating_sub(ALLOWANCE).next_multiple_of(STEP);
        self.excess.take_if(|charge| needed == 0 || charge.holder() != holder);
        match &mut self.excess {
            Some(charge) => {
                (charge.bytes() / 3 * 2..=charge.bytes()).contains(&needed) || charge.set(needed)
            }
            None if needed == 0 => true,
            None => {
                self.excess = current::take(holder, needed).map(Box::new);
                self.excess.is_some()
            }
        }
    }
}
