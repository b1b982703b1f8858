//! A simulated node: its replica of the catalog, its clock, its leases and its background tasks.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::{Duration, UNIX_EPOCH};

use rand::Rng;
use tokio::task::{AbortHandle, JoinHandle};
use tokio::time::{Instant, sleep};

use super::world::{CommitFate, World, unavailable, unknown};
use crate::usage::days::calendar::{Calendar, Reading};
use crate::usage::days::clocks::ClockReplies;
use crate::usage::days::open_day;
use crate::usage::lease_store::LeaseStore;
use crate::usage::quota::demand::{FEW_KEYS, REVIEW_INTERVAL};
use crate::usage::quota::leased_tokens::Taken;
use crate::usage::quota::leases::{Leases, revoke_tokens};
use crate::usage::quota::ledger::Ledger;
use crate::usage::quota::leftovers;
use crate::usage::quota::local_quota::LocalQuota;
use crate::usage::quota::round;
use crate::usage::quota::usage_changes::{Batch, UsageChange};
use turnpike_catalog::{Documents, Edit, TestCatalog, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_observe::clock::Clock;

/// Interval between comparisons of clocks.
const CLOCK_INTERVAL: Duration = Duration::from_secs(2);
/// Interval between checks of whether a comparison is due.
const CLOCK_POLL: Duration = Duration::from_millis(250);
/// Interval between rounds of leases.
const RENEWAL_INTERVAL: Duration = Duration::from_millis(30);

/// One process of a node, from start to end.
pub(super) struct Node {
    pub(super) id: u64,
    pub(super) leases: RefCell<Leases>,
    pub(super) quotas: Vec<Arc<LocalQuota>>,
    pub(super) calendar: Calendar,
    /// How far the machine's clock is ahead of the right time, in seconds.
    pub(super) clock_error: Arc<AtomicI64>,
    pub(super) is_cut_off: Cell<bool>,
    replica: RefCell<TestCatalog>,
    /// Number of proposals of the log that are applied to the replica.
    applied: Cell<usize>,
    numbers: Cell<u64>,
    tasks: RefCell<Vec<AbortHandle>>,
    is_gone: Cell<bool>,
}

/// The simulated cluster, as one node sees it.
pub(super) struct NodeStore {
    pub(super) world: Rc<World>,
    pub(super) node: Rc<Node>,
}

impl Node {
    /// Starts a process whose clock is ahead by `clock_error` seconds.
    pub(super) fn start(world: &Rc<World>, id: u64, clock_error: i64) -> Rc<Self> {
        let clock_error = Arc::new(AtomicI64::new(clock_error));
        let (offset, time) = (Arc::clone(&clock_error), world.time);
        let clock = Clock::from_fn(move || {
            let seconds = offset.load(Ordering::Relaxed);
            let right = UNIX_EPOCH + time.now();
            if seconds < 0 {
                right - Duration::from_secs(seconds.unsigned_abs())
            } else {
                right + Duration::from_secs(seconds.unsigned_abs())
            }
        });
        let quotas: Vec<_> = world
            .keys
            .iter()
            .map(|key| Arc::new(LocalQuota::new(key.clone(), Arc::clone(&world.limits))))
            .collect();
        let mut leases = Leases::default();
        leases.set_nodes(world.size);
        quotas.iter().for_each(|quota| leases.add(Arc::clone(quota)));
        // With these idle keys, every other node keeps reserves.
        for idle in 0..FEW_KEYS * (id % 2) as usize {
            leases.add(Arc::new(LocalQuota::new(
                ApiKeyId::new(format!("idle{idle}")),
                Arc::clone(&world.limits),
            )));
        }
        let node = Rc::new(Self {
            id,
            leases: RefCell::new(leases),
            quotas,
            calendar: Calendar::new(clock),
            clock_error,
            is_cut_off: Cell::new(false),
            replica: RefCell::default(),
            applied: Cell::new(0),
            numbers: Cell::new(world.random(|random| random.random())),
            tasks: RefCell::default(),
            is_gone: Cell::new(false),
        });
        node.follow(world);
        let store = || NodeStore { world: Rc::clone(world), node: Rc::clone(&node) };
        node.run(world, renew(store()));
        node.run(world, review(store()));
        node.run(world, replicate(store()));
        node.run(world, compare(store()));
        node.run(world, return_leftovers(store()));
        node
    }

    /// Runs a task that ends with the node.
    fn run<T: 'static>(
        &self,
        world: &Rc<World>,
        work: impl Future<Output = T> + 'static,
    ) -> JoinHandle<T> {
        let task = world.run(work);
        let mut tasks = self.tasks.borrow_mut();
        tasks.retain(|task| !task.is_finished());
        tasks.push(task.abort_handle());
        task
    }

    /// Ends all tasks at once. Tokens that the node holds are lost.
    pub(super) fn crash(&self) {
        self.is_gone.set(true);
        self.tasks.borrow().iter().for_each(AbortHandle::abort);
    }

    /// Takes tokens for requests. Returns how many there were.
    pub(super) fn spend(&self, key: usize, wanted: u64) -> u64 {
        let (quota, today) = (&self.quotas[key], self.calendar.open_day());
        for spent in 0..wanted {
            match quota.tokens.take(today) {
                Taken::Token => {}
                Taken::Low => self.leases.borrow_mut().want(Arc::clone(quota)),
                Taken::Nothing => {
                    if !quota.is_exhausted(today) {
                        self.leases.borrow_mut().want(Arc::clone(quota));
                    }
                    return spent;
                }
            }
        }
        wanted
    }

    /// Revokes all tokens, as a change of the plan does. The quota stays the same.
    pub(super) fn change_plan(&self) {
        self.leases
            .borrow_mut()
            .add_pending(self.quotas.iter().filter_map(revoke_tokens).collect());
    }

    /// Applies everything that the log has.
    pub(super) fn follow(&self, world: &World) {
        let log = world.log.borrow();
        for proposal in &log[self.applied.get()..] {
            // A proposal that conflicted is in the log too, and changes nothing on any replica.
            let _ = self.replica.borrow_mut().apply(proposal);
            self.quotas.iter().for_each(|quota| quota.reopen());
        }
        self.applied.set(log.len());
        let open = self.replica.borrow().read(|documents| documents.get(&keys::open_day()));
        self.calendar.open.set(open.expect("it can be read").map(|open| open.value));
    }
}

/// Takes leases, as the plan's actor does.
async fn renew(store: NodeStore) {
    loop {
        sleep(RENEWAL_INTERVAL).await;
        let node = &store.node;
        if node.leases.borrow().is_wanting() && node.calendar.is_settled() {
            let today = node.calendar.open_day();
            let requests = node.leases.borrow_mut().requests(today);
            round::renew(&store, &store.world.plan, requests, today).await;
            node.leases.borrow_mut().renewed();
        }
    }
}

/// Returns the leftovers of all earlier processes, even if they were returned before.
async fn return_leftovers(store: NodeStore) {
    let mut all = store.world.leftovers.borrow().get(&store.node.id).cloned().unwrap_or_default();
    all.sort_unstable();
    while !all.is_empty() && leftovers::record(&store, &all).await.is_err() {
        sleep(RENEWAL_INTERVAL).await;
    }
}

/// Gives back idle tokens, as the plan's actor does.
async fn review(store: NodeStore) {
    loop {
        sleep(REVIEW_INTERVAL).await;
        let changes = store.node.leases.borrow_mut().review(store.node.calendar.open_day());
        store.record(changes).await;
    }
}

/// Compares clocks and opens days, as the registry does.
async fn compare(store: NodeStore) {
    let mut compared: Option<Instant> = None;
    loop {
        let calendar = &store.node.calendar;
        if compared.is_none_or(|last| last.elapsed() >= CLOCK_INTERVAL) || calendar.is_doubtful() {
            let ahead = open_day::agree(&store, calendar).await;
            compared = ahead.ok().flatten().map(|_| Instant::now()).or(compared);
        }
        sleep(CLOCK_POLL).await;
    }
}

/// Applies the log now and then.
async fn replicate(store: NodeStore) {
    loop {
        let pause = store.world.random(|random| random.random_range(1..100));
        sleep(Duration::from_millis(pause)).await;
        if !store.node.is_cut_off.get() {
            store.node.follow(&store.world);
        }
    }
}

impl NodeStore {
    /// Records these changes, or the unfinished batch if there is one.
    pub(super) async fn record(&self, changes: Vec<UsageChange>) -> bool {
        let batch = self.node.leases.borrow_mut().begin_batch(changes, || self.unique_number());
        let Some(mut batch) = batch else { return false };
        let is_done = self.write(&mut batch).await;
        self.node.leases.borrow_mut().end_batch((!is_done).then_some(batch))
    }

    /// Gives back the tokens of a key that can be spared. Returns whether there were any.
    async fn give_back(&self, key: &ApiKeyId) -> bool {
        let is_returning = self.node.leases.borrow_mut().spare(key);
        let changes = self.node.leases.borrow_mut().take_pending();
        self.record(changes).await;
        is_returning
    }

    /// Shuts the node down: all tokens are given back.
    pub(super) async fn close(&self) {
        while !self.node.leases.borrow_mut().close() {
            sleep(Duration::from_millis(20)).await;
        }
        self.node.crash();
        let batches = self.node.leases.borrow_mut().last_batches(|| self.unique_number());
        Ledger { store: self, plan: &self.world.plan }.record_last(batches).await;
        let take = |quota| leftovers::take(self, &self.world.plan, quota);
        self.world
            .leftovers
            .borrow_mut()
            .entry(self.node.id)
            .or_default()
            .extend(self.node.quotas.iter().flat_map(take));
    }

    async fn write(&self, batch: &mut Batch) -> bool {
        Ledger { store: self, plan: &self.world.plan }.record(batch).await
    }

    async fn pause(&self, most: u64) {
        let pause = self.world.random(|random| random.random_range(0..most));
        sleep(Duration::from_millis(pause)).await;
    }
}

impl LeaseStore for NodeStore {
    fn node(&self) -> u64 {
        self.node.id
    }

    fn nodes(&self) -> u64 {
        self.world.size
    }

    fn unique_number(&self) -> u64 {
        let number = self.node.numbers.get();
        self.node.numbers.set(number.wrapping_add(1));
        number
    }

    fn read<T>(&self, look: impl FnOnce(&Documents<'_>) -> T) -> T {
        self.node.replica.borrow().read(look)
    }

    async fn fresh(&self) -> Result<(), turnpike_catalog::Error> {
        self.pause(10).await;
        if self.node.is_cut_off.get() {
            return Err(unavailable());
        }
        self.node.follow(&self.world);
        Ok(())
    }

    async fn commit(&self, edit: Edit) -> Result<u64, turnpike_catalog::Error> {
        let proposal = edit.propose()?;
        self.pause(20).await;
        match self.world.fate(&self.node) {
            CommitFate::Committed => {
                let result = self.world.append(&proposal);
                self.pause(20).await;
                if result.is_ok() {
                    self.node.follow(&self.world);
                }
                result
            }
            CommitFate::AnswerLost => {
                let _ = self.world.append(&proposal);
                self.pause(200).await;
                Err(unknown())
            }
            CommitFate::Late => {
                let world = Rc::clone(&self.world);
                let pause = world.random(|random| random.random_range(0..3000));
                // The commit is on its way, whatever becomes of the node.
                self.world.run(async move {
                    sleep(Duration::from_millis(pause)).await;
                    let _ = world.append(&proposal);
                });
                self.pause(200).await;
                Err(unknown())
            }
            CommitFate::Lost => {
                self.pause(200).await;
                Err(unknown())
            }
            CommitFate::Refused => Err(unavailable()),
        }
    }

    async fn recall(&self, _: &UsagePlanId, keys: &[&ApiKeyId]) -> bool {
        if self.node.is_cut_off.get() {
            return false;
        }
        let mut any = false;
        for other in self.world.others(&self.node) {
            for key in keys {
                self.pause(10).await;
                if other.is_gone.get() {
                    break;
                }
                // The other node does this whatever becomes of the one that asks.
                let store = NodeStore { world: Rc::clone(&self.world), node: Rc::clone(&other) };
                let key = (*key).clone();
                let given_back = other.run(&self.world, async move { store.give_back(&key).await });
                any |= given_back.await.unwrap_or(false);
            }
        }
        any
    }

    async fn ask_clocks(&self, reading: Reading) -> ClockReplies {
        let mut replies = ClockReplies { members: self.world.size as usize, ..Default::default() };
        if self.node.is_cut_off.get() {
            return replies;
        }
        for other in self.world.others(&self.node) {
            self.pause(5).await;
            let (theirs, day) = (other.calendar.read().now(), other.calendar.vote());
            replies.answers.push((theirs.cast_signed() - reading.now().cast_signed(), day));
        }
        self.pause(5).await;
        replies
    }
}
