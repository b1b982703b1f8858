//! Measures the ledger with many nodes and keys, and without faults. All nodes share one replica.
//!
//! `TURNPIKE_SIMULATION_NODES`, `_KEYS` and `_RATE` (requests per second) set the size. `_DAYS` sets
//! the number of days in each key's usage, which grows during a month.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::fs::read_to_string;
use std::future::poll_fn;
use std::pin::pin;
use std::rc::Rc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::task::spawn_local;
use tokio::time::{Instant, sleep, sleep_until};

use super::node::Disk;
use super::oracle::SUNDAY;
use super::world::{LARGE_QUOTA, names, quota};
use super::{SECOND, setting, simulate};
use crate::usage::days::calendar::Calendar;
use crate::usage::host::{Host, Members};
use crate::usage::limits::{Limits, trial_plan};
use crate::usage::quota::ledger::Ledger;
use crate::usage::report::Report;
use turnpike_catalog::usage::date_of;
use turnpike_catalog::{Documents, Edit, Error, TestCatalog, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::usage::{Day, OpenDay};
use turnpike_model::rest::{QuotaPeriod, Usage, UsagePlanKey};
use turnpike_observe::clock::Clock;

type Node = Ledger<(u64, Rc<Cluster>), Rc<RefCell<Disk>>>;

struct Cluster {
    size: u64,
    random: RefCell<StdRng>,
    catalog: RefCell<TestCatalog>,
    /// The first node leads and gets no requests, so its CPU time is the bookkeeper's.
    nodes: RefCell<Vec<Rc<Node>>>,
    unreported: RefCell<BTreeMap<(u64, ApiKeyId), Instant>>,
    totals: RefCell<Totals>,
}

#[derive(Debug, Default)]
struct Totals {
    commits: u64,
    documents: usize,
    lines: usize,
    oldest_count: Duration,
    bookkeeper_cpu: Duration,
    apply_cpu: Duration,
    listeners_cpu: Duration,
}

#[test]
#[expect(clippy::print_stdout, reason = "the measurements")]
fn commits_grow_with_nodes_and_time_and_no_first_request_waits() {
    let (size, count, rate) = (setting("NODES", 5), setting("KEYS", 1000), setting("RATE", 500));
    simulate(async {
        let limits = Limits::new(trial_plan(quota((LARGE_QUOTA, QuotaPeriod::Month))));
        let (cluster, key) = (start(size, &limits).await, |number| names((0, number as usize)).1);
        (0..count).for_each(|number| cluster.add_key(&limits.plan.id, key(number)));
        let (nodes, mut memory) = (cluster.nodes.borrow().clone(), vec![resident_memory()]);
        let requests = Vec::from_iter((0..2 * count).map(|number| {
            let node = &nodes[cluster.random.borrow_mut().random_range(1..nodes.len())];
            (node, node.open(&limits.plan.id, &key(number % count)))
        }));
        memory.push(resident_memory());
        let start = Instant::now();
        for (number, (node, slot)) in (0..).zip(requests) {
            sleep_until(start + Duration::from_millis(1000 * number / rate)).await;
            let now = Instant::now();
            cluster
                .unreported
                .borrow_mut()
                .entry((node.host.0, key(number % count)))
                .or_insert(now);
            assert_eq!(
                (node.spend(slot, 1, &limits).await, now.elapsed()),
                (Ok(()), Duration::ZERO)
            );
        }
        while !cluster.unreported.borrow().is_empty() {
            sleep(SECOND).await;
        }
        sleep(SECOND).await;
        memory.push(resident_memory());
        let (totals, seconds) = (cluster.totals.take(), start.elapsed().as_secs());
        println!("{} requests in {seconds} s: {totals:?}", 2 * count);
        println!("memory at the start, with open keys, and with usage: {memory:?}");
        assert!(totals.commits <= size * (seconds + 2), "too many commits");
        assert!(totals.oldest_count < 65 * SECOND, "a count was reported late");
        let mut bytes = 0;
        for name in (0..count).map(|it| keys::usage(&limits.plan.id, &key(it), date_of(SUNDAY))) {
            let usage = nodes[0].host.read(|it| it.pick(&name)).expect("usage");
            assert_eq!(usage.read().expect("readable usage").days[&1].used, 2);
            bytes += name.as_str().len() + usage.size();
        }
        println!("{} bytes in a document and its name", bytes as u64 / count);
    });
}

#[test]
fn a_key_with_half_of_its_allowance_left_overtakes_a_long_queue() {
    const LAST: usize = 3000;
    simulate(async {
        let limits = Limits::new(trial_plan(quota((300, QuotaPeriod::Month))));
        let (cluster, plan) = (start(2, &limits).await, &limits.plan.id);
        let node = Rc::clone(&cluster.nodes.borrow()[1]);
        (0..=LAST).for_each(|number| cluster.add_key(plan, names((0, number)).1));
        for number in (0..=LAST).chain([LAST]) {
            let slot = node.open(plan, &names((0, number)).1);
            assert_eq!(node.spend(slot, 1, &limits).await, Ok(()));
        }
        sleep(3 * SECOND).await;
        let is_waiting = |number| {
            let name = keys::usage(plan, &names((0, number)).1, date_of(SUNDAY));
            node.host.read(|it| it.get(&name)).expect("usage").expect("usage").value.days.is_empty()
        };
        assert_eq!([LAST - 1, LAST].map(is_waiting), [true, false]);
    });
}

async fn start(size: u64, limits: &Limits) -> Rc<Cluster> {
    let (catalog, nodes, unreported, totals) = Default::default();
    let random = RefCell::new(StdRng::seed_from_u64(0));
    let cluster = Rc::new(Cluster { size, random, catalog, nodes, unreported, totals });
    let edit = Edit::new().put(&keys::usage_plan(&limits.plan.id), &limits.plan);
    cluster.apply(edit.put(&keys::open_day(), &OpenDay { day: SUNDAY })).expect("no conflict");
    for id in 0..size {
        // A full disk keeps the journal out of the measured memory.
        let disk = Rc::new(RefCell::new(Disk { is_full: true, ..Disk::default() }));
        let calendar = Calendar::new(Clock::fixed(86_400 * u64::from(SUNDAY)));
        let node =
            Rc::new(Node::new((id, Rc::clone(&cluster)), calendar, disk, &Default::default()));
        cluster.nodes.borrow_mut().push(Rc::clone(&node));
        spawn_local(async move {
            let mut run = pin!(node.run());
            if id > 0 {
                return run.await;
            }
            poll_fn(|context| {
                let (result, time) = cpu_time(|| run.as_mut().poll(context));
                node.host.1.totals.borrow_mut().bookkeeper_cpu += time;
                result
            })
            .await;
        });
    }
    sleep(2 * SECOND).await;
    cluster.totals.take();
    cluster
}

/// The kernel updates a thread's time once per tick, so only large sums are accurate.
fn cpu_time<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let read =
        || read_to_string("/proc/thread-self/schedstat").ok()?.split(' ').next()?.parse().ok();
    let now = || Duration::from_nanos(read().unwrap_or(0));
    let start = now();
    (work(), now() - start)
}

fn resident_memory() -> Option<String> {
    let status = read_to_string("/proc/self/status").ok()?;
    status.lines().find_map(|line| Some(line.strip_prefix("VmRSS:")?.trim().to_owned()))
}

impl Cluster {
    fn add_key(&self, plan: &UsagePlanId, key: ApiKeyId) {
        let any =
            |day| (day, Day { used: self.random.borrow_mut().random_range(1..1000), granted: 0 });
        let usage =
            Usage { days: (2..=setting("DAYS", 1) as u8).map(any).collect(), ..Usage::default() };
        let edit = Edit::new().put(&keys::usage(plan, &key, date_of(SUNDAY)), &usage);
        let edit = edit.put(&keys::usage_plan_key(plan, &key), &UsagePlanKey { key });
        edit.propose().and_then(|it| self.catalog.borrow_mut().apply(&it)).expect("no conflict");
    }

    fn apply(&self, edit: Edit) -> Result<u64, Error> {
        let (names, proposal) = (Vec::from_iter(edit.keys().map(str::to_owned)), edit.propose()?);
        let (result, time) = cpu_time(|| self.catalog.borrow_mut().apply(&proposal));
        let tell = |node: &Rc<Node>| names.iter().for_each(|name| node.changed(Some(name)));
        let mut totals = self.totals.borrow_mut();
        totals.listeners_cpu += cpu_time(|| self.nodes.borrow().iter().for_each(tell)).1;
        totals.apply_cpu += time;
        totals.commits += 1;
        totals.documents += names.len();
        result
    }
}

impl Host for (u64, Rc<Cluster>) {
    fn node(&self) -> u64 {
        self.0
    }

    fn members(&self) -> Members {
        Members { all: (0..self.1.size).collect(), leader: Some(0), ..Members::default() }
    }

    fn random(&self) -> u64 {
        self.1.random.borrow_mut().random()
    }

    fn delay(&self) -> Duration {
        Duration::ZERO
    }

    fn read<T>(&self, look: impl FnOnce(&Documents<'_>) -> T) -> T {
        self.1.catalog.borrow().read(look)
    }

    async fn fresh(&self) -> Result<(), Error> {
        Ok(())
    }

    async fn commit(&self, edit: Edit) -> Result<u64, Error> {
        sleep(SECOND / 100).await;
        let cluster = Rc::clone(&self.1);
        spawn_local(async move { cluster.apply(edit) }).await.expect("no panic")
    }

    async fn send(&self, to: u64, report: &Report) -> bool {
        for line in &report.lines {
            let since = self.1.unreported.borrow_mut().remove(&(self.0, line.key.clone()));
            let mut totals = self.1.totals.borrow_mut();
            totals.oldest_count =
                totals.oldest_count.max(since.map_or(Duration::ZERO, |it| it.elapsed()));
            totals.lines += 1;
        }
        let leader = Rc::clone(&self.1.nodes.borrow()[to as usize]);
        leader.receive(report.clone()).await;
        true
    }
}
