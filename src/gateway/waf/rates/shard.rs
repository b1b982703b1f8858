//! The counts that one lock protects.

use std::net::IpAddr;

use super::rule::{RateKey, RateReport, RateRule, Subject};
use super::table::Table;
use super::window::Window;

/// Maximum number of keys in a shard with requests on this node. A pass over them is the longest
/// work under a lock.
const MAX_LOCAL: usize = 3584;
/// Maximum number of keys in a shard that other nodes have reported, or that are limited.
const MAX_SHARED: usize = 448;

/// The keys whose fingerprints select this shard.
#[derive(Default)]
pub(super) struct Shard {
    pub(super) local: Table<Local, MAX_LOCAL>,
    pub(super) shared: Table<Shared, MAX_SHARED>,
}

/// The requests of a key on this node.
pub(super) struct Local {
    window: Window,
    /// The number of newest requests that other nodes do not know.
    unreported: u32,
    /// The queue that holds the key: `Some(true)` for keys near their limits.
    queued: Option<bool>,
}

/// The requests of a key on other nodes, and the data to list the key.
pub(super) struct Shared {
    window: Window,
    rule: u64,
    address: Option<IpAddr>,
}

/// This node's view of the cluster, and the time in seconds since 1970.
#[derive(Clone, Copy)]
pub(super) struct Situation {
    pub(super) nodes: u32,
    pub(super) is_cut_off: bool,
    pub(super) now: u32,
}

impl Situation {
    fn limits(self, rule: &RateRule, here: u32, elsewhere: u32) -> bool {
        here.saturating_add(elsewhere) > rule.limit
            || (self.is_cut_off && here > rule.limit.div_ceil(self.nodes.max(1)))
    }
}

impl Local {
    /// Queues the key if a report is due.
    ///
    /// Together, the nodes withhold less than half of the limit, and nothing once they know a third
    /// of it. They therefore know all requests before the key reaches its limit. A single request
    /// far from the limit is always withheld, so a flood of new keys causes no reports.
    #[inline]
    fn queue_if_due(
        &mut self,
        rule: &RateRule,
        elsewhere: u32,
        at: Situation,
        queue: impl FnOnce(bool) -> bool,
    ) {
        if at.nodes <= 1 || self.queued == Some(true) {
            return;
        }
        let here = self.window.total(at.now);
        self.unreported = self.unreported.min(here);
        let (unreported, limit) = (u64::from(self.unreported), u64::from(rule.limit));
        let is_near = (u64::from(here) + u64::from(elsewhere)) * 3 >= limit;
        let is_much = unreported > 1 && unreported * u64::from(at.nodes) >= limit / 2;
        let is_due = unreported > 0 && (is_near || is_much);
        if is_due && self.queued < Some(is_near) && queue(is_near) {
            self.queued = Some(is_near);
        }
    }
}

impl Shard {
    /// Counts a request, and returns whether its key is limited. `queue` queues the key for a
    /// report; its argument is whether the key is near its limit.
    #[inline]
    pub(super) fn count(
        &mut self,
        fingerprint: u64,
        rule: &RateRule,
        key: &RateKey<'_>,
        at: Situation,
        queue: impl FnOnce(bool) -> bool,
    ) -> bool {
        let elsewhere = self.shared.get(fingerprint).map(|it| it.window.total(at.now));
        let local = match self.local.get(fingerprint) {
            Some(local) => local,
            None => {
                let window = Window::new(rule.slot_seconds, at.now);
                let local = Local { window, unreported: 0, queued: None };
                self.local.insert(fingerprint, local, |_, it| it.window.rank(at.now))
            }
        };
        local.unreported = local.unreported.saturating_add(1);
        let here = local.window.count(at.now);
        local.queue_if_due(rule, elsewhere.unwrap_or(0), at, queue);
        let is_limited = at.limits(rule, here, elsewhere.unwrap_or(0));
        if is_limited && elsewhere.is_none() && matches!(key, RateKey::Address(_)) {
            self.share(&Subject::new(fingerprint, rule, key), at.now);
        }
        is_limited
    }

    /// The requests of a key in the current window, on this node and elsewhere.
    pub(super) fn total(&mut self, fingerprint: u64, now: u32) -> u32 {
        let here = self.local.get(fingerprint).map_or(0, |it| it.window.total(now));
        here.saturating_add(self.shared.get(fingerprint).map_or(0, |it| it.window.total(now)))
    }

    /// Adds the shared entry of a key that has none.
    fn share(&mut self, subject: &Subject, now: u32) -> &mut Shared {
        let Subject { fingerprint, rule, address } = *subject;
        let shared = Shared { window: Window::new(rule.slot_seconds, now), rule: rule.id, address };
        self.shared.insert(fingerprint, shared, |key, it| {
            let here = self.local.get(key).map_or(0, |local| local.window.total(now));
            let (elsewhere, recency) = it.window.rank(now);
            (here.saturating_add(elsewhere), recency)
        })
    }

    /// Takes the unreported requests of a key.
    pub(super) fn report(&mut self, subject: Subject, now: u32) -> Option<RateReport> {
        let local = self.local.get(subject.fingerprint)?;
        local.queued = None;
        let requests = local.window.newest(std::mem::take(&mut local.unreported), now);
        (!requests.is_empty()).then_some(RateReport { subject, requests })
    }

    /// Adds another node's requests, which can make this node's report due.
    pub(super) fn merge(
        &mut self,
        RateReport { subject, requests }: &RateReport,
        at: Situation,
        queue: impl FnOnce(bool) -> bool,
    ) {
        let shared = match self.shared.get(subject.fingerprint) {
            Some(shared) => shared,
            None => self.share(subject, at.now),
        };
        for (age, requests) in requests {
            shared.window.add(*age, *requests, at.now);
        }
        let elsewhere = shared.window.total(at.now);
        if let Some(local) = self.local.get(subject.fingerprint) {
            local.queue_if_due(&subject.rule, elsewhere, at, queue);
        }
    }

    /// The addresses that exceed the rule's limit.
    pub(super) fn limited(&mut self, rule: &RateRule, at: Situation) -> Vec<IpAddr> {
        let of_rule = self.shared.iter().filter(|(_, shared)| shared.rule == rule.id);
        let limited = of_rule.filter_map(|(key, shared)| {
            let here = self.local.get(key).map_or(0, |local| local.window.total(at.now));
            shared.address.filter(|_| at.limits(rule, here, shared.window.total(at.now)))
        });
        limited.collect()
    }

    /// Removes the keys without requests in their windows.
    pub(super) fn release(&mut self, now: u32) {
        self.local.retain(|_, local| local.window.is_in_use(now));
        self.shared.retain(|key, it| it.window.is_in_use(now) || self.local.get(key).is_some());
    }
}
