//! The values of counters, gauges and histograms, and their lines on the metrics page.

use std::fmt::Write;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::{Arc, LazyLock};

use metrics::atomics::AtomicU64;
use metrics::{CounterFn, HistogramFn, Key};
use metrics_exporter_prometheus::formatting::sanitize_label_value;
use parking_lot::Mutex;

use super::{Exemplar, Format};
use crate::metrics::ALL;
use crate::per_thread::Striped;

/// Upper bounds of the histograms' buckets, in seconds: from a tenth of a millisecond to the
/// longest integration.
pub(super) const BOUNDS: [f64; 17] = [
    0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
    5.0, 10.0, 30.0,
];

/// The `le` label of each bucket, including `+Inf`.
static BOUND_LABELS: LazyLock<Vec<String>> = LazyLock::new(|| {
    let bounds = BOUNDS.iter().map(f64::to_string).chain(["+Inf".to_owned()]);
    bounds.map(|bound| format!("le=\"{bound}\"}} ")).collect()
});

/// One series.
pub(super) struct Series {
    /// The hash of its key, which tells it from the others of its subject.
    pub(super) hash: u64,
    /// Its metric's index in [`ALL`].
    pub(super) metric: usize,
    /// Its name and labels, as the page shows them.
    pub(super) name: Box<str>,
    pub(super) value: Value,
}

impl Series {
    /// Returns `None` for a metric that is not declared.
    pub(super) fn new(key: &Key, value: Value) -> Option<Self> {
        let metric = ALL.iter().position(|metric| metric.name == key.name())?;
        let mut name = String::with_capacity(256) + key.name();
        for (index, label) in key.labels().enumerate() {
            let is_plain = !label.value().bytes().any(|byte| matches!(byte, b'"' | b'\\' | b'\n'));
            let escaped = (!is_plain).then(|| sanitize_label_value(label.value()));
            let text = escaped.as_deref().unwrap_or(label.value());
            name.extend([if index == 0 { "{" } else { "," }, label.key(), "=\"", text, "\""]);
        }
        name.extend(key.labels().next().map(|_| '}'));
        Some(Self { hash: key.get_hash(), metric, name: name.as_str().into(), value })
    }
}

/// The value of a series. Its handles are further references.
#[derive(Clone)]
pub(super) enum Value {
    Counter(Arc<Count>),
    Gauge(Arc<AtomicU64>),
    Histogram(Arc<Durations>),
}

impl Value {
    pub(super) fn has_handles(&self) -> bool {
        match self {
            Self::Counter(value) => Arc::strong_count(value) > 1,
            Self::Gauge(value) => Arc::strong_count(value) > 1,
            Self::Histogram(value) => Arc::strong_count(value) > 1,
        }
    }
}

/// The value of a counter.
#[derive(Default)]
pub(super) struct Count(Striped<AtomicU64>);

impl Count {
    pub(super) fn get(&self) -> u64 {
        self.0.parts().map(|part| part.load(Relaxed)).sum()
    }
}

impl CounterFn for Count {
    fn increment(&self, value: u64) {
        self.0.part().fetch_add(value, Relaxed);
    }

    fn absolute(&self, value: u64) {
        let others: u64 = self.0.parts().skip(1).map(|part| part.load(Relaxed)).sum();
        self.0.first().fetch_max(value.saturating_sub(others), Relaxed);
    }
}

/// The durations that one part of a histogram has recorded.
#[derive(Default)]
struct Buckets {
    /// The number of durations in each bucket; the last one has those above all bounds.
    counts: [AtomicU64; BOUNDS.len() + 1],
    nanoseconds: AtomicU64,
}

/// A histogram of durations.
#[derive(Default)]
pub(super) struct Durations {
    buckets: Striped<Buckets>,
    /// The latest trace in each bucket, once there is any.
    exemplars: Mutex<Option<Box<[Option<Exemplar>; BOUNDS.len() + 1]>>>,
}

fn bucket_of(seconds: f64) -> usize {
    BOUNDS.partition_point(|bound| *bound < seconds)
}

impl HistogramFn for Durations {
    fn record(&self, seconds: f64) {
        let part = self.buckets.part();
        part.counts[bucket_of(seconds)].fetch_add(1, Relaxed);
        part.nanoseconds.fetch_add((seconds * 1e9) as u64, Relaxed);
    }
}

impl Durations {
    /// Makes a trace the exemplar of its bucket.
    pub(super) fn exemplify(&self, exemplar: Exemplar) {
        let bucket = bucket_of(exemplar.took.as_secs_f64());
        self.exemplars.lock().get_or_insert_default()[bucket] = Some(exemplar);
    }

    pub(super) fn read(&self, series: &str, format: Format) -> Reading {
        let parts = || self.buckets.parts();
        Reading {
            series: series.to_owned(),
            counts: std::array::from_fn(|at| parts().map(|it| it.counts[at].load(Relaxed)).sum()),
            seconds: parts().map(|it| it.nanoseconds.load(Relaxed) as f64).sum::<f64>() / 1e9,
            exemplars: self.exemplars.lock().clone().filter(|_| format == Format::OpenMetrics),
        }
    }
}

/// A histogram at one moment, a tenth as large as its lines.
pub(super) struct Reading {
    /// Its name and labels.
    series: String,
    counts: [u64; BOUNDS.len() + 1],
    seconds: f64,
    exemplars: Option<Box<[Option<Exemplar>; BOUNDS.len() + 1]>>,
}

impl Reading {
    pub(super) fn write(&self, text: &mut String) {
        let series = &self.series;
        let (name, labels) = series.split_at(series.find('{').unwrap_or(series.len()));
        let start = match labels.strip_suffix('}') {
            Some(open) => [name, "_bucket", open, ","].concat(),
            None => [name, "_bucket{"].concat(),
        };
        let mut count = 0;
        for (at, bound) in BOUND_LABELS.iter().enumerate() {
            count += self.counts[at];
            text.extend([start.as_str(), bound, itoa::Buffer::new().format(count)]);
            if let Some(Exemplar { trace, took, at }) =
                self.exemplars.as_ref().and_then(|it| it[at])
            {
                let (took, at) = (took.as_secs_f64(), at.as_secs_f64());
                let _ = write!(text, " # {{trace_id=\"{trace:032x}\"}} {took} {at:.3}");
            }
            text.push('\n');
        }
        let _ = writeln!(text, "{name}_sum{labels} {}\n{name}_count{labels} {count}", self.seconds);
    }
}
