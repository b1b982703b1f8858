//! The simulated world: the log, the faults, and the requests that passed.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;
use std::panic::{AssertUnwindSafe, resume_unwind};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures_util::FutureExt;
use rand::rngs::StdRng;
use rand::{Rng, SeedableRng};
use time::{Date, Duration};
use tokio::sync::Notify;
use tokio::task::{JoinHandle, spawn_local};
use tokio::time::Instant;

use super::node::{Node, NodeStore};
use crate::usage::limits::{Limits, trial_plan};
use crate::usage::quota::leftovers::Leftover;
use turnpike_catalog::{Edit, Proposal, TestCatalog, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::usage::{Record, Window};
use turnpike_model::rest::{Quota, QuotaPeriod, UsagePlanKey};

/// The end of a day, a week and a month, as time since 1970.
const MIDNIGHT: std::time::Duration = std::time::Duration::from_secs(1_793_491_200);

/// The faults of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Faults {
    /// Nodes are restarted, answers get lost, clocks are set.
    Mild,
    /// In addition nodes crash and are partitioned, and commits are applied after everybody has
    /// given them up.
    Severe,
}

/// The right time.
#[derive(Clone, Copy, Debug)]
pub(super) struct Time {
    began: Instant,
    begin: std::time::Duration,
}

impl Time {
    /// The time since 1970.
    pub(super) fn now(self) -> std::time::Duration {
        self.begin + self.began.elapsed()
    }

    fn today(self) -> u32 {
        (self.now().as_secs() / 86_400) as u32
    }
}

/// What happens to a commit.
#[derive(Clone, Copy, Debug)]
pub(super) enum CommitFate {
    Committed,
    AnswerLost,
    Late,
    Lost,
    Refused,
}

/// How often each kind of event has happened.
#[derive(Debug, Default)]
pub(super) struct Coverage {
    let_through: u64,
    conflicts: u64,
    unknown: u64,
    crashes: u64,
    partitions: u64,
    clock_steps: u64,
    wrong_clocks: u64,
    suspensions: u64,
    changes: u64,
    days: u64,
    shutdowns: u64,
}

impl Coverage {
    pub(super) fn add(&mut self, other: &Self) {
        self.let_through += other.let_through;
        self.conflicts += other.conflicts;
        self.unknown += other.unknown;
        self.crashes += other.crashes;
        self.partitions += other.partitions;
        self.clock_steps += other.clock_steps;
        self.wrong_clocks += other.wrong_clocks;
        self.suspensions += other.suspensions;
        self.changes += other.changes;
        self.days += other.days;
        self.shutdowns += other.shutdowns;
    }

    /// Whether every kind of event has happened.
    pub(super) fn is_all(&self) -> bool {
        let events = [
            self.let_through,
            self.conflicts,
            self.unknown,
            self.crashes,
            self.partitions,
            self.shutdowns,
        ];
        let times =
            [self.clock_steps, self.wrong_clocks, self.suspensions, self.changes, self.days];
        events.iter().chain(&times).all(|count| *count > 0)
    }
}

pub(super) struct World {
    random: RefCell<StdRng>,
    pub(super) time: Time,
    /// Nodes whose clocks may be wrong: a minority, which may include the leader.
    faulty_clocks: RangeInclusive<u64>,
    pub(super) faults: Faults,
    pub(super) size: u64,
    pub(super) plan: UsagePlanId,
    pub(super) keys: Vec<ApiKeyId>,
    pub(super) limits: Arc<Limits>,
    /// All proposals in their order, including those that conflicted.
    pub(super) log: RefCell<Vec<Proposal>>,
    /// The file of each node.
    pub(super) leftovers: RefCell<BTreeMap<u64, Vec<Leftover>>>,
    catalog: RefCell<TestCatalog>,
    nodes: RefCell<Vec<Option<Rc<Node>>>>,
    /// Nodes that are shutting down.
    ending: RefCell<BTreeSet<u64>>,
    /// Requests that passed, by key and day.
    spent: RefCell<BTreeMap<(usize, u32), u64>>,
    /// Number of leases that may be lost: those of nodes that crashed, and those that were
    /// committed after the node had given them up.
    losses: Cell<u64>,
    coverage: RefCell<Coverage>,
    /// Notified when a task has panicked.
    task_failed: Notify,
}

impl World {
    pub(super) fn new(seed: u64) -> Rc<Self> {
        let mut random = StdRng::seed_from_u64(seed);
        let faults = if random.random_bool(0.4) { Faults::Mild } else { Faults::Severe };
        let size: u64 = if random.random_bool(0.5) { 3 } else { 5 };
        let period =
            [QuotaPeriod::Day, QuotaPeriod::Week, QuotaPeriod::Month][random.random_range(0..3)];
        let limit = [0, 1, 7, 100, 500, 3000][random.random_range(0..6)];
        let quota = Quota { limit, offset: 0, period, since: 0 };
        let plan = trial_plan(quota);
        let keys = (0..random.random_range(1..=3))
            .map(|number| ApiKeyId::new(format!("key{number}")))
            .collect();
        let before = std::time::Duration::from_millis(random.random_range(1..40_000));
        let time = Time { began: Instant::now(), begin: MIDNIGHT - before };
        // Any nodes, but the same ones throughout a run.
        let first = random.random_range(1..=size.div_ceil(2) + 1);
        let world = Rc::new(Self {
            random: RefCell::new(random),
            time,
            faulty_clocks: first..=first + (size - 1) / 2 - 1,
            faults,
            size,
            plan: plan.id.clone(),
            keys,
            limits: Arc::new(Limits::new(plan.clone())),
            log: RefCell::default(),
            leftovers: RefCell::default(),
            catalog: RefCell::default(),
            nodes: RefCell::default(),
            ending: RefCell::default(),
            spent: RefCell::default(),
            losses: Cell::new(0),
            coverage: RefCell::default(),
            task_failed: Notify::new(),
        });
        let join = |edit: Edit, key: &ApiKeyId| {
            edit.create(&keys::usage_plan_key(&plan.id, key), &UsagePlanKey { key: key.clone() })
        };
        let result = (world.keys.iter().fold(Edit::new(), join))
            .create(&keys::usage_plan(&plan.id), &plan)
            .propose()
            .and_then(|edit| world.append(&edit));
        result.expect("the plan is created");
        let nodes: Vec<_> = (1..=size).map(|id| Some(world.start(id))).collect();
        *world.nodes.borrow_mut() = nodes;
        world
    }

    /// Runs a task in the background. If a check fails in it, the run fails.
    pub(super) fn run<T: 'static>(
        self: &Rc<Self>,
        work: impl Future<Output = T> + 'static,
    ) -> JoinHandle<T> {
        let world = Rc::clone(self);
        spawn_local(async move {
            AssertUnwindSafe(work).catch_unwind().await.unwrap_or_else(|failed| {
                world.task_failed.notify_one();
                resume_unwind(failed)
            })
        })
    }

    /// Waits until a task has panicked.
    pub(super) async fn task_failed(&self) {
        self.task_failed.notified().await;
    }

    pub(super) fn random<T>(&self, throw: impl FnOnce(&mut StdRng) -> T) -> T {
        throw(&mut self.random.borrow_mut())
    }

    pub(super) fn coverage(&self) -> Coverage {
        let let_through = self.spent.borrow().values().sum();
        let midnights = u64::from(self.time.now() > MIDNIGHT && self.is_right());
        Coverage { let_through, days: midnights, ..self.coverage.take() }
    }

    /// Appends a proposal to the log and applies it.
    pub(super) fn append(&self, proposal: &Proposal) -> Result<u64, turnpike_catalog::Error> {
        let before = self.used();
        let result = self.catalog.borrow_mut().apply(proposal);
        self.log.borrow_mut().push(proposal.clone());
        for ((key, day), used) in self.used() {
            let more = used - before.get(&(key, day)).copied().unwrap_or_default().min(used);
            assert!(
                more == 0 || Some(day) == self.open_day(),
                "a lease of day {day}, {:?} is open",
                self.open_day()
            );
        }
        if result.is_err() {
            self.coverage.borrow_mut().conflicts += 1;
        }
        self.check();
        result
    }

    /// Decides what happens to a commit of this node.
    pub(super) fn fate(&self, node: &Node) -> CommitFate {
        let dice = self.random(|random| random.random_range(0..100));
        let fate = match (node.is_cut_off.get(), self.faults, dice) {
            (true, _, 0..50) => CommitFate::Refused,
            (true, ..) => CommitFate::Lost,
            (false, _, 0..4) => CommitFate::AnswerLost,
            (false, Faults::Severe, 4..8) => CommitFate::Late,
            (false, Faults::Severe, 8..12) => CommitFate::Lost,
            (false, Faults::Severe, 12..14) => CommitFate::Refused,
            (false, ..) => CommitFate::Committed,
        };
        if matches!(fate, CommitFate::AnswerLost | CommitFate::Late | CommitFate::Lost) {
            self.coverage.borrow_mut().unknown += 1;
        }
        if matches!(fate, CommitFate::Late) {
            self.losses.set(self.losses.get() + 1);
        }
        fate
    }

    fn live(&self) -> Vec<Rc<Node>> {
        self.nodes.borrow().iter().flatten().cloned().collect()
    }

    /// The nodes that this one can reach.
    pub(super) fn others(&self, node: &Node) -> Vec<Rc<Node>> {
        self.live()
            .into_iter()
            .filter(|other| other.id != node.id && !other.is_cut_off.get())
            .collect()
    }

    /// Starts a node, with a clock that may be wrong.
    fn start(self: &Rc<Self>, id: u64) -> Rc<Node> {
        let is_wrong =
            self.faulty_clocks.contains(&id) && self.random(|random| random.random_bool(0.5));
        let clock_error = if is_wrong { self.clock_error() } else { 0 };
        self.coverage.borrow_mut().wrong_clocks += u64::from(clock_error != 0);
        Node::start(self, id, clock_error)
    }

    /// A random error of a clock, in seconds: some hours or some days.
    fn clock_error(&self) -> i64 {
        self.random(|random| {
            random.random_range(-2..=2) * if random.random_bool(0.5) { 3600 } else { 86_400 }
        })
    }

    /// The day whose quotas are open.
    fn open_day(&self) -> Option<u32> {
        let open = self.catalog.borrow().read(|documents| documents.get(&keys::open_day()));
        open.expect("it can be read").map(|open| open.value.day)
    }

    /// Recorded usage of all days that a clock may say.
    fn used(&self) -> BTreeMap<(usize, u32), u64> {
        let today = self.time.today();
        let mut all = BTreeMap::new();
        for key in 0..self.keys.len() {
            let window = Window { first: date(today - 3), last: date(today + 3) };
            let record = self.record(key, window);
            all.extend((today - 3..=today + 3).map(|day| ((key, day), record.day(date(day)).used)));
        }
        all
    }

    /// Whether the open day is the right one. For a moment after midnight it is not.
    pub(super) fn is_right(&self) -> bool {
        self.open_day() == Some(self.time.today())
    }

    /// Sends requests to one node.
    pub(super) fn demand(self: &Rc<Self>) {
        let nodes = self.live();
        if nodes.is_empty() {
            return;
        }
        let (at, key, wanted) = self.random(|random| {
            (
                random.random_range(0..nodes.len()),
                random.random_range(0..self.keys.len()),
                random.random_range(0..40),
            )
        });
        self.spend(&nodes[at], key, wanted);
    }

    /// Sends requests to all nodes.
    pub(super) fn demand_all(self: &Rc<Self>) {
        for node in self.live() {
            (0..self.keys.len()).for_each(|key| self.spend(&node, key, 50));
        }
    }

    fn spend(&self, node: &Node, key: usize, wanted: u64) {
        let spent = node.spend(key, wanted);
        if spent > 0 {
            *self.spent.borrow_mut().entry((key, node.calendar.open_day())).or_default() += spent;
        }
    }

    /// Injects a random fault, or none.
    pub(super) fn inject_fault(self: &Rc<Self>) {
        let (at, dice) = self.random(|random| {
            (random.random_range(0..self.size as usize), random.random_range(0..200))
        });
        let node = self.nodes.borrow()[at].clone();
        let is_severe = self.faults == Faults::Severe;
        match (node, dice) {
            (Some(node), 0..3) if is_severe => {
                node.crash();
                self.coverage.borrow_mut().crashes += 1;
                self.losses.set(self.losses.get() + 1);
                self.nodes.borrow_mut()[at] = None;
            }
            (Some(node), 3..7) if is_severe => {
                self.coverage.borrow_mut().partitions += 1;
                node.is_cut_off.set(!node.is_cut_off.get());
            }
            (Some(node), 7..10) => {
                self.coverage.borrow_mut().shutdowns += 1;
                // A node that is cut off can't give back its tokens.
                self.losses.set(self.losses.get() + u64::from(node.is_cut_off.get()));
                self.nodes.borrow_mut()[at] = None;
                let store = NodeStore { world: Rc::clone(self), node };
                let world = Rc::clone(self);
                // A node's next process starts when the one before has ended.
                self.ending.borrow_mut().insert(store.node.id);
                self.run(async move {
                    store.close().await;
                    world.ending.borrow_mut().remove(&store.node.id);
                });
            }
            (Some(node), 10..20) if self.faulty_clocks.contains(&node.id) => {
                self.coverage.borrow_mut().clock_steps += 1;
                node.clock_error.store(self.clock_error(), Ordering::Relaxed);
            }
            (Some(node), 20..23) if self.faulty_clocks.contains(&node.id) => {
                self.coverage.borrow_mut().suspensions += 1;
                node.calendar.suspend(std::time::Duration::from_secs(3600));
            }
            (Some(node), 23..28) => {
                self.coverage.borrow_mut().changes += 1;
                node.change_plan();
            }
            (None, 0..40) if !self.ending.borrow().contains(&(at as u64 + 1)) => {
                let node = self.start(at as u64 + 1);
                self.nodes.borrow_mut()[at] = Some(node);
            }
            _ => {}
        }
    }

    /// Starts all nodes that are down, and ends partitions.
    pub(super) async fn heal(self: &Rc<Self>) {
        while !self.ending.borrow().is_empty() {
            tokio::time::sleep(std::time::Duration::from_millis(20)).await;
        }
        for at in 0..self.size as usize {
            let node = self.nodes.borrow()[at].clone();
            let node = node.unwrap_or_else(|| self.start(at as u64 + 1));
            node.is_cut_off.set(false);
            self.nodes.borrow_mut()[at] = Some(node);
        }
    }

    /// Whether all nodes have found all quotas used up.
    pub(super) fn is_used_up(&self) -> bool {
        self.live().iter().all(|node| {
            let today = node.calendar.open_day();
            node.quotas
                .iter()
                .all(|quota| quota.is_exhausted(today) && quota.tokens.unspent().1 == 0)
        })
    }

    pub(super) async fn end_all(self: &Rc<Self>) {
        for node in self.nodes.take().into_iter().flatten() {
            NodeStore { world: Rc::clone(self), node }.close().await;
        }
    }

    /// Checks that every request that passed and every token that is held is recorded, and that no
    /// more is recorded than the quota allows.
    pub(super) fn check(&self) {
        let quota = self.limits.plan.quota.expect("the plan has a quota");
        assert!(
            self.open_day().is_none_or(|day| day <= self.time.today()),
            "a day was opened early"
        );
        for ((key, day), spent) in self.spent.borrow().iter() {
            let window = quota.period.window(date(*day));
            let record = self.record(*key, window);
            let used = record.day(date(*day)).used;
            let live = self.live();
            let held = live
                .iter()
                .map(|node| node.quotas[*key].tokens.unspent())
                .filter(|(of, _)| of == day);
            let held: u64 = held.map(|(_, held)| held).sum();
            assert!(
                spent + held <= used,
                "day {day}: {spent} let through, {held} held, {used} recorded"
            );
            let all: u64 = window.days().map(|day| record.day(day).used).sum();
            assert!(all <= quota.limit, "{all} of {} are recorded", quota.limit);
        }
    }

    /// The number of tokens that were neither spent nor given back, and the maximum that may be.
    pub(super) fn lost(&self) -> (u64, u64) {
        let quota = self.limits.plan.quota.expect("the plan has a quota");
        let spent = self.spent.borrow();
        let last = spent.keys().map(|(_, day)| *day).max().unwrap_or_default();
        let window = quota.period.window(date(last));
        let mut lost = 0;
        for key in 0..self.keys.len() {
            let of = |((of, day), count): (&(usize, u32), &u64)| {
                (*of == key && window.contains(date(*day))).then_some(*count)
            };
            lost += quota.limit - spent.iter().filter_map(of).sum::<u64>();
        }
        let lease = (quota.limit / 100).max(1);
        (lost, self.losses.get() * lease * self.keys.len() as u64)
    }

    /// Recorded usage of a key.
    fn record(&self, key: usize, window: Window) -> Record {
        let catalog = self.catalog.borrow();
        let month = |first| {
            let found = catalog
                .read(|documents| documents.get(&keys::usage(&self.plan, &self.keys[key], first)));
            found.expect("usage can be read").map(|found| (first, found.value))
        };
        Record::new(window.months().filter_map(month))
    }
}

fn date(day: u32) -> Date {
    time::macros::date!(1970 - 01 - 01) + Duration::days(day.into())
}

pub(super) fn unavailable() -> turnpike_catalog::Error {
    turnpike_catalog::Error::Unavailable(Arc::new(std::io::Error::other("simulated")))
}

pub(super) fn unknown() -> turnpike_catalog::Error {
    turnpike_catalog::Error::Unknown(Arc::new(std::io::Error::other("simulated")))
}
