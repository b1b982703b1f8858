//! The simulated cluster: its log, its leader and its operators.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use super::node::{Disk, Node};
use super::oracle::{Key, Oracle, Rules, SUNDAY};
use crate::usage::limits::{Limits, trial_plan};
use turnpike_catalog::usage::{Account, Terms, date_of};
use turnpike_catalog::{Edit, Error, Proposal, TestCatalog, keys};
use turnpike_model::id::{ApiKeyId, UsagePlanId};
use turnpike_model::rest::{
    COUNTS_TAG, Measure, Quota, QuotaPeriod, Usage, UsagePlan, UsagePlanKey,
};

/// The keys that reach their limits, in two plans that change.
pub(super) const BUSY: [Key; 3] = [(0, 0), (0, 1), (1, 0)];
/// The keys of a plan that never changes. One stays far from its limit, and one makes no requests.
pub(super) const FAR: Key = (2, 0);
pub(super) const IDLE: Key = (2, 1);
pub(super) const KEYS: [Key; 5] = [BUSY[0], BUSY[1], BUSY[2], FAR, IDLE];
pub(super) const LARGE_QUOTA: u64 = 1_000_000;

pub(super) struct World {
    random: RefCell<StdRng>,
    /// The start of the run, also as time since 1970.
    pub(super) start: (Instant, Duration),
    /// The nodes up to this ID vote.
    pub(super) voters: u64,
    pub(super) plans: [Limits; 3],
    /// Whether messages and commits can be lost, late or repeated.
    pub(super) is_stormy: Cell<bool>,
    /// Whether requests cost exactly their reserves, at once.
    pub(super) is_using_up: Cell<bool>,
    /// Whether some reports ask for their leases to be deducted from the grants.
    pub(super) has_deductions: bool,
    pub(super) leader: Cell<Option<u64>>,
    pub(super) cut_off: RefCell<BTreeSet<u64>>,
    pub(super) nodes: RefCell<BTreeMap<u64, Rc<Node>>>,
    pub(super) disks: RefCell<BTreeMap<u64, Rc<RefCell<Disk>>>>,
    /// The commits, each with the names of its documents.
    pub(super) log: RefCell<Vec<(Proposal, Option<Vec<String>>)>>,
    pub(super) appended: Notify,
    pub(super) catalog: RefCell<TestCatalog>,
    pub(super) oracle: RefCell<Oracle>,
    pub(super) events: RefCell<BTreeMap<&'static str, u64>>,
}

pub(super) fn names((plan, key): Key) -> (UsagePlanId, ApiKeyId) {
    (UsagePlanId::new(format!("plan{plan}")), ApiKeyId::new(format!("key{key}")))
}

pub(super) fn quota((limit, period): (u64, QuotaPeriod)) -> Quota {
    Quota { limit, offset: 0, period, since: 0 }
}

impl World {
    /// Creates the plans, shortly before the end of a month or of the day after it.
    pub(super) fn new(seed: u64) -> Rc<Self> {
        Self::counting(Measure::Requests, seed)
    }

    /// Like [`World::new`], with this measure in the plans of the [`BUSY`] keys.
    pub(super) fn counting(measure: Measure, seed: u64) -> Rc<Self> {
        let (mut random, large) = (StdRng::seed_from_u64(seed), (LARGE_QUOTA, QuotaPeriod::Month));
        let midnight = Duration::from_secs(86_400) * (SUNDAY + u32::from(random.random_bool(0.4)));
        let plans = [0, 1, 2].map(|number| {
            let mut plan = UsagePlan { id: names((number, 0)).0, ..trial_plan(quota(large)) };
            if number == 1 && random.random_bool(0.3) {
                plan.tags.insert("turnpike:availability".into(), "prefer-serving".into());
            }
            if number != FAR.0 {
                plan.tags.insert(COUNTS_TAG.into(), measure.to_string());
            }
            Limits::new(plan)
        });
        let world = Rc::new(Self {
            start: (
                Instant::now(),
                midnight - Duration::from_millis(random.random_range(1..15_000)),
            ),
            voters: [1, 3, 3, 3, 5][random.random_range(0..5)],
            random: RefCell::new(random),
            plans,
            is_stormy: Cell::new(false),
            is_using_up: Cell::new(false),
            has_deductions: seed % 7 == 3,
            leader: Cell::new(Some(1)),
            cut_off: RefCell::default(),
            nodes: RefCell::default(),
            disks: RefCell::default(),
            log: RefCell::default(),
            appended: Notify::new(),
            catalog: RefCell::default(),
            oracle: RefCell::default(),
            events: RefCell::default(),
        });
        let quotas = [world.any_quota(), world.any_quota(), Some(large)];
        let members = Vec::from_iter(1..=world.voters);
        world.oracle.borrow_mut().history.push(Rules { quotas, members, ..Rules::default() });
        let edits = KEYS.into_iter().map(|it| {
            let ((id, key), plan) = (names(it), world.plan(it.0, quotas[it.0]));
            let edit = Edit::new().put(&keys::usage_plan(&id), &plan);
            edit.put(&keys::usage_plan_key(&id, &key), &UsagePlanKey { key })
        });
        world.decide(edits.collect(), |_| {});
        world
    }

    pub(super) fn below(&self, end: u64) -> u64 {
        self.random.borrow_mut().random_range(0..end)
    }

    pub(super) fn pick<T: Clone>(&self, all: &[T]) -> T {
        all[self.below(all.len() as u64) as usize].clone()
    }

    pub(super) fn note(&self, event: &'static str) {
        *self.events.borrow_mut().entry(event).or_default() += 1;
    }

    /// Decides whether a fault of the network happens.
    pub(super) fn strikes(&self, fault: &'static str) -> bool {
        (self.is_stormy.get() && self.below(30) == 0).then(|| self.note(fault)).is_some()
    }

    pub(super) async fn pause(&self, most_millis: u64) {
        sleep(Duration::from_millis(1 + self.below(most_millis))).await;
    }

    /// The right time, since 1970.
    pub(super) fn now(&self) -> Duration {
        self.start.1 + self.start.0.elapsed()
    }

    pub(super) fn today(&self) -> u32 {
        (self.now().as_secs() / 86_400) as u32
    }

    pub(super) fn rules(&self) -> Rules {
        self.oracle.borrow().history.last().expect("the first rules").clone()
    }

    pub(super) fn node(&self, id: u64) -> Option<Rc<Node>> {
        self.nodes.borrow().get(&id).cloned()
    }

    pub(super) fn serving(&self) -> Vec<Rc<Node>> {
        self.nodes.borrow().values().filter(|node| node.is_serving.get()).cloned().collect()
    }

    pub(super) fn is_up(&self, id: u64) -> bool {
        !self.cut_off.borrow().contains(&id) && self.node(id).is_some()
    }

    pub(super) fn has_majority(&self, id: u64) -> bool {
        self.leader.get().is_some_and(|leader| self.is_up(leader) && self.is_up(id))
    }

    /// Replaces a leader that is down, and deposes one without a majority.
    pub(super) fn elect(&self) {
        let up = Vec::from_iter((1..=self.voters).filter(|id| self.is_up(*id)));
        let leader = self.leader.get().filter(|it| up.contains(it) && !self.strikes("election"));
        let has_majority = up.len() as u64 > self.voters / 2;
        self.leader.set(has_majority.then(|| leader.unwrap_or_else(|| self.pick(&up))));
        self.appended.notify_waiters();
    }

    /// Commits an edit, and checks the bills that it changes.
    pub(super) fn append(&self, edit: Edit) -> Result<u64, Error> {
        let (changed, proposal) = (Vec::from_iter(edit.keys().map(str::to_owned)), edit.propose()?);
        let result = self.catalog.borrow_mut().apply(&proposal);
        self.note(if result.is_ok() { "commit" } else { "conflict" });
        for key in KEYS {
            let prefix = format!("usage/plan{}/key{}/2", key.0, key.1);
            if changed.iter().any(|name| name.starts_with(&prefix)) {
                self.oracle.borrow().check_bill(key, &self.bill(key));
            }
        }
        let opens_day = result.is_ok() && changed == [keys::open_day().as_str()];
        self.log.borrow_mut().push((proposal, result.is_ok().then_some(changed)));
        if opens_day {
            let day = self.catalog.borrow().read(|it| it.get(&keys::open_day()))?.expect("a day");
            assert!(day.value.day <= self.today(), "a day was opened early");
            self.amend(|rules| rules.day = day.value.day);
        }
        self.appended.notify_waiters();
        result
    }

    /// Commits an operator's change.
    pub(super) fn decide(&self, edit: Edit, change: impl FnOnce(&mut Rules)) {
        self.append(edit).expect("no conflict");
        self.amend(change);
    }

    fn amend(&self, change: impl FnOnce(&mut Rules)) {
        let mut rules = Rules { since: self.log.borrow().len(), ..self.rules() };
        change(&mut rules);
        self.oracle.borrow_mut().history.push(rules);
    }

    fn usage(&self, key: Key, day: u32) -> Usage {
        let (plan, key) = names(key);
        let name = keys::usage(&plan, &key, date_of(day));
        let found = self.catalog.borrow().read(|it| it.get(&name)).expect("readable usage");
        found.map(|it| it.value).unwrap_or_default()
    }

    /// The recorded amounts by day.
    pub(super) fn bill(&self, key: Key) -> BTreeMap<u32, u64> {
        BTreeMap::from_iter([SUNDAY - 31, SUNDAY].into_iter().flat_map(|first| {
            let days = self.usage(key, first).days.into_iter();
            days.map(move |(day, it)| (first + u32::from(day) - 1, it.used))
        }))
    }

    fn any_quota(&self) -> Option<(u64, QuotaPeriod)> {
        let period = self.pick(&[QuotaPeriod::Day, QuotaPeriod::Week, QuotaPeriod::Month]);
        (self.below(8) > 0)
            .then(|| (self.pick(&[0, 7, 100, 200, 300, 500, 800, 1500, 5000]), period))
    }

    fn plan(&self, number: usize, terms: Option<(u64, QuotaPeriod)>) -> UsagePlan {
        UsagePlan { quota: terms.map(quota), ..self.plans[number].plan.clone() }
    }

    /// Changes a plan's quota, often to little more than a key has used.
    pub(super) fn change_plan(&self, key: Key) {
        let near = self.oracle.borrow().total(key) + self.below(40);
        let terms = self.any_quota().map(|(limit, period)| (self.pick(&[limit, near]), period));
        let plan = self.plan(key.0, terms);
        self.decide(Edit::new().put(&keys::usage_plan(&plan.id), &plan), |it| {
            it.quotas[key.0] = terms
        });
    }

    /// Adds to a key's quota or takes from it, as `UpdateUsage` does.
    pub(super) fn grant(&self, key: Key) {
        let (rules, amount) = (self.rules(), self.below(200).cast_signed() - 60);
        let edit = self.catalog.borrow().read(|documents| {
            let terms = Terms::read(documents, &self.plan(key.0, rules.quotas[key.0]), &[])?;
            let mut account = Account::read(documents, &terms, &names(key).1)?;
            account.forgive_losses(documents, &terms)?;
            account.day_mut(documents, rules.day)?.granted += amount;
            Ok::<_, Error>(account.save(Edit::new()))
        });
        self.decide(edit.expect("readable usage"), |it| it.grants.push((key, rules.day, amount)));
        let Oracle { forgiven, losses, .. } = &mut *self.oracle.borrow_mut();
        forgiven.extend(losses.iter().map(|node| (key, *node)));
    }
}
