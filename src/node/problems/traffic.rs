//! The recent successes and outages of each stage on this node, and the verdict on the whole cluster's.
//!
//! Requests do no extra work for this: successes come from the metrics, and outages from the recent
//! failures.

use std::collections::{BTreeMap, HashMap, VecDeque};

use serde::{Deserialize, Serialize};
use turnpike_cluster::NodeId;

use turnpike_model::id::StageName;
use turnpike_observe::failures::Outages;
use turnpike_traffic::stage::Side;

/// The period by which a stage is judged, in seconds.
pub(super) const WINDOW: u64 = 15;
/// A stage without requests in the window is judged by its last ones for this long, in seconds.
const REMEMBERED: u64 = 300;
/// A stage fails if at least this share of its requests do, in percent. 4xx responses do not count.
const FAILING_PERCENT: u64 = 1;
/// Fewer outages than this are not reported, because they may be chance.
const MIN_OUTAGES: u64 = 3;

/// The labels `api` and `stage` of the metrics. A canary has its own.
pub(super) type StageLabels = [String; 2];

/// What a stage has served between two samples.
struct Sample {
    /// The time of the later sample, in seconds since the node's start.
    at: u64,
    successes: u64,
    outages: Vec<Outages>,
}

/// A period in which a stage has been failing on one node.
#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Streak {
    /// Its start, in seconds since 1970.
    since: i64,
    outages: u64,
}

#[derive(Default)]
struct StageHistory {
    /// The samples with requests in the window, or else the last such sample.
    samples: VecDeque<Sample>,
    last_success: Option<u64>,
    streak: Option<Streak>,
}

/// The histories of the stages that have had requests recently.
#[derive(Default)]
pub(super) struct Traffic {
    /// The totals of successes at the last sample.
    totals: HashMap<StageLabels, i64>,
    stages: HashMap<StageLabels, StageHistory>,
}

/// The outages of one kind.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(super) struct CauseCount {
    pub(super) kind: String,
    pub(super) count: u64,
    /// The reason of the latest one.
    pub(super) reason: String,
    deployment: String,
}

/// One node's recent samples of a stage.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct StageReport {
    pub(super) labels: StageLabels,
    /// Seconds since the last request.
    idle: u64,
    /// Seconds since the last success. The maximum if there was none.
    since_success: u64,
    successes: u64,
    causes: Vec<CauseCount>,
    streak: Option<Streak>,
}

/// A stage that fails.
#[derive(Debug, PartialEq)]
pub(super) struct Failing {
    pub(super) since: i64,
    pub(super) outages: u64,
    pub(super) successes: u64,
    /// Whether the stage has had no request in the window, so that the numbers are older.
    pub(super) is_idle: bool,
    pub(super) main_cause: CauseCount,
    /// The nodes that have had outages.
    pub(super) nodes: Vec<NodeId>,
}

fn is_failing(outages: u64, successes: u64) -> bool {
    outages > 0 && outages * 100 >= (outages + successes) * FAILING_PERCENT
}

impl StageHistory {
    fn add(&mut self, sample: Sample) {
        let count = |sample: &Sample| sample.outages.iter().map(|it| it.count).sum::<u64>();
        let first = sample.outages.iter().map(|it| it.latest.arrived / 1000).min();
        let (new, at) = (count(&sample), sample.at);
        if sample.successes > 0 {
            self.last_success = Some(at);
        }
        self.samples.push_back(sample);
        self.forget_before(at);
        let successes = self.samples.iter().map(|it| it.successes).sum();
        if !is_failing(self.samples.iter().map(count).sum(), successes) {
            self.streak = None;
        } else if let Some(first) = first {
            let since = i64::try_from(first).unwrap_or_default();
            self.streak.get_or_insert(Streak { since, outages: 0 }).outages += new;
        }
    }

    fn forget_before(&mut self, now: u64) {
        while self.samples.len() > 1 && self.samples[0].at + WINDOW < now {
            self.samples.pop_front();
        }
    }

    fn report(&self, labels: &StageLabels, now: u64) -> StageReport {
        let mut causes = BTreeMap::<_, CauseCount>::new();
        for Outages { latest, count } in self.samples.iter().flat_map(|it| &it.outages) {
            let cause = causes.entry((latest.kind(), &latest.deployment)).or_default();
            *cause = CauseCount {
                kind: latest.kind().to_owned(),
                count: cause.count + count,
                reason: latest.reason.to_string(),
                deployment: latest.deployment.clone(),
            };
        }
        StageReport {
            labels: labels.clone(),
            idle: now.saturating_sub(self.samples.back().map_or(0, |it| it.at)),
            since_success: self.last_success.map_or(u64::MAX, |at| now.saturating_sub(at)),
            successes: self.samples.iter().map(|it| it.successes).sum(),
            causes: causes.into_values().collect(),
            streak: self.streak,
        }
    }
}

impl Traffic {
    /// Adds a sample. `totals` are the successes since the node's start, and `outages` are new.
    pub(super) fn sample(
        &mut self,
        totals: HashMap<StageLabels, i64>,
        outages: Vec<Outages>,
        now: u64,
    ) {
        let mut samples = HashMap::new();
        let empty = || Sample { at: now, successes: 0, outages: Vec::new() };
        for (labels, total) in &totals {
            let new = total - self.totals.get(labels).copied().unwrap_or_default();
            if let Ok(successes @ 1..) = u64::try_from(new) {
                samples.insert(labels.clone(), Sample { successes, ..empty() });
            }
        }
        self.totals = totals;
        for outage in outages {
            let side = if outage.latest.side == "canary" { Side::Canary } else { Side::Base };
            let stage = StageName::new(&outage.latest.stage);
            let labels = [outage.latest.api.clone(), side.counted(&stage).into_owned()];
            samples.entry(labels).or_insert_with(empty).outages.push(outage);
        }
        self.stages.retain(|_, history| {
            history.forget_before(now);
            history.samples.back().is_some_and(|last| now <= last.at + REMEMBERED)
        });
        for (labels, sample) in samples {
            self.stages.entry(labels).or_default().add(sample);
        }
    }

    /// The stages that are failing on this node, those with the most outages first.
    pub(super) fn suspects(&self) -> Vec<StageLabels> {
        let streaks = self.stages.iter().filter_map(|(labels, it)| Some((labels, it.streak?)));
        let mut streaks: Vec<_> = streaks.collect();
        streaks.sort_by_key(|(_, streak)| std::cmp::Reverse(streak.outages));
        streaks.into_iter().map(|(labels, _)| labels.clone()).collect()
    }

    /// The report of a stage, if it has had requests recently.
    pub(super) fn report(&self, labels: &StageLabels, now: u64) -> Option<StageReport> {
        Some(self.stages.get(labels)?.report(labels, now))
    }
}

/// Decides from all nodes' reports whether a stage fails. The outages of another deployment than
/// `deployment` do not count, because a rollback has repaired them.
pub(super) fn judge(reports: &[(NodeId, StageReport)], deployment: &str) -> Option<Failing> {
    let idle = reports.iter().map(|(_, report)| report.idle).min()?;
    let is_idle = idle > WINDOW;
    let (mut causes, mut successes, mut nodes) = (Vec::<CauseCount>::new(), 0, Vec::new());
    for (node, report) in reports.iter().filter(|(_, it)| it.idle <= idle.max(WINDOW)) {
        successes += report.successes;
        for cause in report.causes.iter().filter(|it| ["", deployment].contains(&&*it.deployment)) {
            match causes.iter_mut().find(|known| known.kind == cause.kind) {
                Some(known) => known.count += cause.count,
                None => causes.push(cause.clone()),
            }
            nodes.push(*node);
        }
    }
    nodes.dedup();
    let recent = causes.iter().map(|it| it.count).sum();
    // A node without requests cannot see that its streak has ended, but other nodes can.
    let last_success = reports.iter().map(|(_, report)| report.since_success).min()?;
    let current = || reports.iter().filter(|(_, it)| it.idle <= last_success.max(WINDOW));
    let streaks = || current().filter_map(|(_, report)| report.streak);
    let total: u64 = streaks().map(|streak| streak.outages).sum();
    // Among an idle stage's last requests, a success may have come after the repair.
    if total < MIN_OUTAGES || !is_failing(recent, successes) || is_idle && successes > 0 {
        return None;
    }
    Some(Failing {
        since: streaks().map(|streak| streak.since).min()?,
        outages: recent,
        successes,
        is_idle,
        main_cause: causes.into_iter().max_by_key(|cause| cause.count)?,
        nodes,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use turnpike_observe::failures::Failure;

    use super::*;

    /// The second, the node, and its numbers of successes and of outages since its last sample.
    type Step = (u64, usize, i64, u64);

    /// The start of the verdict at `now`, if the stage fails.
    fn failing_since(steps: &[Step], now: u64, deployment: &str) -> Option<i64> {
        let labels = ["a", "live"].map(str::to_owned);
        let mut nodes: [(Traffic, i64); 2] = Default::default();
        for &(at, node, successes, count) in steps.iter().chain(&[(now, 0, 0, 0), (now, 1, 0, 0)]) {
            let (traffic, total) = &mut nodes[node];
            *total += successes;
            let latest = Arc::new(Failure {
                api: "a".to_owned(),
                stage: "live".to_owned(),
                deployment: "d1".to_owned(),
                arrived: at * 1000,
                ..Failure::default()
            });
            let outages = (count > 0).then_some(Outages { latest, count });
            traffic.sample([(labels.clone(), *total)].into(), outages.into_iter().collect(), at);
        }
        let reports = nodes.iter().filter_map(|(traffic, _)| traffic.report(&labels, now));
        judge(&Vec::from_iter((1..).zip(reports)), deployment).map(|failing| failing.since)
    }

    #[test]
    fn a_stage_fails_until_requests_succeed_again() {
        let rare = [(10, 0, 0, 1), (70, 1, 0, 1), (130, 0, 0, 1)];
        let cases: &[(&str, &[Step], u64, Option<i64>)] = &[
            ("healthy", &[(10, 0, 100, 0)], 12, None),
            ("a burst", &[(8, 0, 100, 0), (10, 0, 0, 20)], 12, Some(10)),
            ("two outages", &[(10, 0, 0, 2)], 12, None),
            ("a usual share", &[(10, 0, 1000, 5)], 12, None),
            ("a small share of all nodes", &[(10, 0, 0, 5), (10, 1, 1000, 0)], 12, None),
            ("usual errors do not date it", &[(4, 0, 999, 1), (10, 0, 0, 90)], 12, Some(10)),
            ("repaired", &[(10, 0, 0, 20), (20, 0, 5, 0), (26, 0, 5, 0)], 26, None),
            ("repaired, then idle", &[(10, 0, 0, 20), (12, 0, 1, 0)], 40, None),
            ("repaired within a sample", &[(10, 0, 1, 20)], 40, None),
            ("rare callers", &rare, 200, Some(10)),
            ("rare callers, long ago", &rare, 500, None),
            ("rare, repaired elsewhere", &[rare[0], rare[1], rare[2], (190, 1, 1, 0)], 200, None),
            ("a second outage", &[(10, 0, 0, 9), (40, 0, 9, 0), (70, 0, 0, 9)], 72, Some(70)),
            (
                "successes on another node end a streak",
                &[(10, 0, 0, 9), (40, 1, 9, 0), (70, 1, 0, 1)],
                72,
                None,
            ),
        ];
        for (name, steps, now, expected) in cases {
            assert_eq!(failing_since(steps, *now, "d1"), *expected, "{name}");
        }
        assert_eq!(failing_since(&[(10, 0, 0, 20)], 12, "d0"), None, "rolled back");
    }
}
