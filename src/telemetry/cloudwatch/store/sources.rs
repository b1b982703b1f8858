//! The names of sources, which records have by number, and the metrics that each counts for.
//!
//! A source is a stage, a method, a function, or a metric that a client puts. Its name has these
//! parts between tabs: the namespace; its metrics, a line each behind their [`letter`]; and each of
//! its sets of dimensions, as the end of a [key](Metric::key).

use std::collections::{BTreeSet, HashMap};
use std::hash::BuildHasher;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use serde::{Deserialize, Serialize};

use super::file;
use crate::metric::{DAY, HOUR, HOURS_KEPT, MINUTE, Metric, MetricFilter};
use crate::values::letter;
use turnpike_observe::samples::Source;

/// Maximum size of all names, in bytes: some 150,000 sources.
const MAX_NAMES: u64 = 32 << 20;
/// What a source counts beside its name, in bytes.
const OVERHEAD: u64 = 64;
/// Time for which the file may lack that known sources have had values again, in seconds.
const STALE: i64 = 10 * MINUTE;

#[derive(Serialize, Deserialize)]
struct Entry {
    name: Arc<str>,
    /// A bit for each of its metrics that has ever had a value.
    present: u8,
    /// The start of the last hour with a value.
    last: i64,
}

#[derive(Default)]
pub(super) struct Sources {
    path: PathBuf,
    entries: HashMap<u64, Entry>,
    numbers: HashMap<Arc<str>, u64>,
    /// The hashes of all keys, each with the number of its source.
    keys: BTreeSet<(u64, u64)>,
    last_number: u64,
    /// When the file has to be written, if anything has changed.
    due: Option<i64>,
    /// What the file takes on disk, in bytes.
    pub(super) size: u64,
}

/// The name of a source of samples.
pub(super) fn name_of(source: &Source) -> String {
    let mut name = source.namespace.to_owned();
    for (at, (metric, measure)) in source.metrics.iter().enumerate() {
        name.extend([if at == 0 { '\t' } else { '\n' }, letter(Some(*measure))]);
        name.push_str(metric);
    }
    for set in &source.dimensions {
        let mut set: Vec<_> = set.iter().collect();
        set.sort();
        name.push('\t');
        for (dimension, value) in set {
            name.extend(["\n", dimension, "\n", &value.replace(['\n', '\t'], " ")]);
        }
    }
    name
}

/// The name of a client's metric, which has been [checked](Metric::check).
pub(super) fn name_of_metric(metric: &Metric) -> String {
    let Metric { namespace, metric_name, .. } = metric;
    let set = metric.key().split_off(namespace.len() + 1 + metric_name.len());
    format!("{namespace}\t{}{metric_name}\t{set}", letter(None))
}

/// Where a source's records have a metric, and its [`letter`].
pub(super) type Column = (usize, char);

/// The keys of all metrics that a source counts for.
fn keys_of(name: &str) -> impl Iterator<Item = (String, Column)> {
    let mut parts = name.split('\t');
    let (namespace, metrics) = (parts.next().unwrap_or_default(), parts.next().unwrap_or_default());
    parts.flat_map(move |set| {
        metrics.split('\n').enumerate().filter_map(move |(at, metric)| {
            Some(([namespace, "\n", metric.get(1..)?, set].concat(), (at, metric.chars().next()?)))
        })
    })
}

impl Sources {
    /// Reads the file, if there is one. Records have numbers up to `last_number`.
    pub(super) fn open(directory: &Path, last_number: u64) -> io::Result<Self> {
        let mut sources =
            Self { path: directory.join("sources-v1"), last_number, ..Self::default() };
        if sources.path.try_exists()? {
            let bytes = fs::read(&sources.path)?;
            let entries: HashMap<_, _> = file::read_part(&bytes, &sources.path).unwrap_or_default();
            entries.into_iter().for_each(|(number, entry)| sources.insert(number, entry));
            sources.size = file::on_disk(bytes.len() as u64);
        }
        Ok(sources)
    }

    fn hash(&self, key: &str) -> u64 {
        self.numbers.hasher().hash_one(key)
    }

    fn insert(&mut self, number: u64, entry: Entry) {
        for (key, _) in keys_of(&entry.name) {
            self.keys.insert((self.hash(&key), number));
        }
        self.last_number = self.last_number.max(number);
        self.numbers.insert(Arc::clone(&entry.name), number);
        self.entries.insert(number, entry);
    }

    /// The number of a source, and whether it is new.
    pub(super) fn number(&mut self, name: &str) -> (u64, bool) {
        if let Some(number) = self.numbers.get(name) {
            return (*number, false);
        }
        self.insert(self.last_number + 1, Entry { name: name.into(), present: 0, last: 0 });
        (self.last_number, true)
    }

    pub(super) fn is_known(&self, number: u64) -> bool {
        self.entries.contains_key(&number)
    }

    /// Notes that the metrics with these bits have values at a time.
    pub(super) fn note(&mut self, number: u64, present: u8, time: i64) {
        let Some(entry) = self.entries.get_mut(&number) else { return };
        if present & !entry.present != 0 || time > entry.last + DAY {
            self.due = Some(0);
        } else if time >= entry.last + HOUR {
            self.due = self.due.or(Some(time + STALE));
        }
        entry.present |= present;
        entry.last = entry.last.max(time - time % HOUR);
    }

    /// The sources that count for a metric, in order.
    pub(super) fn of_key(&self, key: &str) -> impl Iterator<Item = (u64, Column)> {
        let hash = self.hash(key);
        self.keys.range((hash, 0)..=(hash, u64::MAX)).filter_map(move |(_, number)| {
            let (_, column) = keys_of(&self.entries.get(number)?.name).find(|it| it.0 == key)?;
            Some((*number, column))
        })
    }

    /// The first `limit` keys behind `after` of metrics whose sources have had values since a time.
    pub(super) fn list(
        &self,
        filter: &MetricFilter,
        since: i64,
        after: &str,
        limit: usize,
    ) -> Vec<String> {
        let mut found = BTreeSet::new();
        for entry in self.entries.values().filter(|entry| entry.last + HOUR > since) {
            for (key, _) in keys_of(&entry.name).filter(|(_, (at, _))| entry.present >> at & 1 == 1)
            {
                let has_place = found.len() < limit || found.last().is_some_and(|last| key < *last);
                if has_place && *key > *after && filter.matches(&key) {
                    found.insert(key);
                }
                if found.len() > limit {
                    found.pop_last();
                }
            }
        }
        found.into_iter().collect()
    }

    /// Writes the file if that is due, with at most `room` bytes.
    pub(super) fn save(&mut self, now: i64, room: u64) -> io::Result<()> {
        if self.due.is_some_and(|due| due <= now) {
            self.forget(now, room.min(MAX_NAMES));
            let length = file::replace(&self.path, |out| file::write_part(out, &self.entries))?;
            (self.size, self.due) = (file::on_disk(length), None);
        }
        Ok(())
    }

    /// Forgets sources whose values have expired, and the longest silent ones that have no room.
    fn forget(&mut self, now: i64, room: u64) {
        let mut all: Vec<_> = self
            .entries
            .iter()
            .map(|(number, it)| (now - it.last, *number, it.name.len()))
            .collect();
        all.sort_unstable();
        let mut size = 0;
        for (silence, number, length) in all {
            size += OVERHEAD + length as u64;
            if size > room || silence > HOURS_KEPT + HOUR {
                self.entries.remove(&number);
            }
        }
        if self.entries.len() < self.numbers.len() {
            if size > room {
                tracing::warn!(
                    "too many distinct metrics; dropping the least recently active metrics"
                );
            }
            self.numbers.retain(|_, number| self.entries.contains_key(number));
            self.keys.retain(|(_, number)| self.entries.contains_key(number));
        }
    }
}
