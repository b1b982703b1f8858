//! The recent successes and outages of each stage on this node.
//!
//! Successes come from the metrics, and outages from the recent failures. Successful requests
//! therefore do no extra work for this.

use std::collections::{BTreeMap, HashMap, VecDeque};

use serde::{Deserialize, Serialize};

use turnpike_model::id::StageName;
use turnpike_observe::failures::Outages;
use turnpike_traffic::stage::Side;

/// Time for which a sample is kept, in seconds.
const REMEMBERED: u64 = 300;
/// Maximum number of samples of a stage. A busy stage has one every second or two.
const MAX_SAMPLES: usize = 40;
/// A stage can fail only if at least this share of its requests do, in percent.
pub(super) const FAILING_PERCENT: u64 = 1;

/// The labels `api` and `stage` of the metrics. A canary has its own.
pub(super) type StageLabels = [String; 2];

/// The outages of one kind in a sample.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct OutageCount {
    pub(super) kind: String,
    pub(super) deployment: String,
    pub(super) count: u64,
    /// The start of these outages, in seconds since 1970. In the oldest sample, it includes the
    /// outages that have led up to that sample.
    pub(super) since: i64,
}

/// A stage's successes and outages since the previous sample. Other 4xx responses are not counted.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Sample {
    /// The time, in seconds since the node's start.
    pub(super) at: u64,
    pub(super) successes: u64,
    pub(super) outages: Vec<OutageCount>,
}

/// The samples of a stage that have requests, oldest first.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct StageHistory {
    pub(super) samples: VecDeque<Sample>,
    /// The reason of the latest outage of each kind.
    pub(super) reasons: BTreeMap<String, String>,
}

/// A stage's history, as a node reports it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct StageReport {
    pub(super) labels: StageLabels,
    /// The time of the report, in seconds since the node's start.
    pub(super) now: u64,
    pub(super) history: StageHistory,
}

/// The histories of the stages that have had requests recently.
#[derive(Default)]
pub(super) struct Traffic {
    /// The totals of successes at the last sample.
    totals: HashMap<StageLabels, i64>,
    stages: HashMap<StageLabels, StageHistory>,
}

/// Whether outages are at least a share of the requests.
pub(super) fn has_share(outages: u64, successes: u64, percent: u64) -> bool {
    outages > 0 && outages * 100 >= (outages + successes) * percent
}

impl StageHistory {
    /// Whether older samples have been dropped for lack of room.
    pub(super) fn is_full(&self) -> bool {
        self.samples.len() == MAX_SAMPLES
    }

    fn sample_at(&mut self, now: u64) -> &mut Sample {
        if self.samples.back().is_none_or(|last| last.at < now) {
            if self.is_full() {
                self.drop_oldest();
            }
            self.samples.push_back(Sample { at: now, ..Sample::default() });
        }
        let last = self.samples.len() - 1;
        &mut self.samples[last]
    }

    /// If the oldest outages continue at a similar rate, the next ones inherit their start.
    fn drop_oldest(&mut self) {
        let Some(oldest) = self.samples.pop_front() else { return };
        for old in oldest.outages {
            let mut successes = oldest.successes;
            for sample in &mut self.samples {
                if let Some(next) = sample.outages.iter_mut().find(|it| it.kind == old.kind) {
                    let share =
                        |outages: u64, others: u64| outages as f64 / (outages + others) as f64;
                    if 2.0 * share(old.count, successes) >= share(next.count, sample.successes) {
                        next.since = old.since;
                    }
                    break;
                }
                successes += sample.successes;
            }
        }
    }

    /// The largest number of latest outages that are a sufficient share of the requests since.
    fn suspicious_outages(&self) -> u64 {
        let (mut outages, mut successes, mut found) = (0, 0, 0);
        for sample in self.samples.iter().rev() {
            outages += sample.outages.iter().map(|it| it.count).sum::<u64>();
            successes += sample.successes;
            if has_share(outages, successes, FAILING_PERCENT) {
                found = outages;
            }
        }
        found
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
        self.stages.retain(|_, history| {
            while history.samples.front().is_some_and(|oldest| oldest.at + REMEMBERED < now) {
                history.drop_oldest();
            }
            !history.samples.is_empty()
        });
        for (labels, total) in &totals {
            let new = total - self.totals.get(labels).copied().unwrap_or_default();
            if let Ok(successes @ 1..) = u64::try_from(new) {
                self.stages.entry(labels.clone()).or_default().sample_at(now).successes +=
                    successes;
            }
        }
        self.totals = totals;
        for Outages { latest, count } in outages {
            let side = if latest.side == "canary" { Side::Canary } else { Side::Base };
            let labels =
                [latest.api.clone(), side.counted(&StageName::new(&latest.stage)).into_owned()];
            let history = self.stages.entry(labels).or_default();
            let (kind, deployment) = (latest.kind().to_owned(), latest.deployment.clone());
            history.reasons.insert(kind.clone(), latest.reason.to_string());
            let since = i64::try_from(latest.arrived / 1000).unwrap_or_default();
            history.sample_at(now).outages.push(OutageCount { kind, deployment, count, since });
        }
    }

    /// The stages that may be failing, those with the most outages first.
    pub(super) fn suspects(&self) -> Vec<StageLabels> {
        let all =
            self.stages.iter().map(|(labels, history)| (history.suspicious_outages(), labels));
        let mut suspects: Vec<_> = all.filter(|(outages, _)| *outages > 0).collect();
        suspects.sort_unstable();
        suspects.into_iter().rev().map(|(_, labels)| labels.clone()).collect()
    }

    /// The report of a stage, if it has had requests recently.
    pub(super) fn report(&self, labels: &StageLabels, now: u64) -> Option<StageReport> {
        Some(StageReport { labels: labels.clone(), now, history: self.stages.get(labels)?.clone() })
    }
}
