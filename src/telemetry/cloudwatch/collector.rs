//! Sums up the samples of this node's requests, for the store and for `turnpike top`.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::store::Store;
use crate::summary::{Statistic, Summary};
use crate::values::{Values, letter, shown};
use turnpike_observe::metrics::{SAMPLES_DROPPED, counter_of};
use turnpike_observe::samples::{self, Measure, Source};

/// Number of whole seconds that [`Activity`] is about.
const RECENT: i64 = 5;

/// What a stage has served in the last seconds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Activity {
    /// Requests or messages per second.
    pub requests: f64,
    /// Those per second that failed by their callers' fault.
    pub client_errors: f64,
    /// Those per second that failed otherwise.
    pub server_errors: f64,
    /// Latencies in milliseconds.
    pub latency: Summary,
}

impl Activity {
    /// Adds that of another node or stage.
    pub fn merge(&mut self, other: &Self) {
        self.requests += other.requests;
        self.client_errors += other.client_errors;
        self.server_errors += other.server_errors;
        self.latency.merge(&other.latency);
    }

    fn add(&mut self, measure: Measure, values: &Summary) {
        let rate = values.get(Statistic::Sum).unwrap_or(0.0) / RECENT as f64;
        match measure {
            Measure::Requests => self.requests += rate,
            Measure::ClientErrors => self.client_errors += rate,
            Measure::ServerErrors => self.server_errors += rate,
            Measure::Latency => self.latency.merge(values),
            Measure::Count | Measure::Time | Measure::Bytes => {}
        }
    }
}

/// Activity by the API's ID, its name, and the stage.
pub(crate) type Stages = BTreeMap<[String; 3], Activity>;

/// The metrics of this node.
pub(crate) struct Collector {
    pub(crate) store: Store,
    /// What the sources of stages have measured, by second.
    recent: BTreeMap<i64, Vec<(Arc<Source>, Values)>>,
    /// The second of the last collection, which the waiting samples belong to.
    second: i64,
}

impl Collector {
    pub(crate) fn new(store: Store) -> Self {
        Self { store, recent: BTreeMap::new(), second: 0 }
    }

    /// Takes all waiting samples. To be called at the start of each second, and before queries.
    pub(crate) fn collect(&mut self, now: i64) {
        let second = std::mem::replace(&mut self.second, now).clamp(now - 1, now);
        self.recent.retain(|second, _| (now - RECENT..=now).contains(second));
        for (source, samples) in samples::take_lists() {
            if !self.store.has_room() {
                counter_of(SAMPLES_DROPPED).increment(samples.len() as u64);
                continue;
            }
            let values = Values::of_samples(samples);
            self.store.add(&source, second, &values);
            if source.stage.is_some() {
                self.recent.entry(second).or_default().push((source, values));
            }
        }
    }

    /// What the stages have served in the last whole seconds.
    pub(crate) fn activity(&self) -> Stages {
        let mut all = Stages::new();
        for (source, values) in self.recent.range(..self.second).flat_map(|(_, sources)| sources) {
            let activity = all.entry(source.stage.clone().unwrap_or_default()).or_default();
            for ((_, measure), summary) in source.metrics.iter().zip(values.summaries()) {
                activity.add(*measure, &shown(letter(Some(*measure)), summary));
            }
        }
        all
    }
}
