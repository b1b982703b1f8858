//! Decides from the samples of all nodes whether a stage fails, why, and since when.

use std::collections::{BTreeMap, BTreeSet};

use turnpike_cluster::NodeId;

use super::traffic::{FAILING_PERCENT, OutageCount, Sample, StageReport, has_share};
use turnpike_observe::failures::{Cause, ResponseType};

/// The period by which a busy stage is judged, in seconds.
pub(super) const WINDOW: u64 = 15;
/// Fewer outages than this are not reported, because they may be chance.
const MIN_OUTAGES: u64 = 3;
/// The share of requests from which a failure is critical, and from which rare outages count.
const CRITICAL_PERCENT: u64 = 5;
/// Callers may leave a healthy backend, so they count only if they are this share of the requests.
const ABANDONED_PERCENT: u64 = 50;
/// A pause of the outages ends their period if it has this many seconds, and this many times the
/// usual number of successes.
const PAUSE: u64 = 10;

/// A stage that fails.
#[derive(Debug)]
pub(super) struct Failing {
    pub(super) since: i64,
    /// The period of the two counts, in seconds.
    pub(super) period: u64,
    pub(super) outages: u64,
    pub(super) successes: u64,
    pub(super) is_critical: bool,
    /// The most frequent kind of outage, and the reason of its latest one.
    pub(super) kind: String,
    pub(super) reason: Option<String>,
    /// The nodes that have had outages.
    pub(super) nodes: Vec<NodeId>,
}

/// A sample of any node.
struct AgedSample<'a> {
    age: u64,
    node: NodeId,
    sample: &'a Sample,
    /// Whether the node has dropped its earlier samples, so that their successes are unknown.
    is_cut_off: bool,
}

/// The samples of all nodes, newest first, and the outages that count.
struct Timeline<'a> {
    samples: &'a [AgedSample<'a>],
    counts: &'a dyn Fn(&OutageCount) -> bool,
}

impl Timeline<'_> {
    fn outages_in(&self, sample: &Sample) -> u64 {
        sample.outages.iter().filter(|it| (self.counts)(it)).map(|it| it.count).sum()
    }

    fn within(&self, period: u64) -> impl Iterator<Item = &AgedSample<'_>> {
        self.samples.iter().take_while(move |it| it.age <= period)
    }

    fn outages(&self, period: u64) -> u64 {
        self.within(period).map(|it| self.outages_in(it.sample)).sum()
    }

    fn successes(&self, period: u64) -> u64 {
        self.within(period).map(|it| it.sample.successes).sum()
    }

    fn fails_in_window(&self, percent: u64) -> bool {
        let outages = self.outages(WINDOW);
        outages >= MIN_OUTAGES && has_share(outages, self.successes(WINDOW), percent)
    }

    /// The period of the latest outages, if rare outages continue. The outages count as ended when
    /// more requests have succeeded after the last outage than between the outages.
    fn rare_period(&self, percent: u64) -> Option<u64> {
        let complete = self.samples.iter().take_while(|it| !it.is_cut_off);
        let mut ages = complete.filter(|it| self.outages_in(it.sample) > 0).map(|it| it.age);
        let latest = ages.clone().next()?;
        let oldest = ages.find(|age| self.outages(*age) >= MIN_OUTAGES)?;
        let after = self.successes(latest);
        let between = self.successes(oldest.saturating_sub(1).max(latest)) - after;
        let goes_on = after <= between && has_share(MIN_OUTAGES, after + between, percent);
        goes_on.then_some(oldest.max(WINDOW))
    }

    /// The start of the outages that are `share` of the requests now. It is the point from which they
    /// exceed half of that share the most, so that a stray error or a usual rate does not date them.
    fn onset(&self, share: f64) -> Option<i64> {
        let (mut score, mut best, mut since) = (0.0, f64::MIN, None);
        let (mut last_age, mut successes) = (None, 0);
        for AgedSample { age, sample, .. } in self.samples {
            let outages = self.outages_in(sample) as f64;
            score += outages - share / 2.0 * (outages + sample.successes as f64);
            if outages == 0.0 {
                successes += sample.successes;
                continue;
            }
            let is_unusual = successes as f64 > PAUSE as f64 * (1.0 - share) / share;
            if is_unusual && last_age.is_some_and(|last| age - last >= PAUSE) {
                break;
            }
            (last_age, successes) = (Some(*age), 0);
            // The successes of the first sample may have come before its outages.
            let candidate = score + share / 2.0 * sample.successes as f64;
            if candidate > best {
                let starts =
                    sample.outages.iter().filter(|it| (self.counts)(it)).map(|it| it.since);
                (best, since) = (candidate, starts.chain(since).min());
            }
        }
        since
    }
}

/// The samples of all nodes, newest first.
fn by_age(reports: &[(NodeId, StageReport)]) -> Vec<AgedSample<'_>> {
    let mut all = Vec::new();
    for (node, StageReport { now, history, .. }) in reports {
        for (index, sample) in history.samples.iter().enumerate() {
            let is_cut_off = index == 0 && history.is_full();
            all.push(AgedSample {
                age: now.saturating_sub(sample.at),
                node: *node,
                sample,
                is_cut_off,
            });
        }
    }
    all.sort_by_key(|it| it.age);
    all
}

/// Judges a stage. The outages of another deployment than `deployment` do not count, because a
/// rollback has repaired them.
pub(super) fn judge(reports: &[(NodeId, StageReport)], deployment: &str) -> Option<Failing> {
    let abandoned = ResponseType::ClientClosed.as_str();
    let is_current = |it: &OutageCount| it.deployment.is_empty() || it.deployment == deployment;
    let samples = &by_age(reports);
    let errors = Timeline { samples, counts: &|it| is_current(it) && it.kind != abandoned };
    let all = Timeline { samples, counts: &is_current };
    let (timeline, rare) = [
        (&errors, FAILING_PERCENT, CRITICAL_PERCENT),
        (&all, ABANDONED_PERCENT, ABANDONED_PERCENT),
    ]
    .into_iter()
    .find_map(|(timeline, percent, rare_percent)| match timeline.fails_in_window(percent) {
        true => Some((timeline, None)),
        false => Some((timeline, Some(timeline.rare_period(rare_percent)?))),
    })?;
    let period = rare.unwrap_or(WINDOW);
    let (mut kinds, mut nodes) = (BTreeMap::<&str, u64>::new(), BTreeSet::new());
    for aged in timeline.within(period) {
        for outage in aged.sample.outages.iter().filter(|it| (timeline.counts)(it)) {
            *kinds.entry(&outage.kind).or_default() += outage.count;
            nodes.insert(aged.node);
        }
    }
    let (kind, count) = kinds.into_iter().max_by_key(|(_, count)| *count)?;
    let (outages, successes) = (timeline.outages(period), timeline.successes(period));
    // A few odd requests can cause these two, so they are critical only while they keep coming.
    let is_doubtful = rare.is_some() && [abandoned, Cause::Backend5xx.as_str()].contains(&kind);
    let of_kind = Timeline { samples, counts: &|it| it.kind == kind };
    Some(Failing {
        since: of_kind.onset(count as f64 / (count + successes) as f64)?,
        is_critical: !is_doubtful && has_share(outages, successes, CRITICAL_PERCENT),
        reason: reports.iter().find_map(|(_, it)| it.history.reasons.get(kind)).cloned(),
        kind: kind.to_owned(),
        nodes: nodes.into_iter().collect(),
        period,
        outages,
        successes,
    })
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use turnpike_observe::failures::{Failure, Outages};

    use super::*;
    use crate::problems::traffic::Traffic;

    /// The second, the node, and its numbers of successes and of outages since its last sample.
    type Step = (u64, usize, i64, u64);

    fn verdict(steps: &[Step], now: u64, kind: &'static str, deployment: &str) -> Option<Failing> {
        let labels = ["a", "live"].map(str::to_owned);
        let mut nodes: [(Traffic, i64); 2] = Default::default();
        let mut steps = [steps, &[(now, 0, 0, 0), (now, 1, 0, 0)]].concat();
        steps.sort_by_key(|step| step.0);
        for (at, node, successes, count) in steps {
            let (traffic, total) = &mut nodes[node];
            *total += successes;
            let latest = Arc::new(Failure {
                api: "a".to_owned(),
                stage: "live".to_owned(),
                deployment: "d1".to_owned(),
                arrived: at * 1000,
                cause: Some(kind.into()),
                ..Failure::default()
            });
            let outages = (count > 0).then_some(Outages { latest, count });
            traffic.sample([(labels.clone(), *total)].into(), outages.into_iter().collect(), at);
        }
        let reports = nodes.iter().filter_map(|(traffic, _)| traffic.report(&labels, now));
        let failing = judge(&Vec::from_iter((1..).zip(reports)), deployment)?;
        assert!(nodes.iter().any(|(traffic, _)| !traffic.suspects().is_empty()));
        Some(failing)
    }

    /// A sample every `interval` seconds of a range.
    fn each(
        interval: usize,
        range: std::ops::Range<u64>,
        node: usize,
        successes: i64,
        outages: u64,
    ) -> Vec<Step> {
        range.step_by(interval).map(|at| (at, node, successes, outages)).collect()
    }

    #[test]
    fn a_stage_fails_from_its_first_outage_until_requests_succeed_again() {
        let rare = vec![(10, 0, 0, 1), (70, 1, 0, 1), (130, 0, 0, 1)];
        let probed = |end| [each(5, 0..end, 1, 1, 0), each(25, 12..70, 0, 0, 1)].concat();
        let cases: Vec<(&str, Vec<Step>, u64, Option<i64>)> = vec![
            ("healthy", vec![(10, 0, 100, 0)], 12, None),
            ("a burst", vec![(8, 0, 100, 0), (10, 0, 0, 20)], 12, Some(10)),
            ("two outages", vec![(10, 0, 0, 2)], 12, None),
            ("a usual share", each(2, 0..100, 0, 1000, 5), 100, None),
            ("a small share of all nodes", vec![(10, 0, 0, 5), (10, 1, 1000, 0)], 12, None),
            (
                "one of two nodes",
                [each(2, 50..300, 0, 0, 9), each(2, 1..300, 1, 9, 0)].concat(),
                300,
                Some(50),
            ),
            (
                "a long outage",
                [each(2, 0..50, 0, 9, 0), each(2, 50..900, 0, 0, 9)].concat(),
                900,
                Some(50),
            ),
            (
                "after usual errors",
                [each(2, 0..50, 0, 98, 2), each(2, 50..900, 0, 0, 99)].concat(),
                900,
                Some(50),
            ),
            (
                "after a stray error",
                [vec![(2, 0, 9, 1)], each(2, 4..10, 0, 10, 0), each(2, 10..20, 0, 0, 10)].concat(),
                20,
                Some(10),
            ),
            ("repaired", vec![(10, 0, 0, 20), (20, 0, 5, 0), (26, 0, 5, 0)], 26, None),
            ("repaired, then idle", vec![(10, 0, 0, 20), (12, 0, 1, 0)], 40, None),
            ("repaired within a sample", vec![(10, 0, 1, 20)], 40, None),
            (
                "a stray error after a repair",
                vec![(10, 0, 0, 50), (30, 0, 200, 0), (50, 0, 0, 1)],
                52,
                None,
            ),
            ("a second outage", vec![(10, 0, 0, 90), (40, 0, 9, 0), (70, 0, 0, 9)], 72, Some(70)),
            ("rare callers", rare.clone(), 200, Some(10)),
            ("rare callers, long ago", rare.clone(), 500, None),
            ("rare callers, repaired elsewhere", [rare, vec![(190, 1, 1, 0)]].concat(), 200, None),
            ("rare callers beside a probe", probed(85), 85, Some(12)),
            ("rare callers beside a probe, repaired", probed(130), 130, None),
        ];
        for (name, steps, now, expected) in cases {
            assert_eq!(
                verdict(&steps, now, "connect", "d1").map(|it| it.since),
                expected,
                "{name}"
            );
        }
        assert!(verdict(&[(10, 0, 0, 20)], 12, "connect", "d0").is_none(), "rolled back");
    }

    #[test]
    fn a_few_odd_requests_are_not_critical_for_long() {
        let left = ResponseType::ClientClosed.as_str();
        for (kind, step, now, expected) in [
            (left, (10, 0, 0, 9), 12, Some(true)),
            (left, (10, 0, 20, 9), 12, None),
            (left, (10, 0, 0, 9), 40, Some(false)),
            ("backend_5xx", (10, 0, 0, 3), 40, Some(false)),
            ("connect", (10, 0, 0, 3), 40, Some(true)),
            ("connect", (10, 0, 200, 3), 12, Some(false)),
        ] {
            let is_critical = verdict(&[step], now, kind, "d1").map(|it| it.is_critical);
            assert_eq!(is_critical, expected, "{kind} {step:?} {now}");
        }
    }
}
