//! Knows every admitted request, and judges bills and quotas without the product's arithmetic.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use turnpike_model::rest::QuotaPeriod;

/// Sunday, 1 November 2026: the first day of a week and of a month.
pub(super) const SUNDAY: u32 = 20_758;

/// The numbers of a plan and of a key.
pub(super) type Key = (usize, usize);

/// What operators and the calendar have decided, as of one commit.
#[derive(Clone, Debug, Default)]
pub(super) struct Rules {
    /// The index of the first commit to which the rules apply.
    pub(super) since: usize,
    pub(super) day: u32,
    pub(super) quotas: [Option<(u64, QuotaPeriod)>; 3],
    pub(super) grants: Vec<(Key, u32, i64)>,
    pub(super) members: Vec<u64>,
}

/// The role of an admitted amount.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Entry {
    /// The amount is billed, and has to fit into the quota.
    Count,
    /// The amount has to fit into the quota, and must not be billed.
    Reserve,
    /// The part of a cost above its reserve, which is billed and may exceed the quota.
    Excess,
}

/// The circumstances of an admitted request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Origin {
    entry: Entry,
    node: u64,
    /// The first and last day on which the request may count. They differ while a listener lags.
    days: (u32, u32),
    /// The plan's highest limit until then.
    highest: u64,
    /// Whether the plan had no quota, and the other nodes may not know that this node was counting.
    is_unannounced: bool,
}

#[derive(Default)]
pub(super) struct Oracle {
    pub(super) history: Vec<Rules>,
    admitted: BTreeMap<Key, BTreeMap<Origin, u64>>,
    /// The nodes that have been down at any time.
    pub(super) were_down: BTreeSet<u64>,
    /// The nodes that have started without a majority, and so have served without an allowance.
    pub(super) started_alone: BTreeSet<u64>,
    /// The node of each lost journal.
    pub(super) losses: Vec<u64>,
    /// The nodes whose lost counts a grant has written off.
    pub(super) forgiven: BTreeSet<(Key, u64)>,
    /// The current and the highest sum of the amounts that wait on a node.
    pub(super) waiting: BTreeMap<(Key, u64), (u64, u64)>,
    /// The keys whose requests have taken reserves.
    reserving: BTreeSet<Key>,
}

impl Rules {
    /// The period that contains a day, and the amount that a key may use in that period.
    fn budget(&self, key: Key, day: u32) -> Option<(RangeInclusive<u32>, u64)> {
        let (limit, period) = self.quotas[key.0]?;
        let days = match period {
            QuotaPeriod::Day => day..=day,
            _ if day < SUNDAY => SUNDAY - 7..=SUNDAY - 1,
            _ => SUNDAY..=SUNDAY + 6,
        };
        let grants = self.grants.iter().filter(|it| it.0 == key && days.contains(&it.1));
        let budget = limit.saturating_add_signed(grants.map(|it| it.2).sum());
        Some((days, budget))
    }
}

impl Oracle {
    /// The rules of a range of commits.
    pub(super) fn rules(&self, first: usize, last: usize) -> &[Rules] {
        let at = |index| self.history.partition_point(|it| it.since <= index) - 1;
        &self.history[at(first)..=at(last)]
    }

    fn sum(&self, key: Key, filter: impl Fn(&Origin) -> bool) -> u64 {
        self.admitted.get(&key).into_iter().flatten().filter(|it| filter(it.0)).map(|it| it.1).sum()
    }

    pub(super) fn total(&self, key: Key) -> u64 {
        self.sum(key, |it| it.entry != Entry::Reserve)
    }

    /// The sum of a key's open reserves.
    pub(super) fn reserved(&self, key: Key) -> u64 {
        self.sum(key, |it| it.entry == Entry::Reserve)
    }

    /// Adds to the amount that waits or is reserved on a node.
    pub(super) fn occupy(&mut self, key: Key, node: u64, change: i64) {
        let (now, most) = self.waiting.entry((key, node)).or_default();
        *now = now.saturating_add_signed(change);
        *most = *now.max(most);
    }

    /// Replaces a reserve by its request's cost.
    pub(super) fn charge(&mut self, key: Key, origin: Origin, reserve: u64, cost: u64) {
        self.reserving.insert(key);
        let all = self.admitted.entry(key).or_default();
        *all.entry(origin).or_default() -= reserve;
        *all.entry(Origin { entry: Entry::Count, ..origin }).or_default() += cost.min(reserve);
        *all.entry(Origin { entry: Entry::Excess, ..origin }).or_default() +=
            cost.saturating_sub(reserve);
    }

    /// Records a request. `seen` has the last commits of the node's listener and replica. `today` is
    /// the day by the node's calendar, on which requests count that need no quota.
    pub(super) fn admit(
        &mut self,
        (node, seen, today): (u64, (usize, usize), u32),
        (key, amount, entry): (Key, u64, Entry),
        may_exceed: bool,
    ) -> Origin {
        let (known, limit) = (self.rules(seen.0, seen.1), |it: &Rules| Some(it.quotas[key.0]?.0));
        let days = known.iter().map(|it| limit(it).map_or(today, |_| it.day));
        let days = days.chain(may_exceed.then_some(today));
        let days = days.fold((u32::MAX, 0), |all, day| (all.0.min(day), all.1.max(day)));
        let so_far = self.rules(0, seen.1);
        let highest = so_far.iter().map(|it| limit(it).unwrap_or(u64::MAX)).fold(0, u64::max);
        let is_unannounced = known.iter().any(|it| limit(it).is_none())
            && (self.started_alone.contains(&node) || so_far.iter().any(|it| limit(it).is_some()));
        let origin = Origin { entry, node, days, highest, is_unannounced };
        *self.admitted.entry(key).or_default().entry(origin).or_default() += amount;
        // A lowered quota applies to a node from the moment when the node learns of it.
        let valid = self.rules(seen.0, usize::MAX);
        let is_changed = valid.iter().any(|it| it.quotas[key.0] != valid[0].quotas[key.0]);
        let fits = |day| valid.iter().any(|rules| self.fits(rules, key, day, is_changed));
        assert!(
            may_exceed || fits(days.0) || fits(days.1),
            "quota exceeded: node {node}, {key:?}, {valid:?}, {:?}",
            self.admitted[&key]
        );
        origin
    }

    /// Whether a key is within its quota. After a change, later days may belong to another period.
    fn fits(&self, rules: &Rules, key: Key, day: u32, is_changed: bool) -> bool {
        let Some((days, budget)) = rules.budget(key, day) else { return true };
        let last = if is_changed { day } else { *days.end() };
        let limits = self.rules(rules.since, usize::MAX).iter().filter_map(|it| it.quotas[key.0]);
        let lowest = limits.fold(u64::MAX, |lowest, it| lowest.min(it.0));
        let used = self.sum(key, |it| {
            // The intended exception: the quota fell to ten allowances of a node that was down.
            let is_outdated =
                it.highest / 100 >= (lowest / 10).max(1) && self.were_down.contains(&it.node);
            let is_excused = it.is_unannounced
                || it.entry == Entry::Excess
                || self.forgiven.contains(&(key, it.node));
            *days.start() <= it.days.0 && it.days.1 <= last && !is_outdated && !is_excused
        });
        used <= budget
    }

    /// Checks that a bill has only admitted requests, on each day and in total.
    pub(super) fn check_bill(&self, key: Key, bill: &BTreeMap<u32, u64>) {
        for (day, billed) in bill {
            let is_of_day = |it: &Origin| (it.days.0..=it.days.1).contains(day);
            let admitted = self.sum(key, |it| it.entry != Entry::Reserve && is_of_day(it));
            assert!(*billed <= admitted, "overbilled: {key:?}, day {day}, {billed} for {admitted}");
        }
        assert!(bill.values().sum::<u64>() <= self.total(key), "overbilled: {key:?} in total");
    }

    /// The least and the most that remain of a key's quota. Only uncertain days make them differ.
    pub(super) fn rest(&self, key: Key) -> Option<(u64, u64)> {
        let rules = self.history.last()?;
        let (days, budget) = rules.budget(key, rules.day)?;
        let most = self.sum(key, |it| *days.start() <= it.days.1 && it.days.0 <= rules.day);
        let least = self.sum(key, |it| *days.start() <= it.days.0 && it.days.1 <= rules.day);
        Some((budget.saturating_sub(most), budget.saturating_sub(least)))
    }

    /// The amount that the nodes which lost a journal have admitted.
    pub(super) fn may_be_unbilled(&self, key: Key) -> u64 {
        self.sum(key, |it| self.losses.contains(&it.node))
    }

    /// One percent for each loss, or the lease of a burst if more than that was waiting on the node.
    /// A lease for reserves has its percent in addition.
    pub(super) fn may_be_withheld(&self, key: Key) -> u64 {
        let limits = self.history.iter().filter_map(|it| it.quotas[key.0]);
        let percent = limits.fold(0, |most, it| most.max(it.0)) / 100;
        let burst = |node| self.waiting.get(&(key, node)).map_or(0, |it| it.1);
        let lease = |node: &u64| match self.reserving.contains(&key) {
            true => percent + burst(*node),
            false => percent.max(burst(*node)),
        };
        self.losses.iter().map(lease).sum()
    }
}
