//! Keeps the most recent failures of each stage in memory.
//!
//! Each stage has one allowance for client errors and one for server errors. A new failure only
//! evicts a failure of its own stage and allowance, and of the most frequent kind there. The
//! allowances shrink when too many stages have failures.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use parking_lot::Mutex;

use super::failure::Failure;

/// Maximum number of failures that a node keeps for a stage. Half of them are client errors.
pub const MAX_PER_STAGE: usize = 200;
/// Maximum number of failures that a node keeps for all stages.
const MAX_TOTAL: usize = 20_000;
/// Maximum number of stages with failures, each of which keeps one error of either class.
const MAX_STAGES: usize = MAX_TOTAL / 2;

/// The number of failures that have been added.
static ADDED: AtomicU64 = AtomicU64::new(0);

/// The recent failures of one node. Clones share them.
#[derive(Clone, Default)]
pub struct RecentFailures(Arc<Mutex<HashMap<String, Stage>>>);

#[derive(Default)]
struct Stage {
    /// The client errors and the server errors.
    classes: [Class; 2],
    /// The outages since the last [`RecentFailures::take_outages`].
    outages: Vec<Outages>,
}

/// A number of [outages](Failure::is_outage) of one kind on one side of a stage.
#[derive(Clone)]
pub struct Outages {
    /// The latest one.
    pub latest: Arc<Failure>,
    /// Their number.
    pub count: u64,
}

impl Stage {
    fn count_outage(&mut self, failure: &Arc<Failure>) {
        let is_like = |it: &&mut Outages| {
            it.latest.side == failure.side && it.latest.kind() == failure.kind()
        };
        let latest = Arc::clone(failure);
        match self.outages.iter_mut().find(is_like) {
            Some(known) => *known = Outages { latest, count: known.count + 1 },
            None => self.outages.push(Outages { latest, count: 1 }),
        }
    }
}

/// One queue for each kind of failure, oldest first. No queue is empty.
#[derive(Default)]
struct Class(Vec<VecDeque<KeptFailure>>);

struct KeptFailure {
    /// Orders the failures that arrived in the same millisecond.
    number: u64,
    failure: Arc<Failure>,
}

impl Class {
    fn push(&mut self, failure: Arc<Failure>) {
        let is_same_kind = |other: &Failure| {
            other.cause == failure.cause && other.response_type == failure.response_type
        };
        let queue = self.0.iter_mut().find(|queue| is_same_kind(&queue[0].failure));
        let kept = KeptFailure { number: ADDED.fetch_add(1, Ordering::Relaxed), failure };
        match queue {
            Some(queue) => queue.push_back(kept),
            None => self.0.push(VecDeque::from([kept])),
        }
    }

    /// Removes the oldest failure of the most frequent kind, if there are more than `limit`.
    fn evict(&mut self, limit: usize) -> Option<Arc<Failure>> {
        if self.0.iter().map(VecDeque::len).sum::<usize>() <= limit {
            return None;
        }
        let queue =
            self.0.iter_mut().min_by_key(|it| (usize::MAX - it.len(), it[0].failure.arrived))?;
        let evicted = queue.pop_front().map(|kept| kept.failure);
        if queue.len() < queue.capacity() / 4 {
            queue.shrink_to_fit();
        }
        self.0.retain(|queue| !queue.is_empty());
        evicted
    }
}

fn key(api: &str, stage: &str) -> String {
    [api, "/", stage].concat()
}

/// The number of failures in each class of a stage, if this many stages have failures.
fn allowance(stages: usize) -> usize {
    (MAX_TOTAL / stages.max(1)).min(MAX_PER_STAGE) / 2
}

fn kept(stage: &Stage) -> impl Iterator<Item = &KeptFailure> {
    stage.classes.iter().flat_map(|class| class.0.iter().flatten())
}

fn failures(stage: &Stage) -> impl Iterator<Item = &Arc<Failure>> {
    kept(stage).map(|kept| &kept.failure)
}

impl RecentFailures {
    /// Adds a failure.
    pub fn add(&self, failure: Arc<Failure>) {
        let key = key(&failure.api, &failure.stage);
        let is_server_error = failure.status >= 500 || failure.cause.is_some();
        let mut stages = self.0.lock();
        if !stages.contains_key(&key) {
            make_room(&mut stages);
        }
        let count = stages.len() + usize::from(!stages.contains_key(&key));
        let stage = stages.entry(key).or_default();
        if failure.is_outage() {
            stage.count_outage(&failure);
        }
        let class = &mut stage.classes[usize::from(is_server_error)];
        class.push(failure);
        let evicted = class.evict(allowance(count));
        // Other threads do not have to wait while the memory is freed.
        drop(stages);
        drop(evicted);
    }

    /// The failures of a stage, newest first.
    pub fn of_stage(&self, api: &str, stage: &str) -> Vec<Arc<Failure>> {
        let stages = self.0.lock();
        let all = stages.get(&key(api, stage)).into_iter().flat_map(kept);
        let mut found: Vec<_> = all.map(|it| (it.number, Arc::clone(&it.failure))).collect();
        drop(stages);
        found.sort_by_key(|(number, failure)| (failure.arrived, *number));
        found.into_iter().rev().map(|(_, failure)| failure).collect()
    }

    /// The outages of all stages since the last call.
    pub fn take_outages(&self) -> Vec<Outages> {
        self.0.lock().values_mut().flat_map(|stage| std::mem::take(&mut stage.outages)).collect()
    }

    /// Finds a failure by either of its IDs. If callers have reused an ID, the newest one matches.
    pub fn find(&self, id: &str) -> Option<Arc<Failure>> {
        let stages = self.0.lock();
        let all = stages.values().flat_map(failures);
        let matching = all.filter(|it| it.request_id == id || it.extended_request_id == id);
        matching.max_by_key(|failure| failure.arrived).cloned()
    }

    /// Removes the failures of deleted stages.
    pub fn retain(&self, exists: impl Fn(&str, &str) -> bool) {
        let stays = |(api, stage): (&str, &str)| api.is_empty() || exists(api, stage);
        self.0.lock().retain(|key, _| key.split_once('/').is_some_and(stays));
    }
}

/// Frees the allowance of one more stage.
fn make_room(stages: &mut HashMap<String, Stage>) {
    if stages.len() >= MAX_STAGES {
        let newest = |stage| failures(stage).map(|failure| failure.arrived).max();
        let quietest = stages.iter().min_by_key(|(_, stage)| newest(stage));
        if let Some(key) = quietest.map(|(key, _)| key.clone()) {
            stages.remove(&key);
        }
    }
    let limit = allowance(stages.len() + 1);
    if limit < allowance(stages.len()) {
        for class in stages.values_mut().flat_map(|stage| &mut stage.classes) {
            while class.evict(limit).is_some() {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(recent: &RecentFailures, id: usize, stage: &str, status: u16, kind: &'static str) {
        recent.add(Arc::new(Failure {
            request_id: id.to_string(),
            extended_request_id: format!("{id}="),
            api: "a".to_owned(),
            stage: stage.to_owned(),
            arrived: id as u64,
            status,
            response_type: Some(kind.into()),
            ..Failure::default()
        }));
    }

    #[test]
    fn a_flood_evicts_only_its_own_kind() {
        let recent = RecentFailures::default();
        add(&recent, 0, "quiet", 403, "FORBIDDEN");
        add(&recent, 1, "busy", 504, "INTEGRATION_TIMEOUT");
        add(&recent, 2, "busy", 401, "UNAUTHORIZED");
        for id in (10..2000).step_by(2) {
            add(&recent, id, "busy", 429, "THROTTLED");
            add(&recent, id + 1, "busy", 502, "INTEGRATION_FAILURE");
        }
        for (id, is_kept) in [("0", true), ("1=", true), ("2", true), ("10", false), ("1999", true)]
        {
            assert_eq!(recent.find(id).is_some(), is_kept, "{id}");
        }
        let listed = recent.of_stage("a", "busy");
        assert_eq!((listed.len(), listed[0].arrived), (MAX_PER_STAGE, 1999));
        recent.retain(|_, stage| stage == "quiet");
        assert!(recent.find("0").is_some() && recent.find("1").is_none());
    }

    #[test]
    fn failures_of_one_millisecond_keep_their_order() {
        let recent = RecentFailures::default();
        for status in [500, 403, 502, 404] {
            add(&recent, 1, "live", status, "ANY");
        }
        let statuses: Vec<_> = recent.of_stage("a", "live").iter().map(|it| it.status).collect();
        assert_eq!(statuses, [404, 502, 403, 500]);
    }

    #[test]
    fn many_stages_share_the_total() {
        let (recent, mut id) = (RecentFailures::default(), 0);
        for stage in 0..MAX_STAGES + 3 {
            for _ in 0..if stage < 150 { MAX_PER_STAGE } else { 4 } {
                id += 1;
                add(&recent, id, &stage.to_string(), [403, 500][id % 2], "ANY");
            }
            if stage == 149 {
                let kept = |stage| recent.of_stage("a", stage).len();
                assert_eq!([kept("0"), kept("149")], [MAX_TOTAL / 150 / 2 * 2; 2]);
            }
        }
        assert_eq!(recent.0.lock().values().flat_map(failures).count(), MAX_TOTAL);
        assert!(recent.of_stage("a", "2").is_empty() && !recent.of_stage("a", "3").is_empty());
        assert!(recent.find(&id.to_string()).is_some());
    }
}
