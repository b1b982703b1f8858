//! The amounts that admitted requests occupy until their costs are known.

use super::{Book, Slot};
use crate::usage::days::day::Day;
use turnpike_model::id::UsagePlanId;

/// The amount that one request occupies. Its owner must be a user of the slot until it has passed the
/// reserve to [`Book::charge`], exactly once.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Reserve {
    slot: Slot,
    amount: u64,
    /// The day of the admission. The request counts on it, because the claim was for its period.
    day: Day,
    cancellations: u64,
}

impl Book {
    /// The sum of a key's open reserves.
    #[inline]
    pub(crate) fn reserved(&self, slot: Slot) -> u64 {
        self.tallies[slot].reserved
    }

    /// Reserves an amount, with or without a permit.
    pub(crate) fn reserve(&mut self, slot: Slot, day: Day, amount: u64) -> Reserve {
        self.tallies[slot].reserved += amount;
        self.reserves += 1;
        Reserve { slot, amount, day, cancellations: self.cancellations }
    }

    /// Whether a reserve still counts. [`Book::cancel_reserves`] ends that.
    pub(crate) fn honors(&self, reserve: Reserve) -> bool {
        reserve.cancellations == self.cancellations
    }

    /// Replaces a reserve by the request's cost. Returns the amount that was counted.
    pub(crate) fn charge(&mut self, reserve: Reserve, cost: u64) -> u64 {
        if !self.honors(reserve) {
            return 0;
        }
        let Reserve { slot, amount, day, .. } = reserve;
        self.tallies[slot].reserved -= amount;
        self.reserves -= 1;
        if cost > 0 {
            self.count(slot, day, cost);
        }
        let permit = self.tallies[slot].permit;
        let frees_scarce_quota = cost < amount && permit.scarce.is_some();
        let exceeds_claim = cost > amount && permit.headroom <= self.reserved(slot);
        if frees_scarce_quota || exceeds_claim {
            let ticket = self.enqueue(slot);
            self.hurry(ticket);
        }
        if permit.day != 0 && permit.day != day {
            self.invalidate(slot);
        } else if let Some(waiting) = self.waiting.get(&slot) {
            waiting.changed.notify_waiters();
        }
        if self.reserves == 0 && self.is_closed() {
            self.signals.progress.notify_waiters();
        }
        cost
    }

    /// Ends all reserves without a charge. A node that gives up its seat can count nothing afterward.
    pub(super) fn cancel_reserves(&mut self) {
        if std::mem::take(&mut self.reserves) > 0 {
            self.tallies.iter_mut().for_each(|(_, tally)| tally.reserved = 0);
            self.cancellations += 1;
        }
    }

    /// Has the keys with reserves ask for leases, if a lower allowance would not cover them.
    pub(super) fn enqueue_reserved(&mut self, plan: &UsagePlanId) {
        let slots = self.plans.get(plan).into_iter().flat_map(|state| state.keys.values().copied());
        let mut slots = Vec::from_iter(slots.filter(|slot| self.reserved(*slot) > 0));
        slots.sort_unstable();
        slots.into_iter().for_each(|slot| _ = self.enqueue(slot));
    }
}
