//! Decides whether a request is within its quota, and counts it.

use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{sleep, timeout};

use super::Ledger;
use crate::usage::host::Host;
use crate::usage::limits::Limits;
use crate::usage::quota::book::{Slot, WaitingRoom};
use crate::usage::quota::journal::Journal;
use turnpike_catalog::{Error, keys};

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
}

/// The number of journal writes that preceded an admitted request's count.
type Admitted = Result<u64, Denied>;

enum Verdict {
    Final(Admitted),
    /// A report has to renew or enlarge this node's claim.
    Wait,
    /// The same beside nodes before 0.5.0, where the request can do that itself.
    Lease,
    /// Nothing is left, unless nodes before 0.5.0 return tokens.
    Recall,
}

/// A request on its way through the ledger.
struct Request<'a, H, J> {
    ledger: &'a Ledger<H, J>,
    slot: Slot,
    amount: u64,
    limits: &'a Limits,
    is_waiting: bool,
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
        let admitted = {
            let mut book = self.book.lock();
            book.admit(slot, amount, false, || self.calendar.today()).then_some(book.writes)
        };
        let writes = match admitted {
            Some(writes) => writes,
            None => {
                Box::pin(Request { ledger: self, slot, amount, limits, is_waiting: false }.decide())
                    .await?
            }
        };
        // The first request to continue writes for all of this turn.
        turnpike_http::end_of_turn().await;
        while self.written.load(Ordering::Acquire) <= writes && !self.try_write_journal() {
            Box::pin(sleep(JOURNAL_WAIT)).await;
        }
        Ok(())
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
}

impl<H: Host, J: Journal> Request<'_, H, J> {
    async fn decide(mut self) -> Admitted {
        if let Verdict::Final(result) = self.judge(false) {
            return result;
        }
        let (ledger, serves_anyway) = (self.ledger, self.limits.prefers_serving());
        let may_wait = !(serves_anyway && ledger.is_cut_off());
        let room = may_wait.then(|| ledger.book.lock().join(self.slot, self.amount)).flatten();
        if let Some(room) = room {
            self.is_waiting = true;
            self.limits.metrics.waited();
            for _ in 0..=MAX_EXTENSIONS {
                let settled = ledger.book.lock().settled;
                match timeout(WAIT + WAIT_COMMITS * ledger.host.delay(), self.wait(&room)).await {
                    Ok(result) => return result,
                    Err(_) if ledger.book.lock().settled == settled => break,
                    Err(_) => {}
                }
            }
        }
        match self.judge(true) {
            Verdict::Final(result) => result,
            Verdict::Wait | Verdict::Lease | Verdict::Recall => Err(Denied::Unknown),
        }
    }

    async fn wait(&mut self, room: &WaitingRoom) -> Admitted {
        let (ledger, mut turn) = (self.ledger, None);
        loop {
            let changed = room.changed.notified();
            let has_progressed = match (self.judge(false), turn.take()) {
                (Verdict::Final(result), _) => return result,
                (Verdict::Wait, _) => false,
                (Verdict::Lease, Some(_turn)) => self.lease().await,
                (Verdict::Recall, Some(_turn)) => self.recall().await,
                (_, None) => {
                    turn = Some(room.turn.lock().await);
                    true
                }
            };
            if !has_progressed {
                ledger.signals.urgent.notify_one();
                changed.await;
            }
        }
    }

    /// Enlarges the key's lease in a commit of its own. A report with many keys would keep conflicting
    /// with the leases of nodes before 0.5.0. Returns `false` if a report is needed after all.
    async fn lease(&self) -> bool {
        let Self { ledger, slot, .. } = *self;
        let edit = ledger.with_book(|book, documents| book.larger_lease(documents, slot));
        let is_available = match edit {
            None => false,
            Some(edit) => match ledger.host.commit(edit).await {
                Err(Error::Conflict { .. }) => ledger.host.fresh().await.is_ok(),
                result => result.is_ok(),
            },
        };
        ledger.book.lock().end_lease(slot, is_available);
        is_available
    }

    /// Has nodes before 0.5.0 return tokens, or confirms that they have none. Returns `false` without a
    /// majority.
    async fn recall(&self) -> bool {
        let Self { ledger, slot, limits, .. } = *self;
        let key = ledger.book.lock().names(slot).1.clone();
        let is_returning = ledger.host.recall(&limits.plan.id, &key).await;
        let is_fresh = ledger.host.fresh().await.is_ok();
        ledger.with_book(|book, documents| {
            book.key_changed(limits.plan.id.as_str(), key.as_str());
            let is_exhausted = book.refresh(documents, slot).obtainable < Some(self.amount);
            if let Some(permit) = book.permit(slot) {
                permit.is_confirmed = is_exhausted && is_fresh && !is_returning;
            }
        });
        is_fresh
    }

    /// Admits or rejects the request if that is possible now. `is_late` says that it cannot wait.
    fn judge(&mut self, is_late: bool) -> Verdict {
        let Self { ledger, slot, amount, limits, .. } = *self;
        ledger.with_book(|book, documents| {
            let (permit, (plan, key)) = (book.refresh(documents, slot), book.names(slot));
            if self.is_waiting && !documents.exists(&keys::usage_plan_key(plan, key)) {
                return Verdict::Final(Err(Denied::Gone));
            }
            if book.admit(slot, amount, self.is_waiting, || ledger.calendar.today()) {
                if std::mem::take(&mut self.is_waiting) && book.leave(slot, amount) {
                    limits.metrics.leased();
                }
                return Verdict::Final(Ok(book.writes));
            }
            if book.is_closed() {
                return Verdict::Final(Err(Denied::Unknown));
            }
            if (is_late || book.members.leader.is_none())
                && limits.prefers_serving()
                && !permit.is_spent
            {
                book.count(slot, ledger.calendar.today(), amount);
                return Verdict::Final(Ok(book.writes));
            }
            if permit.obtainable.is_none_or(|obtainable| obtainable >= amount) {
                return if book.members.is_mixed { Verdict::Lease } else { Verdict::Wait };
            }
            if !permit.is_confirmed && book.members.is_mixed {
                return Verdict::Recall;
            }
            if let Some(permit) = book.permit(slot).filter(|permit| !permit.is_confirmed) {
                permit.is_confirmed = true;
                limits.metrics.stranded(permit.withheld);
            }
            Verdict::Final(Err(Denied::Quota))
        })
    }
}

impl<H, J> Drop for Request<'_, H, J> {
    fn drop(&mut self) {
        if self.is_waiting {
            self.ledger.book.lock().leave(self.slot, self.amount);
        }
    }
}
