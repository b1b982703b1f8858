//! The web ACL of a stage, with the metrics and the sampling of its rules.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use metrics::{Counter, Label};

use turnpike_observe::metrics::WEB_ACL_REQUESTS;
use turnpike_observe::samples::{self, ABSENT, Measure, Source};
use turnpike_waf::{Action, Activity, Rule, Sample, WebAcl};

/// Maximum number of samples per second for one rule on one node.
const SAMPLES_PER_SECOND: u64 = 20;

const CLOUDWATCH: &[(&str, Measure)] = &[
    ("AllowedRequests", Measure::Count),
    ("BlockedRequests", Measure::Count),
    ("CountedRequests", Measure::Count),
];

/// A web ACL, which all of its stages share.
pub(crate) struct SharedAcl {
    pub(crate) arn: String,
    pub(crate) name: String,
    /// The rules, or the reason why they could not be compiled.
    pub(crate) compiled: Result<WebAcl, String>,
    pub(crate) activity: Activity,
    /// One entry for each rule.
    observers: Vec<Observer>,
}

struct Observer {
    /// The rule's series in CloudWatch, if it has any.
    source: OnceLock<Option<Arc<Source>>>,
    /// `None` if the rule is not sampled.
    sampler: Option<Sampler>,
}

#[derive(Default)]
struct Sampler {
    second: AtomicU64,
    /// The number of matches in that second.
    matches: AtomicU64,
}

impl Sampler {
    /// Returns the weight of a sample if one is due. The first sample of a second also stands for
    /// the requests that were skipped before it.
    #[inline]
    fn weight(&self, now: Duration) -> Option<u64> {
        let (second, last) = (now.as_secs(), self.second.load(Relaxed));
        // Workers may pass here out of order, but a larger difference is a change of the clock.
        let is_new = second > last || second + 1 < last;
        if is_new && self.second.compare_exchange(last, second, Relaxed, Relaxed).is_ok() {
            return Some(1 + self.matches.swap(1, Relaxed).saturating_sub(SAMPLES_PER_SECOND));
        }
        (self.matches.fetch_add(1, Relaxed) < SAMPLES_PER_SECOND).then_some(1)
    }
}

impl SharedAcl {
    pub(super) fn new(
        arn: String,
        name: String,
        compiled: Result<WebAcl, String>,
        activity: Activity,
    ) -> Self {
        let observer = |rule: &Rule| Observer {
            source: OnceLock::new(),
            sampler: rule.visibility.iter().any(|it| it.has_samples).then(Sampler::default),
        };
        let observers = compiled.iter().flat_map(|acl| &acl.rules).map(observer).collect();
        Self { arn, name, compiled, activity, observers }
    }

    /// The series of `AWS/WAFV2` for a rule. Every request has one rule that allows or blocks it,
    /// and that rule also counts for `ALL`.
    #[cold]
    fn source(&self, acl: &WebAcl, rule: &Rule) -> Option<Arc<Source>> {
        let own = acl.rules.last()?.visibility.first()?;
        let is_default = acl.rules.last().is_some_and(|last| std::ptr::eq(last, rule));
        let enabled = rule.visibility.iter().filter(|it| it.has_metrics);
        let names = enabled.map(|it| if is_default { &rule.name } else { &it.metric }.as_str());
        let is_in_total = own.has_metrics && !matches!(rule.action, Action::Count(_));
        let region = self.arn.split(':').nth(3).unwrap_or_default();
        let series = |name: &str| {
            let pairs = [("Region", region), ("Rule", name), ("WebACL", &self.name)];
            pairs.map(|(dimension, value)| (dimension, value.to_owned())).into()
        };
        let dimensions: Vec<_> = names.chain(is_in_total.then_some("ALL")).map(series).collect();
        let source =
            Source { namespace: "AWS/WAFV2", metrics: CLOUDWATCH, dimensions, stage: None };
        (!source.dimensions.is_empty()).then(|| Arc::new(source))
    }

    /// Stores a sample under each of a rule's metric names that enables sampling.
    pub(crate) fn keep(&self, rule: &Rule, sample: &Sample) {
        for visibility in rule.visibility.iter().filter(|it| it.has_samples) {
            self.activity.samples.push(&self.arn, &visibility.metric, sample.clone());
        }
    }
}

/// A web ACL as one stage uses it.
pub(crate) struct StageAcl {
    pub(crate) shared: Arc<SharedAcl>,
    /// One entry for each rule. A series appears with the rule's first match.
    counters: Vec<OnceLock<Counter>>,
}

impl StageAcl {
    pub(super) fn new(shared: Arc<SharedAcl>) -> Self {
        Self { counters: shared.observers.iter().map(|_| OnceLock::new()).collect(), shared }
    }

    /// Counts a match of the rule at `index`. Returns the weight of a sample if one is due.
    #[inline]
    pub(crate) fn count(
        &self,
        acl: &WebAcl,
        index: usize,
        [api, stage]: [&str; 2],
        now: Duration,
    ) -> Option<u64> {
        let (rule, observer) = (&acl.rules[index], &self.shared.observers[index]);
        let counter = self.counters[index].get_or_init(|| {
            let values = [api, stage, &self.shared.name, &rule.name, rule.action.name()];
            let labels = WEB_ACL_REQUESTS.labels.iter().zip(values);
            let labels = labels.map(|(name, value)| Label::new(*name, value.to_owned()));
            metrics::counter!(WEB_ACL_REQUESTS.name, labels.collect::<Vec<_>>())
        });
        counter.increment(1);
        if samples::is_on()
            && let Some(source) = observer.source.get_or_init(|| self.shared.source(acl, rule))
        {
            let mut values = [ABSENT; 7];
            values[match rule.action {
                Action::Allow(_) => 0,
                Action::Block(_) => 1,
                Action::Count(_) => 2,
            }] = 1;
            samples::record_for(source, values);
        }
        observer.sampler.as_ref()?.weight(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weights_add_up_to_the_number_of_matches() {
        let sampler = Sampler::default();
        let seconds = [(100, 500), (101, 3), (100, 2), (50, 30), (51, 1)];
        let times = seconds.iter().flat_map(|(second, count)| vec![*second; *count]);
        let weights: Vec<_> =
            times.filter_map(|second| sampler.weight(Duration::from_secs(second))).collect();
        assert_eq!((weights.len(), weights.iter().sum::<u64>()), (46, 536));
    }
}
