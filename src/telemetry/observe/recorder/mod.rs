//! Stores the series of all metrics, writes them in Prometheus' text format, and removes those of
//! what has been deleted.

mod values;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::Ordering::{Acquire, Relaxed};
use std::time::Duration;

use indexmap::IndexMap;
use metrics::{
    Counter, Gauge, Histogram, Key, KeyName, Label, Metadata, SetRecorderError, SharedString, Unit,
};
use metrics_exporter_prometheus::formatting::{write_help_line, write_type_line};
use metrics_util::registry::Registry;
use parking_lot::Mutex;

use super::metrics::{ALL, CPU, GATEWAY_RESPONSES, INTEGRATION_FAILURES, Kind, Metric, UNROUTED};
use values::{Reading, Values, line};

/// Time for which the series of what was deleted are still shown.
pub const KEPT_AFTER_DELETION: Duration = Duration::from_secs(5 * 60);

/// Size at which a piece of the page is full, in bytes.
const PIECE: usize = 64 << 10;
/// Number of registries that the series are spread over. A scrape locks one at a time, and a worker
/// that registers a series waits for that one.
const SHARDS: usize = 64;

/// The series of all metrics. Clones share them.
#[derive(Clone)]
pub struct Recorder(Arc<Inner>);

struct Inner {
    shards: [Registry<Key, Values>; SHARDS],
    /// Series whose subject does not exist, and when that was first seen.
    deleted: Mutex<HashMap<Key, Duration>>,
    /// The labels `api` and `stage` of the failure counters that the next page shows as zero.
    late: Mutex<HashSet<[String; 2]>>,
}

/// A trace that shows one of the durations in a histogram.
#[derive(Clone, Copy)]
pub struct Exemplar {
    /// The trace's ID.
    pub trace: u128,
    /// The duration.
    pub took: Duration,
    /// When it ended, since 1970.
    pub at: Duration,
}

/// A text format of metrics.
#[derive(Clone, Copy, PartialEq)]
pub enum Format {
    /// Prometheus' own.
    Prometheus,
    /// OpenMetrics, which has exemplars.
    OpenMetrics,
}

/// What a series is about, if it is something that can be deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject<'a> {
    /// A method of a REST API.
    Method {
        /// The API's id.
        api: &'a str,
        /// The stage's name in metrics.
        stage: &'a str,
        /// The verb.
        method: &'a str,
        /// The resource's path.
        resource: &'a str,
    },
    /// A route of a WebSocket API.
    Route {
        /// The API's id.
        api: &'a str,
        /// The stage's name.
        stage: &'a str,
        /// The route's key; empty for events without a route.
        route: &'a str,
    },
    /// A stage.
    Stage {
        /// The API's id.
        api: &'a str,
        /// The stage's name.
        stage: &'a str,
    },
    /// A usage plan, by its id.
    Plan(&'a str),
    /// A function, by its name.
    Function(&'a str),
    /// An event source mapping, by its UUID.
    Mapping(&'a str),
    /// A node, by its id.
    Node(&'a str),
    /// Another member that this node has a link to, by its id.
    Peer(&'a str),
    /// A pool of backends by its name, or one of its targets by its address.
    Backend(&'a str, Option<&'a str>),
}

impl<'a> Subject<'a> {
    fn of(key: &'a Key) -> Option<Self> {
        let label = |name| key.labels().find(|label| label.key() == name).map(Label::value);
        let Some(api) = label("api") else {
            let of = |name, subject: fn(&'a str) -> Self| label(name).map(subject);
            return of("plan", Self::Plan)
                .or_else(|| of("mapping", Self::Mapping))
                .or_else(|| of("function", Self::Function))
                .or_else(|| of("node", Self::Node))
                .or_else(|| of("peer", Self::Peer))
                .or_else(|| Some(Self::Backend(label("pool")?, label("target"))));
        };
        let stage = label("stage")?;
        Some(match (label("method"), label("resource"), label("route")) {
            (Some(method), Some(resource), _) => Self::Method { api, stage, method, resource },
            (_, _, Some(route)) => Self::Route { api, stage, route },
            _ => Self::Stage { api, stage },
        })
    }

    /// Whether the same labels can mean something new later. The ids of plans never come again, so
    /// a counter of a deleted plan that somebody still holds counts for nobody.
    fn can_return(self) -> bool {
        !matches!(self, Self::Plan(_))
    }
}

impl Default for Recorder {
    fn default() -> Self {
        let shards = std::array::from_fn(|_| Registry::new(Values));
        Self(Arc::new(Inner { shards, deleted: Mutex::default(), late: Mutex::default() }))
    }
}

/// The process has a recorder already.
#[derive(Debug, thiserror::Error)]
#[error("this process already has a metrics recorder")]
pub struct AlreadyInstalled;

impl Recorder {
    /// Installs the process's recorder.
    pub fn install() -> Result<Self, AlreadyInstalled> {
        let recorder = Self::default();
        metrics::set_global_recorder(recorder.clone())
            .map_err(|SetRecorderError(_)| AlreadyInstalled)?;
        Ok(recorder)
    }

    fn shard(&self, key: &Key) -> &Registry<Key, Values> {
        // A registry and its tables use the lowest and the highest bits.
        &self.0.shards[(key.get_hash() >> 32) as usize % SHARDS]
    }

    /// Removes the series whose subject has not existed for [`KEPT_AFTER_DELETION`]. `now` is the
    /// time of day.
    ///
    /// No count of anything that exists is lost: a series stays while somebody holds a handle to
    /// it, and nobody can get one while it is being removed.
    pub fn remove_deleted(&self, now: Duration, exists: impl Fn(Subject<'_>) -> bool) {
        let mut deleted = self.0.deleted.lock();
        let mut found = HashMap::new();
        let mut note = |key: &Key| {
            if Subject::of(key).is_some_and(|subject| !exists(subject)) {
                found.insert(key.clone(), deleted.get(key).copied().unwrap_or(now));
            }
        };
        for registry in &self.0.shards {
            registry.visit_counters(|key, _| note(key));
            registry.visit_gauges(|key, _| note(key));
            registry.visit_histograms(|key, _| note(key));
        }
        // The last state of a target that has gone would keep its alert firing.
        for registry in &self.0.shards {
            registry.retain_gauges(|key, _| {
                !(found.contains_key(key) && matches!(Subject::of(key), Some(Subject::Backend(..))))
            });
        }
        let is_due = |since: Duration| now.saturating_sub(since) >= KEPT_AFTER_DELETION;
        let due: HashSet<Key> =
            found.extract_if(|_, since| is_due(*since)).map(|(key, _)| key).collect();
        *deleted = found;
        if due.is_empty() {
            return;
        }
        let stays = |key: &Key, handles: usize| {
            // It may have been created again since.
            !due.contains(key)
                || Subject::of(key)
                    .is_none_or(|subject| (handles > 0 && subject.can_return()) || exists(subject))
        };
        // The registry has one reference itself.
        for registry in &self.0.shards {
            registry.retain_counters(|key, value| stays(key, Arc::strong_count(value) - 1));
            registry.retain_gauges(|key, value| stays(key, Arc::strong_count(value) - 1));
            registry.retain_histograms(|key, value| stays(key, Arc::strong_count(value) - 1));
        }
    }

    /// Replaces all series of an info metric. Each item has the values of one series' labels.
    pub fn set_info(&self, metric: Metric, series: impl IntoIterator<Item = Vec<String>>) {
        let key = |values: Vec<String>| {
            // The formatter takes a backslash for the start of an escape sequence.
            let values = values.into_iter().map(|value| value.replace('\\', "\\\\"));
            let labels = metric.labels.iter().zip(values).map(|(name, it)| Label::new(*name, it));
            Key::from_parts(metric.name, labels.collect::<Vec<_>>())
        };
        let keys: Vec<_> = series.into_iter().map(key).collect();
        for key in &keys {
            self.shard(key).get_or_create_gauge(key, |value| value.store(1_f64.to_bits(), Relaxed));
        }
        let current: HashSet<_> = keys.iter().map(Key::get_hash).collect();
        for registry in &self.0.shards {
            registry.retain_gauges(|key, _| {
                key.name() != metric.name || current.contains(&key.get_hash())
            });
        }
    }

    /// Has the next page show zeros for the failure counters of these stages, by their labels `api` and
    /// `stage`. Prometheus needs that sample to see the first event.
    pub fn show_as_zero(&self, stages: HashSet<[String; 2]>) {
        *self.0.late.lock() = stages;
    }

    /// Makes a trace the exemplar of its bucket, in the series with these values of the labels.
    pub fn exemplify(&self, metric: Metric, values: &[&str], exemplar: Exemplar) {
        let labels = metric.labels.iter().zip(values);
        let labels: Vec<_> =
            labels.map(|(name, value)| Label::new(*name, value.to_string())).collect();
        let key = Key::from_parts(metric.name, labels);
        if let Some(durations) = self.shard(&key).get_histogram(&key) {
            durations.exemplify(exemplar);
        }
    }

    /// All metrics in Prometheus' text format. Counters hold whole numbers only, and a quiet
    /// process uses less than a second between two looks: so its processor time is given here.
    pub fn render(&self, cpu_seconds: f64) -> String {
        self.pieces(Format::Prometheus, cpu_seconds).collect()
    }

    /// The same in either format, piece by piece: the page of 10,000 methods has 60 MB. All values
    /// are read now.
    pub fn pieces(&self, format: Format, cpu_seconds: f64) -> impl Iterator<Item = String> + use<> {
        let mut parts: IndexMap<&str, Vec<Part>> =
            ALL.iter().map(|metric| (metric.name, Vec::new())).collect();
        let mut add = |key: &Key, part| {
            if let Some(parts) = parts.get_mut(key.name()) {
                parts.push(part);
            }
        };
        let late = std::mem::take(&mut *self.0.late.lock());
        let is_late = |key: &Key| {
            !late.is_empty()
                && [GATEWAY_RESPONSES.name, INTEGRATION_FAILURES.name, UNROUTED.name]
                    .contains(&key.name())
                && matches!(Subject::of(key), Some(Subject::Stage { api, stage })
                    if late.contains(&[api, stage].map(str::to_owned)))
        };
        for registry in &self.0.shards {
            registry.visit_counters(|key, value| {
                add(key, Part::Text(line(key, if is_late(key) { 0 } else { value.get() })));
            });
            registry.visit_gauges(|key, value| {
                add(key, Part::Text(line(key, f64::from_bits(value.load(Acquire)))))
            });
            registry.visit_histograms(|key, it| add(key, Part::Histogram(it.read(key, format))));
        }
        let end = if format == Format::OpenMetrics { "# EOF\n" } else { "" };
        let last = vec![Part::Text(format!("{} {cpu_seconds}\n{end}", CPU.name))];
        let metrics = ALL.iter().zip(parts.into_values()).chain([(&CPU, last)]);
        let mut parts =
            metrics.filter(|(_, series)| !series.is_empty()).flat_map(move |(metric, series)| {
                [Part::Text(head(metric, format))].into_iter().chain(series)
            });
        std::iter::from_fn(move || {
            let mut piece = String::with_capacity(PIECE + PIECE / 8);
            while piece.len() < PIECE
                && let Some(part) = parts.next()
            {
                match part {
                    Part::Text(text) => piece.push_str(&text),
                    Part::Histogram(reading) => reading.write(&mut piece),
                }
            }
            (!piece.is_empty()).then_some(piece)
        })
    }
}

impl metrics::Recorder for Recorder {
    // Metrics are described in `metrics`.
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        self.shard(key).get_or_create_counter(key, |value| Counter::from_arc(Arc::clone(value)))
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        self.shard(key).get_or_create_gauge(key, |value| Gauge::from_arc(Arc::clone(value)))
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        self.shard(key).get_or_create_histogram(key, |value| Histogram::from_arc(Arc::clone(value)))
    }
}

/// A part of the page.
enum Part {
    Text(String),
    Histogram(Box<Reading>),
}

/// The lines above a metric's series.
fn head(Metric { name, kind, help, .. }: &Metric, format: Format) -> String {
    // OpenMetrics names a counter without the suffix of its samples.
    let name =
        name.strip_suffix("_total").filter(|_| format == Format::OpenMetrics).unwrap_or(name);
    let kind = match kind {
        Kind::Counter => "counter",
        Kind::Gauge => "gauge",
        Kind::Histogram => "histogram",
    };
    let mut text = String::new();
    write_help_line(&mut text, name, None, None, help);
    write_type_line(&mut text, name, None, None, kind);
    text
}

#[cfg(test)]
mod tests {
    use metrics::{counter, gauge, histogram, with_local_recorder};

    use super::*;
    use crate::metrics::{LATENCY, PLAN_REQUESTS, REQUESTS, TERM};

    const PET: Subject<'_> =
        Subject::Method { api: "a", stage: "s", method: "GET", resource: "/pets" };

    fn method() -> Vec<Label> {
        let labels = [("api", "a"), ("stage", "s"), ("method", "GET"), ("resource", "/pets")];
        labels.map(|(name, value)| Label::new(name, value)).to_vec()
    }

    /// Removes what is deleted, and counts the lines that are left of each metric.
    fn left(recorder: &Recorder, now: u64, exists: impl Fn(Subject<'_>) -> bool) -> [usize; 3] {
        recorder.remove_deleted(Duration::from_secs(now), exists);
        let page = recorder.render(0.5);
        let lines = |name| page.lines().filter(|line| line.starts_with(name)).count();
        [REQUESTS, LATENCY, PLAN_REQUESTS].map(|metric| lines(metric.name))
    }

    #[test]
    fn series_go_some_time_after_what_they_are_about() {
        let recorder = Recorder::default();
        let (kept, histogram_lines) = (KEPT_AFTER_DELETION.as_secs(), values::BOUNDS.len() + 3);
        with_local_recorder(&recorder, || {
            gauge!(TERM.name).set(3.0);
            let plan = counter!(PLAN_REQUESTS.name, "plan" => "p");
            let requests = counter!(REQUESTS.name, method());
            histogram!(LATENCY.name, method()).record(0.1);
            let all = [1, histogram_lines, 1];
            assert_eq!(left(&recorder, 0, |_| true), all);
            assert_eq!(left(&recorder, 9 * kept, |_| false), all, "they are deleted now");
            assert_eq!(left(&recorder, 10 * kept - 1, |_| false), all);
            // The method is there again, and is deleted once more.
            assert_eq!(left(&recorder, 10 * kept, |subject| subject == PET), [1, all[1], 0]);
            assert_eq!(left(&recorder, 11 * kept, |_| false), [1, all[1], 0]);
            requests.increment(1);
            assert_eq!(left(&recorder, 12 * kept, |_| false), [1, 0, 0], "a request runs");
            // Whoever comes meanwhile counts in the same series.
            counter!(REQUESTS.name, method()).increment(1);
            assert!(recorder.render(0.5).contains("resource=\"/pets\"} 2\n"));
            drop((plan, requests));
            assert_eq!(left(&recorder, 13 * kept, |_| false), [1, 0, 0]);
            assert_eq!(left(&recorder, 14 * kept, |_| false), [0, 0, 0]);
            assert!(recorder.render(0.5).contains("\nturnpike_raft_term 3\n"));
        });
    }

    #[test]
    fn series_are_written_as_prometheus_reads_them() {
        let recorder = Recorder::default();
        with_local_recorder(&recorder, || {
            counter!(PLAN_REQUESTS.name, "plan" => "a\\b\"c\nd").increment(2);
            for seconds in [0.0001, 0.2, 31.0] {
                histogram!(LATENCY.name, "api" => "a").record(seconds);
            }
        });
        let page = recorder.render(0.5);
        for line in [
            r#"turnpike_plan_requests_total{plan="a\\b\"c\nd"} 2"#,
            "# TYPE turnpike_request_duration_seconds histogram",
            r#"turnpike_request_duration_seconds_bucket{api="a",le="0.0001"} 1"#,
            r#"turnpike_request_duration_seconds_bucket{api="a",le="0.1"} 1"#,
            r#"turnpike_request_duration_seconds_bucket{api="a",le="0.25"} 2"#,
            r#"turnpike_request_duration_seconds_bucket{api="a",le="30"} 2"#,
            r#"turnpike_request_duration_seconds_bucket{api="a",le="+Inf"} 3"#,
            r#"turnpike_request_duration_seconds_sum{api="a"} 31.2001"#,
            r#"turnpike_request_duration_seconds_count{api="a"} 3"#,
        ] {
            assert!(page.lines().any(|found| found == line), "{line}\n{page}");
        }
    }
}
