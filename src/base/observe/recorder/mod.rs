//! Stores the series of all metrics, writes them in Prometheus' text format, and removes those of
//! what has been deleted.

mod page;
mod subject;
mod successes;
mod values;

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};
use std::sync::Arc;
use std::time::Duration;

use metrics::{
    Counter, Gauge, Histogram, Key, KeyName, Label, Metadata, SetRecorderError, SharedString, Unit,
};
use parking_lot::{Mutex, RwLock};

use super::log_event::is_control;
use super::metrics::{ALL, GATEWAY_RESPONSES, INTEGRATION_FAILURES, Metric, UNROUTED};
use page::Page;
pub use subject::Subject;
use values::{Series, Value};

/// Time for which the series of what was deleted are still shown.
pub const KEPT_AFTER_DELETION: Duration = Duration::from_secs(5 * 60);

/// Number of tables that the series are spread over. A scrape locks one at a time, and a worker
/// that registers a series waits for that one.
const SHARDS: usize = 64;

/// The series of all metrics. Clones share them.
#[derive(Clone)]
pub struct Recorder(Arc<Inner>);

struct Inner {
    /// The groups by their IDs.
    shards: [RwLock<foldhash::HashMap<u64, Group>>; SHARDS],
    /// Makes the IDs, which are long enough to be unique.
    hashing: RandomState,
    /// The groups whose subject does not exist, and when that was first seen.
    deleted: Mutex<HashMap<u64, Duration>>,
    /// The labels `api` and `stage` of the failure counters that the next page shows as zero.
    late: Mutex<HashSet<[String; 2]>>,
}

/// All series of one subject, so that a scrape looks it up once, or one series without a subject.
struct Group {
    /// The key of any of them.
    key: Key,
    series: Vec<Series>,
}

impl Group {
    fn find(&self, key: &Key) -> Option<Value> {
        let hash = key.get_hash();
        self.series.iter().find(|series| series.hash == hash).map(|series| series.value.clone())
    }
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

impl Default for Recorder {
    fn default() -> Self {
        let shards = std::array::from_fn(|_| RwLock::default());
        Self(Arc::new(Inner {
            shards,
            hashing: RandomState::new(),
            deleted: Mutex::default(),
            late: Mutex::default(),
        }))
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

    fn shard(&self, group: u64) -> &RwLock<foldhash::HashMap<u64, Group>> {
        &self.0.shards[group as usize % SHARDS]
    }

    fn group_of(&self, key: &Key) -> u64 {
        self.0.hashing.hash_one(Subject::of(key).ok_or_else(|| key.get_hash()))
    }

    fn find(&self, group: u64, key: &Key) -> Option<Value> {
        self.shard(group).read().get(&group)?.find(key)
    }

    /// Finds or creates a series. Returns `None` for a metric that is not declared.
    fn register(&self, key: &Key, new: fn() -> Value) -> Option<Value> {
        let id = self.group_of(key);
        self.find(id, key).or_else(|| {
            let series = Series::new(key, new())?;
            let mut shard = self.shard(id).write();
            let group = shard
                .entry(id)
                .or_insert_with(|| Group { key: key.clone(), series: Vec::with_capacity(1) });
            if group.find(key).is_none() {
                group.series.push(series);
            }
            group.find(key)
        })
    }

    fn gauge(&self, key: &Key) -> Gauge {
        let Some(Value::Gauge(value)) = self.register(key, || Value::Gauge(Arc::default())) else {
            return Gauge::noop();
        };
        Gauge::from_arc(value)
    }

    /// Removes the series whose subject has not existed for [`KEPT_AFTER_DELETION`]. `now` is the
    /// time of day.
    ///
    /// No count of anything that exists is lost: a series stays while somebody holds a handle to
    /// it, and nobody can get one while it is being removed.
    pub fn remove_deleted(&self, now: Duration, exists: impl Fn(Subject<'_>) -> bool) {
        let mut deleted = self.0.deleted.lock();
        let before = std::mem::take(&mut *deleted);
        let is_gone =
            |group: &Group| Subject::of(&group.key).is_some_and(|subject| !exists(subject));
        for shard in &self.0.shards {
            let gone = Vec::from_iter(
                shard.read().iter().filter(|(_, it)| is_gone(it)).map(|(id, _)| *id),
            );
            for id in gone {
                let since = before.get(&id).copied().unwrap_or(now);
                let is_due = now.saturating_sub(since) >= KEPT_AFTER_DELETION;
                deleted.extend((!is_due).then_some((id, since)));
                let mut shard = shard.write();
                // It may have been created again since.
                let Some(Group { key, series }) =
                    shard.get_mut(&id).filter(|it| !is_due || is_gone(it))
                else {
                    continue;
                };
                let subject = Subject::of(key);
                series.retain(|series| match (subject, &series.value) {
                    // The last state of a target that has gone would keep its alert firing.
                    (Some(Subject::Backend(..)), Value::Gauge(_)) => false,
                    (_, value) => {
                        !is_due || value.has_handles() && subject.is_some_and(Subject::can_return)
                    }
                });
                if series.is_empty() {
                    shard.remove(&id);
                }
            }
        }
    }

    /// Replaces all series of an info metric. Each item has the values of one series' labels.
    pub fn set_info(&self, metric: Metric, series: impl IntoIterator<Item = Vec<String>>) {
        self.set_all(metric, series.into_iter().map(|labels| (labels, 1.0)));
    }

    /// Like [`Self::set_info`], with a value for each series.
    pub fn set_all(&self, metric: Metric, series: impl IntoIterator<Item = (Vec<String>, f64)>) {
        let key = |values: Vec<String>| {
            // Alerts copy labels into messages for terminals and chats.
            let values = values.into_iter().map(|value| value.replace(is_control, "\u{fffd}"));
            // The formatter takes a backslash for the start of an escape sequence.
            let values = values.map(|value| value.replace('\\', "\\\\"));
            let labels = metric.labels.iter().zip(values).map(|(name, it)| Label::new(*name, it));
            Key::from_parts(metric.name, labels.collect::<Vec<_>>())
        };
        let mut current = foldhash::HashSet::default();
        for (labels, value) in series {
            let key = key(labels);
            self.gauge(&key).set(value);
            current.insert(key.get_hash());
        }
        let index = ALL.iter().position(|known| known.name == metric.name);
        for shard in &self.0.shards {
            shard.write().retain(|_, Group { series, .. }| {
                series.retain(|it| Some(it.metric) != index || current.contains(&it.hash));
                !series.is_empty()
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
        if let Some(Value::Histogram(durations)) = self.find(self.group_of(&key), &key) {
            durations.exemplify(exemplar);
        }
    }

    /// The number of requests and WebSocket events that each stage has served without an error,
    /// by the labels `api` and `stage`. The number falls when the series of a route are removed.
    pub fn successes(&self) -> HashMap<[String; 2], i64> {
        let mut all = HashMap::new();
        for shard in &self.0.shards {
            for group in shard.read().values() {
                let count: i64 = group.series.iter().map(successes::counted_by).sum();
                if count != 0
                    && let Some(
                        Subject::Method { api, stage, .. } | Subject::Route { api, stage, .. },
                    ) = Subject::of(&group.key)
                {
                    *all.entry([api, stage].map(str::to_owned)).or_default() += count;
                }
            }
        }
        all
    }

    /// The value of a counter without labels.
    pub fn count(&self, metric: Metric) -> u64 {
        let key = Key::from_name(metric.name);
        match self.find(self.group_of(&key), &key) {
            Some(Value::Counter(count)) => count.get(),
            _ => 0,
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
        const FAILURES: [&str; 3] =
            [GATEWAY_RESPONSES.name, INTEGRATION_FAILURES.name, UNROUTED.name];
        let (mut page, late) = (Page::new(format), std::mem::take(&mut *self.0.late.lock()));
        for shard in &self.0.shards {
            for group in shard.read().values() {
                let is_late = !late.is_empty()
                    && matches!(Subject::of(&group.key), Some(Subject::Stage { api, stage })
                        if late.contains(&[api, stage].map(str::to_owned)));
                for series in &group.series {
                    page.add(series, is_late && FAILURES.contains(&ALL[series.metric].name));
                }
            }
        }
        page.finish(cpu_seconds)
    }
}

impl metrics::Recorder for Recorder {
    // Metrics are described in `metrics`.
    fn describe_counter(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_gauge(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}
    fn describe_histogram(&self, _: KeyName, _: Option<Unit>, _: SharedString) {}

    fn register_counter(&self, key: &Key, _: &Metadata<'_>) -> Counter {
        let Some(Value::Counter(value)) = self.register(key, || Value::Counter(Arc::default()))
        else {
            return Counter::noop();
        };
        Counter::from_arc(value)
    }

    fn register_gauge(&self, key: &Key, _: &Metadata<'_>) -> Gauge {
        self.gauge(key)
    }

    fn register_histogram(&self, key: &Key, _: &Metadata<'_>) -> Histogram {
        let Some(Value::Histogram(value)) = self.register(key, || Value::Histogram(Arc::default()))
        else {
            return Histogram::noop();
        };
        Histogram::from_arc(value)
    }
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
