//! The summaries of one node, in files below `cloudwatch/` in its data directory.
//!
//! There is one `record` for each source and period; the metrics of a set of dimensions are summed
//! up from their `sources` when they are asked for. Values wait in memory, where queries find them
//! too, until a flush writes them as a `segment`. The `history` merges segments, and gives the oldest
//! longer periods when there is no room.

mod bits;
mod file;
mod history;
mod record;
mod segment;
mod sources;

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, HashMap};
use std::fs::DirBuilder;
use std::io;
use std::os::unix::fs::DirBuilderExt;
use std::path::PathBuf;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::metric::{MINUTE, Metric, MetricFilter, Window};
use crate::summary::Summary;
use crate::values::{Values, shown};
use history::History;
use sources::Sources;
use turnpike_observe::samples::Source;

/// The store's directory within the node's.
const DIRECTORY: &str = "cloudwatch";
/// Maximum memory of what waits for a flush, in bytes.
const MAX_PENDING: usize = 96 << 20;
/// Memory of a waiting minute or of a new name, beside its contents, in bytes.
const OVERHEAD: usize = 128;
/// Maximum number of records that one query reads.
const MAX_RECORDS: usize = 2_000_000;
/// Number of records that reading a block counts as.
const BLOCK_RECORDS: usize = 8;
/// Maximum memory of one query's result, in bytes.
const MAX_RESULT: usize = 64 << 20;

/// Where and how much a node keeps.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The node's data directory.
    pub directory: PathBuf,
    /// Approximate maximum size of the files in bytes; 0 keeps nothing.
    pub size: u64,
    /// Nothing is written while fewer bytes are free on the disk.
    pub reserve: u64,
}

/// The periods of a window that have values, by their starts.
pub(crate) type Points = BTreeMap<i64, Summary>;

/// What is known of a metric in a window.
#[derive(Clone, Default, Serialize, Deserialize)]
pub struct Found {
    points: Points,
    /// Values from before this time, in seconds since 1970, are only kept in longer periods.
    pub since: i64,
}

impl Found {
    /// Adds what another node has found.
    pub(crate) fn merge(&mut self, other: &Self) {
        self.since = self.since.max(other.since);
        for (time, values) in &other.points {
            self.points.entry(*time).or_default().merge(values);
        }
    }

    /// The periods that lack no values, by their starts.
    pub fn whole(mut self) -> Points {
        self.points.split_off(&self.since)
    }
}

/// The summaries of one node. Its functions block; times are seconds since 1970.
pub struct Store {
    settings: Settings,
    /// Whether the files have been read, which is tried until it succeeds.
    is_open: bool,
    sources: Sources,
    history: History,
    /// By source and minute.
    pending: BTreeMap<(u64, i64), Values>,
    pending_bytes: usize,
    /// The numbers of the sources since the last flush, by their addresses, which stay theirs.
    numbers: HashMap<usize, (Arc<Source>, u64)>,
}

impl Store {
    /// A store that has not touched the disk yet.
    pub fn new(settings: Settings) -> Self {
        Self {
            settings,
            is_open: false,
            sources: Sources::default(),
            history: History::default(),
            pending: BTreeMap::new(),
            pending_bytes: 0,
            numbers: HashMap::new(),
        }
    }

    fn open(&mut self) -> io::Result<()> {
        if !self.is_open {
            let directory = self.settings.directory.join(DIRECTORY);
            self.history = History::open(directory.clone())?;
            let last = self.history.segments.iter().map(|it| it.last_source()).max();
            self.sources = Sources::open(&directory, last.unwrap_or(0))?;
            self.is_open = true;
        }
        Ok(())
    }

    /// Whether more may be added before the next flush. To be asked before adding.
    pub fn has_room(&mut self) -> bool {
        self.settings.size > 0 && self.pending_bytes < MAX_PENDING && self.open().is_ok()
    }

    /// Whether so much waits that the next flush should not.
    pub(crate) fn is_crowded(&self) -> bool {
        self.pending_bytes > MAX_PENDING / 2
    }

    /// The number of records that a flush would write.
    pub(crate) fn waiting(&self) -> usize {
        self.pending.len()
    }

    /// The most that the files have taken at once since the start, in bytes.
    pub fn peak(&self) -> u64 {
        self.history.peak + self.sources.size
    }

    /// Adds what a source has measured.
    pub fn add(&mut self, source: &Arc<Source>, time: i64, values: &Values) {
        let address = Arc::as_ptr(source).addr();
        let known = self.numbers.get(&address).map(|(_, number)| *number);
        let number = known.unwrap_or_else(|| self.number(&sources::name_of(source)));
        // A function has a new source for each sample.
        if known.is_none() && source.stage.is_some() {
            self.numbers.insert(address, (Arc::clone(source), number));
        }
        self.hold(number, time, values);
    }

    /// Adds values of a client's metric, which has been [checked](Metric::check).
    pub(crate) fn put(&mut self, metric: &Metric, time: i64, values: Summary) {
        let number = self.number(&sources::name_of_metric(metric));
        self.hold(number, time, &Values::of_summary(values));
    }

    fn number(&mut self, name: &str) -> u64 {
        let (number, is_new) = self.sources.number(name);
        self.pending_bytes += if is_new { OVERHEAD + name.len() } else { 0 };
        number
    }

    fn hold(&mut self, number: u64, time: i64, values: &Values) {
        self.sources.note(number, values.present(), time);
        let held = self.pending.entry((number, time - time % MINUTE)).or_insert_with(|| {
            self.pending_bytes += OVERHEAD;
            Values::default()
        });
        self.pending_bytes -= held.weight();
        held.merge(values);
        self.pending_bytes += held.weight();
    }

    /// Writes what waits, and makes room. What could not be written still waits.
    pub fn flush(&mut self, now: i64) -> io::Result<()> {
        self.open()?;
        self.numbers.clear();
        if self.pending.is_empty() {
            return Ok(());
        }
        let Settings { directory, size, reserve } = &self.settings;
        let disk = rustix::fs::statvfs(directory)?;
        if disk.f_bavail.saturating_mul(disk.f_frsize) < *reserve {
            return Err(io::ErrorKind::StorageFull.into());
        }
        DirBuilder::new().recursive(true).mode(0o700).create(directory.join(DIRECTORY))?;
        self.sources.save(now, size / 8)?;
        let pending: Vec<_> = self.pending.iter().map(|(&(n, time), it)| (n, time, it)).collect();
        let sources = pending.chunk_by(|a, b| a.0 == b.0).map(|minutes| {
            let packed = minutes.iter().map(|(_, time, it)| (*time, record::pack(&it.summaries())));
            (minutes[0].0, packed.collect())
        });
        self.history.add(now, sources)?;
        (self.pending, self.pending_bytes) = (BTreeMap::new(), 0);
        self.history.sync()?;
        let budget = size.saturating_sub(self.sources.size);
        self.history.compact(now, budget, &|number| self.sources.is_known(number))
    }

    /// The periods of metrics, by their [keys](Metric::key); `None` if that is too much work or too
    /// large an answer. A stored period counts for the window's period in which it starts.
    pub fn points(&mut self, wanted: &[(String, Window)]) -> io::Result<Option<Vec<Found>>> {
        self.open()?;
        let (mut all, mut records, mut weight) = (Vec::new(), 0, 0);
        for (key, window) in wanted {
            let points = self.read(key, *window, &mut records)?;
            weight += points.values().map(Summary::weight).sum::<usize>();
            if records > MAX_RECORDS || weight > MAX_RESULT {
                return Ok(None);
            }
            all.push(Found { points, since: self.history.whole_since(window.period) });
        }
        Ok(Some(all))
    }

    /// Counts the `records` that it reads, and gives up beyond [`MAX_RECORDS`].
    fn read(&self, key: &str, window: Window, records: &mut usize) -> io::Result<Points> {
        let columns: BTreeMap<_, _> = self.sources.of_key(key).collect();
        let (mut points, times) = (Points::new(), window.start..window.end);
        let mut add = |source: u64, time: i64, summaries: Vec<Summary>| {
            let (at, letter) = columns[&source];
            if let Some(summary) = summaries.into_iter().nth(at).filter(|it| !it.is_empty()) {
                let start = time - (time - window.start) % window.period;
                points.entry(start).or_default().merge(&shown(letter, summary));
            }
        };
        let segments = self.history.segments.iter();
        for segment in segments.filter(|it| it.extent.period <= window.period && it.touches(&times))
        {
            for block in segment.blocks_of(columns.keys().copied()) {
                *records += BLOCK_RECORDS;
                if *records > MAX_RECORDS {
                    return Ok(Points::new());
                }
                for (source, found) in segment.block(block, |it| columns.contains_key(&it))? {
                    for (time, bytes) in found.iter().filter(|(time, _)| times.contains(time)) {
                        add(source, *time, record::unpack(bytes).unwrap_or_default());
                        *records += 1;
                    }
                }
            }
        }
        for &source in columns.keys() {
            for ((_, time), values) in
                self.pending.range((source, times.start)..(source, times.end))
            {
                add(source, *time, values.summaries());
                *records += 1;
            }
        }
        Ok(points)
    }

    /// The first `limit` keys behind `after` of metrics that have had values since a time.
    pub(crate) fn names(
        &mut self,
        filter: &MetricFilter,
        since: i64,
        after: &str,
        limit: usize,
    ) -> io::Result<Vec<String>> {
        self.open()?;
        Ok(self.sources.list(filter, since, after, limit))
    }
}
