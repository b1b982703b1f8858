//! Records the metrics of one mapping, for Prometheus and for CloudWatch.

use std::cell::RefCell;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use metrics::{counter, gauge};

use crate::mapping::{Cause, Mapping};
use turnpike_observe::metrics as definitions;
use turnpike_observe::samples::{self, ABSENT, Measure, Sample, Source, micros};

/// A step that records are counted at. The order is that of `LABELS` and `EVENT_COUNTS`.
#[derive(Clone, Copy)]
pub(super) enum Step {
    Polled,
    Filtered,
    Invoked,
    Failed,
    Discarded,
    Reported,
    Deleted,
}

const LABELS: [&str; 7] =
    ["polled", "filtered", "invoked", "failed", "discarded", "reported", "deleted"];
/// The metrics of `AWS/Lambda` that `MetricsConfig` enables.
const EVENT_COUNTS: &[(&str, Measure)] = &[
    ("PolledEventCount", Measure::Count),
    ("FilteredOutEventCount", Measure::Count),
    ("InvokedEventCount", Measure::Count),
    ("FailedInvokeEventCount", Measure::Count),
    ("DroppedEventCount", Measure::Count),
    ("OnFailureDestinationDeliveredEventCount", Measure::Count),
    ("DeletedEventCount", Measure::Count),
];

/// The metrics of a running poller.
pub(super) struct Counts {
    labels: [(&'static str, String); 2],
    event_counts: Option<Arc<Source>>,
    iterator_age: Arc<Source>,
    /// The age of each shard's latest batch, for the shards that are not caught up.
    ages: RefCell<HashMap<String, Duration>>,
}

impl Counts {
    pub(super) fn new(mapping: &Mapping) -> Self {
        let (uuid, function) = (mapping.uuid.clone(), mapping.function.name.to_string());
        let source = |metrics: &'static [(&'static str, Measure)], dimension| {
            let dimensions = vec![vec![dimension]];
            Arc::new(Source { namespace: "AWS/Lambda", metrics, dimensions, stage: None })
        };
        let event_counts = source(EVENT_COUNTS, ("EventSourceMappingUUID", uuid.clone()));
        let age = source(&[("IteratorAge", Measure::Time)], ("FunctionName", function.clone()));
        definitions::gauge_of(definitions::EVENT_SOURCE_POLLERS).increment(1);
        Self {
            labels: [("mapping", uuid), ("function", function)],
            event_counts: mapping.settings.publishes_counts.then_some(event_counts),
            iterator_age: age,
            ages: RefCell::default(),
        }
    }

    fn labels_with(&self, name: &'static str, value: &str) -> [(&'static str, String); 3] {
        let [mapping, function] = self.labels.clone();
        [mapping, function, (name, value.to_owned())]
    }

    /// Counts records.
    pub(super) fn add(&self, step: Step, records: usize) {
        if records == 0 {
            return;
        }
        let labels = self.labels_with("step", LABELS[step as usize]);
        counter!(definitions::EVENT_SOURCE_RECORDS.name, &labels).increment(records as u64);
        if let Some(source) = &self.event_counts {
            sample(source, step as usize, records as u32);
        }
    }

    /// Counts a failure.
    pub(super) fn error(&self, cause: Cause) {
        let labels = self.labels_with("cause", &format!("{cause:?}").to_lowercase());
        counter!(definitions::EVENT_SOURCE_ERRORS.name, &labels).increment(1);
    }

    /// Records the age of the last record in a shard's batch; `None` if the shard is caught up.
    pub(super) fn set_age(&self, shard: &str, age: Option<Duration>) {
        let mut ages = self.ages.borrow_mut();
        match age {
            Some(age) => {
                sample(&self.iterator_age, 0, micros(Some(age)));
                ages.insert(shard.to_owned(), age);
            }
            None if ages.remove(shard).is_none() => return,
            None => {}
        }
        let oldest = ages.values().max().copied().unwrap_or_default();
        gauge!(definitions::EVENT_SOURCE_ITERATOR_AGE.name, &self.labels).set(oldest);
    }
}

impl Drop for Counts {
    fn drop(&mut self) {
        definitions::gauge_of(definitions::EVENT_SOURCE_POLLERS).decrement(1);
        // The last age would keep an alert firing after another node has taken over.
        if !self.ages.borrow().is_empty() {
            gauge!(definitions::EVENT_SOURCE_ITERATOR_AGE.name, &self.labels).set(0);
        }
    }
}

fn sample(source: &Arc<Source>, position: usize, value: u32) {
    if samples::is_on() {
        let mut values = [ABSENT; 7];
        values[position] = value;
        samples::record(Sample { source: Arc::clone(source), values });
    }
}
