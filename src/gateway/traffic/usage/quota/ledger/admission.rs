//! Decides whether a request is within its quota, and counts or reserves its amount.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::sync::Notify;
use tokio::time::{sleep, timeout};

use super::Ledger;
use crate::usage::days::day::Day;
use crate::usage::host::Host;
use crate::usage::limits::Limits;
use crate::usage::quota::book::{Book, Reserve, Slot};
use crate::usage::quota::journal::Journal;
use turnpike_catalog::keys;
use turnpike_model::rest::Measure;

/// Maximum time that a request waits for quota that may be left, on a local network.
const WAIT: Duration = Duration::from_secs(2);
/// Number of commits that a request may have to wait for on a slow network.
const WAIT_COMMITS: u32 = 8;
/// Maximum number of times that a wait restarts because reports were settled meanwhile. They show that
/// the cluster is available, so a rejection would be wrong.
const MAX_EXTENSIONS: u32 = 3;
/// Time that a thread waits for another one's write of the journal, and the interval of later attempts.
const JOURNAL_WAIT: Duration = Duration::from_millis(10);

/// Why a request could not be counted against a quota.
#[derive(Debug, PartialEq)]
pub enum Denied {
    /// The quota is used up, or the rest of it is withheld.
    Quota,
    /// Whether the quota has anything left could not be found out in time.
    Unknown,
    /// The plan was deleted meanwhile, or the key has left it.
    Gone,
    /// Requests in flight have reserved the rest of the quota.
    Reserved,
}

/// A count that may not be in the journal yet: the number of writes that preceded it.
#[derive(Clone, Copy)]
pub(crate) struct Unwritten(u64);

/// Enters an admitted amount in the book.
type Enter<T> = fn(&mut Book, Slot, Day, u64) -> T;

enum Verdict<T> {
    Final(Result<T, Denied>),
    /// A report has to renew or enlarge this node's claim.
    Wait,
}

/// A request on its way through the ledger.
struct Request<'a, H, J, T> {
    ledger: &'a Ledger<H, J>,
    slot: Slot,
    amount: u64,
    limits: &'a Limits,
    enter: Enter<T>,
    is_waiting: bool,
}

#[inline]
fn count(book: &mut Book, slot: Slot, day: Day, amount: u64) -> Unwritten {
    book.count(slot, day, amount);
    Unwritten(book.writes)
}

impl<H: Host, J: Journal> Ledger<H, J> {
    /// Counts an amount for a key, and returns when the journal has it.
    #[inline]
    pub(crate) async fn spend(
        &self,
        slot: Slot,
        amount: u64,
        limits: &Limits,
    ) -> Result<(), Denied> {
        let count = match self.admit_at_once(slot, amount, count) {
            Some(count) => count,
            None => Box::pin(self.request(slot, amount, limits, count).decide()).await?,
        };
        self.journaled(count).await;
        Ok(())
    }

    /// Reserves an amount for a key. The caller must pass the result to [`Ledger::charge`].
    pub(crate) async fn reserve(
        &self,
        slot: Slot,
        amount: u64,
        limits: &Limits,
    ) -> Result<Reserve, Denied> {
        match self.admit_at_once(slot, amount, Book::reserve) {
            Some(reserve) => Ok(reserve),
            None => Box::pin(self.request(slot, amount, limits, Book::reserve).decide()).await,
        }
    }

    /// Replaces a reserve by a cost. Returns the counted amount, whose response has to wait for
    /// [`Ledger::journaled`] or [`Ledger::journal_now`].
    pub(crate) fn charge(&self, reserve: Reserve, cost: u64) -> (u64, Unwritten) {
        let mut book = self.book.lock();
        (book.charge(reserve, cost), Unwritten(book.writes))
    }

    /// Whether a reserve has not been canceled.
    #[cfg(test)]
    pub(crate) fn honors(&self, reserve: Reserve) -> bool {
        self.book.lock().honors(reserve)
    }

    #[inline(always)]
    fn admit_at_once<T>(&self, slot: Slot, amount: u64, enter: Enter<T>) -> Option<T> {
        let mut book = self.book.lock();
        let day = book.covered_day(slot, amount, false, || self.calendar.today())?;
        Some(enter(&mut book, slot, day, amount))
    }

    fn request<'a, T>(
        &'a self,
        slot: Slot,
        amount: u64,
        limits: &'a Limits,
        enter: Enter<T>,
    ) -> Request<'a, H, J, T> {
        Request { ledger: self, slot, amount, limits, enter, is_waiting: false }
    }

    /// Waits until the journal has a count.
    #[inline]
    pub(crate) async fn journaled(&self, count: Unwritten) {
        // The first request to continue writes for all of this turn.
        turnpike_http::end_of_turn().await;
        while !self.journal_now(count) {
            Box::pin(sleep(JOURNAL_WAIT)).await;
        }
    }

    /// Writes a count to the journal. Returns `false` if that has to wait for another thread's write.
    #[inline]
    pub(crate) fn journal_now(&self, Unwritten(writes): Unwritten) -> bool {
        self.written.load(Ordering::Acquire) > writes || self.try_write_journal()
    }

    /// Returns `false` if another thread's write hangs. This thread's other requests can then continue.
    fn try_write_journal(&self) -> bool {
        let within =
            if self.is_stalled.load(Ordering::Relaxed) { Duration::ZERO } else { JOURNAL_WAIT };
        let journal = self.journal.try_lock_for(within);
        self.is_stalled.store(journal.is_none(), Ordering::Relaxed);
        journal.map(|mut journal| self.write_to(&mut journal)).is_some()
    }

    /// The rest of a key's quota, without what other nodes have yet to report.
    pub(crate) fn remaining(&self, slot: Slot) -> Option<u64> {
        let known = self.book.lock().permit(slot).copied();
        known
            .unwrap_or_else(|| self.with_book(|book, documents| book.refresh(documents, slot)))
            .obtainable
    }

    /// The sum of a key's open reserves on this node.
    pub(crate) fn reserved(&self, slot: Slot) -> u64 {
        self.book.lock().reserved(slot)
    }
}

impl<H: Host, J: Journal, T> Request<'_, H, J, T> {
    async fn decide(mut self) -> Result<T, Denied> {
        if let Verdict::Final(result) = self.judge(false) {
            return result;
        }
        let (ledger, serves_anyway) = (self.ledger, self.limits.prefers_serving());
        let may_wait = !(serves_anyway && ledger.is_cut_off());
        let changed = may_wait.then(|| ledger.book.lock().join(self.slot, self.amount)).flatten();
        if let Some(changed) = changed {
            self.is_waiting = true;
            self.limits.metrics.waited();
            for _ in 0..=MAX_EXTENSIONS {
                let settled = ledger.book.lock().settled;
                match timeout(WAIT + WAIT_COMMITS * ledger.host.delay(), self.wait(&changed)).await
                {
                    Ok(result) => return result,
                    Err(_) if self.waits_for_reserves() => return Err(Denied::Reserved),
                    Err(_) if ledger.book.lock().settled == settled => break,
                    Err(_) => {}
                }
            }
        }
        match self.judge(true) {
            Verdict::Final(result) => result,
            Verdict::Wait => Err(Denied::Unknown),
        }
    }

    /// Whether reserves, and not a fault, explain why the request is still waiting. Once a quota is
    /// scarce, the other nodes keep nothing but their reserves.
    fn waits_for_reserves(&self) -> bool {
        let Self { ledger, slot, amount, limits, .. } = *self;
        limits.measure == Measure::Units
            && !ledger.is_cut_off()
            && ledger.with_book(|book, documents| {
                let (permit, reserved) = (book.refresh(documents, slot), book.reserved(slot));
                permit.scarce.is_some()
                    || permit.obtainable.is_some_and(|rest| rest.saturating_sub(reserved) < amount)
            })
    }

    async fn wait(&mut self, changed: &Notify) -> Result<T, Denied> {
        loop {
            let change = changed.notified();
            if let Verdict::Final(result) = self.judge(false) {
                return result;
            }
            self.ledger.signals.urgent.notify_one();
            change.await;
        }
    }

    /// Admits or rejects the request if that is possible now. `is_late` says that it cannot wait.
    fn judge(&mut self, is_late: bool) -> Verdict<T> {
        let Self { ledger, slot, amount, limits, enter, .. } = *self;
        ledger.with_book(|book, documents| {
            let (permit, (plan, key)) = (book.refresh(documents, slot), book.names(slot));
            if self.is_waiting && !documents.exists(&keys::usage_plan_key(plan, key)) {
                return Verdict::Final(Err(Denied::Gone));
            }
            let today = || ledger.calendar.today();
            if let Some(day) = book.covered_day(slot, amount, self.is_waiting, today) {
                if std::mem::take(&mut self.is_waiting) && book.leave(slot, amount) {
                    limits.metrics.leased();
                }
                return Verdict::Final(Ok(enter(book, slot, day, amount)));
            }
            if book.is_closed() {
                return Verdict::Final(Err(Denied::Unknown));
            }
            if (is_late || book.members.leader.is_none())
                && limits.prefers_serving()
                && !permit.is_spent
            {
                return Verdict::Final(Ok(enter(book, slot, today(), amount)));
            }
            if permit.obtainable.is_none_or(|obtainable| obtainable >= amount) {
                return Verdict::Wait;
            }
            if let Some(permit) = book.permit(slot).filter(|permit| !permit.has_rejected) {
                permit.has_rejected = true;
                limits.metrics.stranded(permit.withheld);
            }
            Verdict::Final(Err(Denied::Quota))
        })
    }
}

impl<H, J, T> Drop for Request<'_, H, J, T> {
    fn drop(&mut self) {
        if self.is_waiting {
            self.ledger.book.lock().leave(self.slot, self.amount);
        }
    }
}
