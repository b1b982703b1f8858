//! A simulated process: the product's ledger with a replica, a network, a disk and a clock.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::Relaxed};
use std::task::{Context, Wake, Waker};
use std::time::{Duration, UNIX_EPOCH};

use futures_util::FutureExt;
use futures_util::future::join_all;
use tokio::sync::Notify;
use tokio::task::{AbortHandle, JoinHandle, spawn_local};
use tokio::time::{Instant, sleep, timeout};

use super::costs::OpenReserves;
use super::oracle::{Entry, Key, Origin};
use super::world::{KEYS, World, names};
use crate::usage::days::calendar::{Calendar, Reading};
use crate::usage::days::clocks::ClockReplies;
use crate::usage::days::open_day::{self, Voters};
use crate::usage::host::{Host, Members};
use crate::usage::quota::Slot;
use crate::usage::quota::journal::{Journal, Recovered};
use crate::usage::quota::ledger::{Denied, Ledger};
use crate::usage::report::Report;
use turnpike_catalog::{Documents, Edit, Error, TestCatalog};
use turnpike_model::rest::Measure;
use turnpike_observe::clock::Clock;

/// The largest error of a clock, in hours.
const MAX_ERROR: u64 = 48;

/// What outlasts a process.
#[derive(Default)]
pub(super) struct Disk {
    /// All writes to the journal, because a power cut can undo a snapshot too.
    pub(super) writes: Vec<Vec<u8>>,
    pub(super) snapshot: usize,
    pub(super) is_complete: bool,
    pub(super) is_closed: bool,
    pub(super) is_full: bool,
    /// Number of commits that the replica has.
    pub(super) applied: usize,
    /// The reports that the node has sent, which the network can repeat at any time.
    pub(super) sent: Vec<Report>,
}

impl Journal for Rc<RefCell<Disk>> {
    fn write(&mut self, entries: &[u8], is_snapshot: bool) {
        let disk = &mut *self.borrow_mut();
        disk.is_complete = !disk.is_full && (disk.is_complete || is_snapshot);
        disk.snapshot = if is_snapshot { disk.writes.len() } else { disk.snapshot };
        disk.writes.extend(disk.is_complete.then(|| entries.to_vec()));
        disk.is_closed = false;
    }

    fn needs_snapshot(&self) -> bool {
        !self.borrow().is_complete || self.borrow().writes.len() > self.borrow().snapshot + 30
    }

    fn close(&mut self) {
        self.borrow_mut().is_closed = true;
    }
}

pub(super) struct Node {
    pub(super) ledger: Ledger<Link, Rc<RefCell<Disk>>>,
    pub(super) slots: BTreeMap<Key, Slot>,
    pub(super) is_serving: Cell<bool>,
    pub(super) reserves: OpenReserves,
    /// The clock's error in hours, plus [`MAX_ERROR`].
    clock: Arc<AtomicU64>,
    /// Number of commits that the listener has passed to the ledger.
    heard: Cell<usize>,
    tasks: RefCell<Vec<AbortHandle>>,
}

/// The cluster, as one process sees it.
pub(super) struct Link {
    pub(super) id: u64,
    pub(super) world: Rc<World>,
    replica: RefCell<TestCatalog>,
    applied: Cell<usize>,
    changed: Notify,
    /// The members that were down when this node last had a majority.
    down: RefCell<Vec<u64>>,
}

impl Node {
    /// Starts a process in the order of `PlanRegistry::start`. Its replica may have fallen behind.
    pub(super) fn start(world: &Rc<World>, id: u64) {
        let disk = Rc::clone(world.disks.borrow_mut().entry(id).or_default());
        let (replica, applied, changed, down) = Default::default();
        let link = Link { id, world: Rc::clone(world), replica, applied, changed, down };
        link.apply(match disk.borrow().applied {
            0 => usize::MAX,
            applied => applied.saturating_sub(world.below(4) as usize).max(1),
        });
        let clock = Arc::new(AtomicU64::new(link.any_clock()));
        let (error, (start, time)) = (Arc::clone(&clock), world.start);
        let calendar = Calendar::new(Clock::from_fn(move || {
            UNIX_EPOCH + time + start.elapsed() + Duration::from_secs(3600 * error.load(Relaxed))
                - Duration::from_secs(3600 * MAX_ERROR)
        }));
        let (entries, is_complete) = (disk.borrow().writes.concat(), disk.borrow().is_complete);
        let ledger = Ledger::new(link, calendar, disk, &Recovered { entries, is_complete });
        let slots = KEYS.map(|key| (key, ledger.open(&names(key).0, &names(key).1))).into();
        let (is_serving, reserves, heard, tasks) = Default::default();
        let node = Rc::new(Self { ledger, slots, is_serving, reserves, clock, heard, tasks });
        world.nodes.borrow_mut().insert(id, Rc::clone(&node));
        node.spawn(async |node| node.ledger.run().await);
        node.spawn(async |node| node.ledger.host.replicate().await);
        node.spawn(Self::tick);
        node.spawn(async |node| {
            if node.ledger.host.members().leader.is_some() {
                let _ = open_day::agree(&node.ledger.host, &node.ledger.calendar).await;
                node.ledger.changed(None);
                node.ledger.ready().await;
            } else {
                let Link { id, world, .. } = &node.ledger.host;
                world.oracle.borrow_mut().started_alone.insert(*id);
            }
            node.is_serving.set(true);
            node.listen().await;
        });
    }

    /// Runs a task that ends with the process.
    pub(super) fn spawn<F: Future + 'static>(
        self: &Rc<Self>,
        work: impl FnOnce(Rc<Self>) -> F,
    ) -> JoinHandle<F::Output> {
        let task = spawn_local(work(Rc::clone(self)));
        self.tasks.borrow_mut().push(task.abort_handle());
        task
    }

    async fn tick(self: Rc<Self>) {
        for tick in 1..=u32::MAX {
            self.ledger.tick();
            if tick % 4 == 0 {
                let mut plans = self.ledger.plans_with_leases();
                plans.sort();
                plans.iter().for_each(|plan| self.ledger.review(plan));
            }
            if tick % 16 == 0 || self.ledger.calendar.is_doubtful() {
                let _ = open_day::agree(&self.ledger.host, &self.ledger.calendar).await;
            }
            sleep(Duration::from_millis(250)).await;
        }
    }

    async fn listen(&self) {
        let Link { world, applied, changed, .. } = &self.ledger.host;
        loop {
            let first = self.heard.replace(applied.get());
            if first == 0 || world.strikes("reload") {
                self.ledger.changed(None);
            } else {
                let commits = &world.log.borrow()[first..applied.get()];
                let names = commits.iter().flat_map(|it| &it.1).flatten();
                names.for_each(|name| self.ledger.changed(Some(name)));
            }
            changed.notified().await;
            world.pause(if world.strikes("lagging listener") { 1000 } else { 3 }).await;
        }
    }

    /// Ends the process between a request's count and the journal's write.
    pub(super) fn kill(self: &Rc<Self>) {
        let Link { id, world, applied, .. } = &self.ledger.host;
        self.request(world.pick(&KEYS[..4]), 1).now_or_never();
        self.tasks.take().iter().for_each(AbortHandle::abort);
        self.forget_reserves(|_| true);
        world.nodes.borrow_mut().remove(id);
        let disk = &world.disks.borrow()[id];
        disk.borrow_mut().applied = applied.get();
        world.oracle.borrow_mut().losses.extend((!disk.borrow().is_complete).then_some(*id));
    }

    pub(super) fn stop(self: &Rc<Self>) {
        self.is_serving.set(false);
        self.spawn(async |node| {
            let has_left = node.ledger.close().await;
            node.ledger.host.world.note(if has_left { "stop" } else { "stop without a majority" });
            node.kill();
        });
    }

    /// Prepares for a removal that does not happen.
    pub(super) fn suspend(self: &Rc<Self>) {
        self.spawn(async |node| {
            node.ledger.suspend().await;
            node.ledger.host.world.pause(1000).await;
            node.ledger.resume();
        });
    }

    pub(super) fn receive(self: &Rc<Self>, reports: Vec<Report>) -> JoinHandle<()> {
        self.spawn(async |node| {
            let world = &node.ledger.host.world;
            world.pause(if world.strikes("late report") { 3000 } else { 1 }).await;
            for report in reports {
                node.ledger.receive(report).await;
            }
        })
    }

    pub(super) fn set_clock(&self) {
        self.clock.store(self.ledger.host.any_clock(), Relaxed);
        if self.clock.load(Relaxed) < MAX_ERROR {
            self.ledger.calendar.suspend(Duration::from_secs(3600));
        }
    }

    pub(super) fn flush(self: &Rc<Self>, key: Key) {
        let (plan, key) = names(key);
        self.spawn(async move |node| node.ledger.flush(&plan, &[key]).await);
    }

    /// Sends requests in one turn of the event loop. Their callers leave after `patience`.
    pub(super) fn burst(
        self: &Rc<Self>,
        key: Key,
        amounts: Vec<u64>,
        patience: Duration,
    ) -> JoinHandle<()> {
        self.spawn(async move |node| {
            let Link { id, world, .. } = &node.ledger.host;
            let sum = amounts.iter().sum::<u64>();
            let mut all =
                pin!(in_whole_turns(join_all(amounts.iter().map(|it| node.request(key, *it)))));
            if all.as_mut().now_or_never().is_none() {
                let add = |change| world.oracle.borrow_mut().occupy(key, *id, change);
                add(sum.cast_signed());
                world.note(timeout(patience, all).await.map_or("cancelled wait", |_| "wait"));
                add(-sum.cast_signed());
            }
        })
    }

    async fn request(self: &Rc<Self>, key: Key, amount: u64) {
        let Link { id, world, .. } = &self.ledger.host;
        let (limits, start) = (&world.plans[key.0], Instant::now());
        let result = match limits.measure {
            Measure::Requests => (self.ledger.spend(self.slots[&key], amount, limits).await)
                .map(|()| _ = self.note_admission(key, amount, Entry::Count)),
            Measure::Units => self.request_with_cost(key, amount).await,
        };
        let is_calm = !world.is_stormy.get() && self.is_serving.get();
        if is_calm && matches!(result, Err(Denied::Unknown | Denied::Gone)) {
            panic!(
                "undecided without a fault: node {id}, {key:?}, {amount}, {:?}",
                start.elapsed()
            );
        }
    }

    /// Has the oracle judge an amount that this node has just admitted.
    pub(super) fn note_admission(&self, key: Key, amount: u64, entry: Entry) -> Origin {
        let Link { id, world, applied, .. } = &self.ledger.host;
        let view = (*id, (self.heard.get(), applied.get()), self.ledger.calendar.today());
        let may_exceed =
            world.plans[key.0].prefers_serving() && world.events.borrow().contains_key("storm");
        world.note("admitted");
        world.oracle.borrow_mut().admit(view, (key, amount, entry), may_exceed)
    }
}

/// Polls requests again until they stop waking themselves. Nothing then happens between a request's
/// count and its result, so the oracle knows exactly which requests were admitted.
async fn in_whole_turns<T>(requests: impl Future<Output = T>) -> T {
    struct Flag(AtomicBool, Waker);
    impl Wake for Flag {
        fn wake(self: Arc<Self>) {
            self.0.store(true, Relaxed);
            self.1.wake_by_ref();
        }
    }
    let mut requests = pin!(requests);
    poll_fn(|context| {
        let flag = Arc::new(Flag(AtomicBool::new(false), context.waker().clone()));
        loop {
            let result =
                requests.as_mut().poll(&mut Context::from_waker(&Arc::clone(&flag).into()));
            if result.is_ready() || !flag.0.swap(false, Relaxed) {
                return result;
            }
        }
    })
    .await
}

impl Link {
    /// A value for [`Node::clock`]. Only learners and a minority of the voters have wrong clocks.
    fn any_clock(&self) -> u64 {
        let is_right = (self.world.voters.div_ceil(2)..=self.world.voters).contains(&self.id);
        if is_right { MAX_ERROR } else { self.world.pick(&[0, 24, 47, 48, 48, 48, 50, 72, 96]) }
    }

    fn apply(&self, count: usize) {
        for (proposal, _) in self.world.log.borrow()[self.applied.get()..].iter().take(count) {
            let _ = self.replica.borrow_mut().apply(proposal);
            self.applied.set(self.applied.get() + 1);
            self.changed.notify_one();
        }
    }

    async fn replicate(&self) {
        let world = &self.world;
        loop {
            if self.applied.get() == world.log.borrow().len() || !world.has_majority(self.id) {
                world.appended.notified().await;
                continue;
            }
            let end = world.log.borrow().len();
            world.pause(if world.strikes("lagging replica") { 1500 } else { 10 }).await;
            self.apply(end.saturating_sub(self.applied.get()));
        }
    }

    /// Sends or receives one message.
    async fn travel(&self) -> Result<(), Error> {
        self.world.pause(8).await;
        if self.world.has_majority(self.id) && !self.world.strikes("lost message") {
            return Ok(());
        }
        self.world.pause(300).await;
        Err(no_reply())
    }
}

fn no_reply() -> Error {
    Error::Unknown(Arc::new(std::io::Error::other("simulated")))
}

impl Host for Link {
    fn node(&self) -> u64 {
        self.id
    }

    fn members(&self) -> Members {
        let (world, applied) = (&self.world, self.applied.get());
        let rules = world.oracle.borrow().rules(applied, applied)[0].clone();
        let leader = world.leader.get().filter(|_| world.has_majority(self.id));
        let all = Some(rules.members).filter(|all| all.contains(&self.id)).unwrap_or_default();
        let serves = |id| world.is_up(id) && world.node(id).is_some_and(|it| it.is_serving.get());
        if leader.is_some() {
            self.down.replace(all.iter().copied().filter(|id| !serves(*id)).collect());
        }
        let down = self.down.borrow().clone();
        world.oracle.borrow_mut().were_down.extend(&down);
        Members { all, down, leader, is_voter: self.id <= world.voters }
    }

    fn random(&self) -> u64 {
        self.world.below(u64::MAX)
    }

    fn delay(&self) -> Duration {
        Duration::ZERO
    }

    fn read<T>(&self, look: impl FnOnce(&Documents<'_>) -> T) -> T {
        self.replica.borrow().read(look)
    }

    async fn fresh(&self) -> Result<(), Error> {
        let end = self.world.log.borrow().len();
        self.travel().await.map(|()| self.apply(end.saturating_sub(self.applied.get())))
    }

    async fn commit(&self, edit: Edit) -> Result<u64, Error> {
        self.travel().await?;
        if self.world.strikes("late commit") {
            let world = Rc::clone(&self.world);
            spawn_local(async move { world.pause(3000).map(|()| world.append(edit)).await });
            return Err(no_reply());
        }
        let result = self.world.append(edit);
        self.fresh().await.and(result)
    }

    async fn send(&self, to: u64, report: &Report) -> bool {
        let Some(node) = self.travel().await.ok().and(self.world.node(to)) else { return false };
        let needs_deduction = self.world.has_deductions && self.world.below(2) == 0;
        if needs_deduction {
            self.world.note("deduction");
        }
        let report = Report { needs_deduction, ..report.clone() };
        self.world.disks.borrow()[&self.id].borrow_mut().sent.push(report.clone());
        let reply = node.receive(vec![report]);
        matches!(timeout(Duration::from_secs(1), reply).await, Ok(Ok(())))
            && self.travel().await.is_ok()
    }
}

impl Voters for Link {
    async fn ask_clocks(&self, reading: Reading) -> ClockReplies {
        let world = &self.world;
        world.pause(10).await;
        let asked = (1..=world.voters)
            .filter(|id| *id != self.id && world.is_up(*id) && world.is_up(self.id));
        let answers = Vec::from_iter(asked.map(|id| {
            let ask = |it: Rc<Node>| (it.ledger.calendar.read().now(), it.ledger.calendar.vote());
            let (time, day) =
                world.node(id).map_or((world.now().as_nanos() as u64, world.today()), ask);
            (time.cast_signed() - reading.now().cast_signed(), day)
        }));
        ClockReplies { answers, members: world.voters as usize, is_learner: self.id > world.voters }
    }
}
