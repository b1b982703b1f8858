//! A node's book at work: it follows the catalog, writes the journal, and delivers reports.
//!
//! The book is locked after the catalog or the journal, never before.

mod admission;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::OwnedMutexGuard;
use tokio::time::{Instant, sleep, sleep_until, timeout, timeout_at};

use super::book::{Book, Signals, Slot};
use super::bookkeeper::Bookkeeper;
use super::journal::{Journal, Recovered};
use crate::usage::days::calendar::Calendar;
use crate::usage::days::open_day;
use crate::usage::host::Host;
use crate::usage::report::Report;
pub use admission::Denied;
pub(crate) use admission::Unwritten;
use turnpike_catalog::Documents;
use turnpike_model::id::{ApiKeyId, UsagePlanId};

/// Interval between regular reports.
const REPORT_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum interval between a node's reports, for each member up to [`MAX_PACED`].
const URGENT_INTERVAL: Duration = Duration::from_millis(4);
const MAX_PACED: usize = 50;
/// Delay before a report is sent again.
const RETRY_DELAY: Duration = Duration::from_millis(100);
/// Time without a receipt after which the node counts as cut off, on a local network.
const CUT_OFF_AFTER: Duration = Duration::from_secs(2);
/// Time that a node waits for the costs of its requests in flight before it gives up its seat.
const RESERVES_WAIT: Duration = Duration::from_secs(2);
/// Time that a start or a stop waits for each of its reports, and for all of them.
const REPORT_TIMEOUTS: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(20));

/// Counts the requests of all plans on one node.
pub(crate) struct Ledger<H, J> {
    pub(crate) host: H,
    pub(crate) calendar: Calendar,
    book: Mutex<Book>,
    signals: Arc<Signals>,
    /// The journal and a buffer for its entries; `None` after [`Ledger::close`].
    journal: Mutex<Option<(J, Vec<u8>)>>,
    /// Number of the book's writes that are complete.
    written: AtomicU64,
    /// Whether the last wait for the journal has timed out.
    is_stalled: AtomicBool,
    bookkeeper: Bookkeeper,
}

impl<H: Host, J: Journal> Ledger<H, J> {
    pub(crate) fn new(host: H, calendar: Calendar, journal: J, recovered: &Recovered) -> Self {
        let mut book = Book::restore(host.node(), recovered, host.random());
        book.set_members(host.members());
        let ledger = Self {
            host,
            calendar,
            signals: Arc::clone(&book.signals),
            book: Mutex::new(book),
            journal: Mutex::new(Some((journal, Vec::new()))),
            written: AtomicU64::new(0),
            bookkeeper: Bookkeeper::default(),
            is_stalled: AtomicBool::new(false),
        };
        ledger.write_journal();
        ledger.changed(None);
        ledger
    }

    /// Sends this node's reports, and records those that it receives. Never returns.
    pub(crate) async fn run(&self) {
        tokio::join!(self.send_reports(), self.bookkeeper.run(&self.host));
    }

    /// Follows the members. Call this several times a second.
    pub(crate) fn tick(&self) {
        let members = self.host.members();
        let mut book = self.book.lock();
        if members != book.members && members.leader == Some(self.host.node()) {
            self.bookkeeper.wake.notify_one();
        }
        book.set_members(members);
    }

    /// Follows the change of a document, or of any documents.
    pub(crate) fn changed(&self, name: Option<&str>) {
        let Some(name) = name else {
            open_day::follow(&self.host, &self.calendar);
            return self.with_book(|book, _| book.plans_changed(None));
        };
        let mut parts = name.split('/');
        match [(); 4].map(|()| parts.next().unwrap_or_default()) {
            ["openday", ..] | ["usage", "@seats", ..] => self.changed(None),
            ["usageplans", plan, "", _] | ["usage", plan, "@allowances", _] => {
                self.book.lock().plans_changed(Some(UsagePlanId::new(plan)));
            }
            ["usage", _receipt, "", _] => self.with_book(|_, _| {}),
            ["usage", plan, key, "@leases"] => {
                self.with_book(|book, documents| book.leases_changed(documents, plan, key));
            }
            ["usage", plan, key, _] => self.book.lock().key_changed(plan, key),
            ["usageplans", plan, "keys", key] => self.book.lock().membership_changed(plan, key),
            _ => {}
        }
    }

    /// Starts to use a key. The slot is valid until [`Ledger::release`].
    pub(crate) fn open(&self, plan: &UsagePlanId, key: &ApiKeyId) -> Slot {
        self.book.lock().open(plan, key)
    }

    pub(crate) fn release(&self, slot: Slot) {
        self.book.lock().release(slot);
    }

    /// Gives up the leases of a plan that are idle, or no longer needed.
    pub(crate) fn review(&self, plan: &UsagePlanId) {
        self.with_book(|book, documents| book.review(documents, plan));
    }

    /// The plans that need reviews.
    pub(crate) fn plans_with_leases(&self) -> Vec<UsagePlanId> {
        self.book.lock().plans_with_leases()
    }

    /// The number of a plan's keys in use, the unspent amount of their leases, and the node's reports.
    pub(crate) fn totals(&self, plan: &UsagePlanId) -> ((usize, u64), u64) {
        let book = self.book.lock();
        (book.totals(plan), book.settled)
    }

    /// Whether the pending report is overdue.
    pub(crate) fn is_cut_off(&self) -> bool {
        let since = self.book.lock().pending().map(|(_, since)| since);
        since.is_some_and(|since| since.elapsed() > CUT_OFF_AFTER + 2 * self.host.delay())
    }

    /// Records another node's report.
    pub(crate) async fn receive(&self, report: Report) {
        self.bookkeeper.submit(Arc::new(report)).await;
    }

    /// Keeps this node from recording reports, so that another writer of usage has no conflict.
    pub(crate) async fn pause_bookkeeper(&self) -> OwnedMutexGuard<()> {
        Arc::clone(&self.bookkeeper.turn).lock_owned().await
    }

    /// Waits until the counts of these keys are committed.
    pub(crate) async fn flush(&self, plan: &UsagePlanId, keys: &[ApiKeyId]) {
        let tickets = self.with_book(|book, _| {
            Vec::from_iter(keys.iter().filter_map(|key| book.flush(plan, key)))
        });
        self.until(|book| !tickets.iter().any(|ticket| book.is_queued(*ticket))).await;
    }

    /// Waits until the urgent counts are committed. They include the keys that have left their plans,
    /// which a reader finds only by their counts.
    pub(crate) async fn flush_urgent(&self) {
        let (through, tickets) = self.book.lock().urgent_tickets();
        self.until(|book| book.has_reported_through(through)).await;
        self.until(|book| !tickets.iter().any(|ticket| book.is_queued(*ticket))).await;
    }

    /// Waits until everything that was admitted before this call is committed.
    pub(crate) async fn flush_all(&self) {
        let last = self.book.lock().flush_all();
        self.until(|book| book.has_reported_through(last)).await;
    }

    /// Waits until a starting node has its allowances, if there is a majority.
    pub(crate) async fn ready(&self) {
        self.report_until(Book::is_ready).await;
    }

    /// Admits nothing until [`Ledger::resume`], and reports everything if there is a majority. Returns
    /// whether the node has given up its seat.
    pub(crate) async fn suspend(&self) -> bool {
        self.book.lock().close();
        let _ = timeout(RESERVES_WAIT, self.until(|book| book.reserves == 0)).await;
        let mut has_left = self.book.lock().has_left();
        // Without a majority, the next process would be bound by a last report that nobody can record.
        let within = CUT_OFF_AFTER + 2 * self.host.delay();
        if !has_left && matches!(timeout(within, self.host.fresh()).await, Ok(Ok(()))) {
            self.book.lock().leave_seat();
            has_left = self.report_until(Book::has_left).await;
        }
        has_left
    }

    /// Ends one completed [`Ledger::suspend`].
    pub(crate) fn resume(&self) {
        self.book.lock().reopen();
    }

    /// Suspends the ledger permanently, and closes the journal. Returns whether the node has given up its
    /// seat. Otherwise, the next process continues from the journal.
    pub(crate) async fn close(&self) -> bool {
        let has_left = self.suspend().await;
        self.maintain_journal();
        if let Some((mut journal, _)) = self.journal.lock().take() {
            journal.close();
        }
        has_left
    }

    /// Waits for a state while reports make progress. Returns whether it was reached.
    async fn report_until(&self, is_reached: fn(&Book) -> bool) -> bool {
        let deadline = Instant::now() + REPORT_TIMEOUTS.1;
        while !is_reached(&self.book.lock()) {
            let within = REPORT_TIMEOUTS.0 + 2 * self.host.delay();
            let settled = self.book.lock().settled;
            let progress = self.until(|book| book.settled != settled || is_reached(book));
            if timeout_at(deadline.min(Instant::now() + within), progress).await.is_err() {
                return false;
            }
        }
        true
    }

    async fn until(&self, is_reached: impl Fn(&Book) -> bool) {
        loop {
            let progress = self.signals.progress.notified();
            if is_reached(&self.book.lock()) {
                return;
            }
            progress.await;
        }
    }

    fn with_book<T>(&self, action: impl FnOnce(&mut Book, &Documents<'_>) -> T) -> T {
        self.host.read(|documents| {
            let mut book = self.book.lock();
            book.follow(documents);
            action(&mut book, documents)
        })
    }

    /// Writes the book's new entries. Returns `false` if the journal is closed.
    fn write_journal(&self) -> bool {
        self.write_to(&mut self.journal.lock())
    }

    fn write_to(&self, journal: &mut Option<(J, Vec<u8>)>) -> bool {
        let Some((journal, buffer)) = journal else { return false };
        let is_snapshot = self.book.lock().take_entries(buffer);
        if !buffer.is_empty() {
            journal.write(buffer, is_snapshot);
            buffer.clear();
        }
        self.written.fetch_add(1, Ordering::Release);
        true
    }

    fn maintain_journal(&self) {
        if self.journal.lock().as_ref().is_some_and(|(journal, _)| journal.needs_snapshot()) {
            self.book.lock().write_snapshot();
        }
        self.write_journal();
    }

    async fn send_reports(&self) {
        let (mut regular, mut maintained) = (Instant::now(), Instant::now());
        loop {
            let (now, number) = (Instant::now(), self.host.random());
            if now - maintained >= REPORT_INTERVAL {
                maintained = now;
                self.maintain_journal();
            }
            let (report, nodes) = self.with_book(|book, documents| {
                book.prepare(documents, now >= regular, number);
                if now >= regular || book.reports_all() {
                    regular = now + REPORT_INTERVAL;
                }
                (book.pending().map(|(report, _)| Arc::clone(report)), book.members.all.len())
            });
            let Some(report) = report.filter(|_| self.write_journal()) else {
                let _ = timeout_at(regular, self.signals.urgent.notified()).await;
                continue;
            };
            tokio::select! {
                biased;
                () = self.until(|book| book.pending().is_none()) => {}
                () = self.deliver(report) => {}
            }
            sleep_until(now + URGENT_INTERVAL * nodes.clamp(1, MAX_PACED) as u32).await;
        }
    }

    /// Makes one attempt to have the pending report recorded.
    async fn deliver(&self, report: Arc<Report>) {
        let members = self.host.members();
        if let Some(leader) = members.leader {
            if leader == self.host.node() || !self.host.send(leader, &report).await {
                let _ = timeout(REPORT_TIMEOUTS.1, self.bookkeeper.submit(report)).await;
            }
            if self.with_book(|book, _| book.pending().is_some()) && self.host.fresh().await.is_ok()
            {
                let seat = self.host.random();
                self.with_book(|book, documents| book.check_pending(documents, seat));
            }
        }
        sleep(RETRY_DELAY).await;
    }
}
