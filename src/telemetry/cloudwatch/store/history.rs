//! All segments from the oldest to the newest, and how they are kept few and small enough.
//!
//! Each value is in exactly one segment. Only neighbours that were written on the same day are
//! merged, and the result has the numbers of all their flushes: so what a crash has left of them is
//! recognized. Periods get longer towards the oldest.

use std::cmp::Reverse;
use std::fs::{self, File};
use std::io;
use std::ops::Range;
use std::path::PathBuf;

use super::record;
use super::segment::{Extent, Records, Segment};
use crate::metric::{DAY, KEPT, MINUTE, MINUTES_KEPT};
use crate::summary::merge_each;

/// Number of segments of about equally many flushes that are merged into one.
const FAN: usize = 4;
/// Size up to which segments are merged, in bytes: queries wait meanwhile.
const MAX_MERGED: u64 = 16 << 20;
/// Maximum number of steps after a flush. More are due only after a pause or with a smaller budget.
const MAX_STEPS: usize = 16;

#[derive(Default)]
pub(super) struct History {
    directory: PathBuf,
    pub(super) segments: Vec<Segment>,
    /// The most that they have taken at once, during merges too, in bytes.
    pub(super) peak: u64,
}

enum Step {
    /// Makes one of these segments, with periods of this length.
    Merge(Range<usize>, i64),
    Remove(usize),
}

impl History {
    /// Finds the segments in a directory, and removes those that are damaged or replaced.
    pub(super) fn open(directory: PathBuf) -> io::Result<Self> {
        let (mut found, mut segments) = (Vec::new(), Vec::<Segment>::new());
        let entries = directory.try_exists()?.then(|| fs::read_dir(&directory)).transpose()?;
        for entry in entries.into_iter().flatten() {
            let path = entry?.path();
            if path.extension().is_some_and(|it| it == "v1") {
                match Segment::open(path.clone())? {
                    Some(segment) => found.push(segment),
                    None => fs::remove_file(path)?,
                }
            }
        }
        found.sort_by_key(|it| (*it.extent.flushes.start(), Reverse(*it.extent.flushes.end())));
        for segment in found {
            let first = segment.extent.flushes.start();
            match segments.last().is_some_and(|last| last.extent.flushes.contains(first)) {
                true => fs::remove_file(segment.path)?,
                false => segments.push(segment),
            }
        }
        Ok(Self { directory, segments, peak: 0 })
    }

    /// Adds a segment of minutes.
    pub(super) fn add(
        &mut self,
        now: i64,
        sources: impl Iterator<Item = Records>,
    ) -> io::Result<()> {
        let number = self.segments.last().map_or(0, |last| last.extent.flushes.end() + 1);
        let extent = Extent { flushes: number..=number, written: (now, now), period: MINUTE };
        self.segments.push(Segment::write(&self.directory, extent, sources.map(Ok))?);
        self.peak = self.peak.max(size(&self.segments));
        Ok(())
    }

    /// Waits until the names of all files are on disk.
    pub(super) fn sync(&self) -> io::Result<()> {
        File::open(&self.directory)?.sync_all()
    }

    /// The time from which on no value is in a longer period than this.
    pub(super) fn whole_since(&self, period: i64) -> i64 {
        let Some(at) = self.segments.iter().rposition(|it| it.extent.period > period) else {
            return 0;
        };
        // The earliest, in case the clock was set back.
        self.segments[at..].iter().map(|it| it.extent.written.1 + 1).min().unwrap_or(0)
    }

    /// Merges and removes what is too old, or too much for `budget` bytes. Records of sources that
    /// are not known any more are left out of merges.
    pub(super) fn compact(
        &mut self,
        now: i64,
        budget: u64,
        is_known: &dyn Fn(u64) -> bool,
    ) -> io::Result<()> {
        // The rest is for the segment that is being written.
        let (room, largest) = (budget / 8 * 7, MAX_MERGED.min(budget / 32));
        for _ in 0..MAX_STEPS {
            let yielding = self.expired(now).or_else(|| self.surplus(now, room));
            let step = yielding.map(|at| self.coarser(at, largest));
            match step.or_else(|| self.small(now, largest)) {
                Some(Step::Merge(range, period)) => self.merge(range, period, is_known)?,
                Some(Step::Remove(at)) => fs::remove_file(self.segments.remove(at).path)?,
                None => break,
            }
        }
        Ok(())
    }

    /// The oldest segment with periods of this length. The newest of all stays as it is.
    fn oldest(&self, period: i64) -> Option<usize> {
        self.segments.split_last()?.1.iter().position(|it| it.extent.period == period)
    }

    fn expired(&self, now: i64) -> Option<usize> {
        KEPT.iter().rev().find_map(|(period, kept)| {
            self.oldest(*period).filter(|at| self.segments[*at].extent.written.1 < now - kept)
        })
    }

    /// The segment that gives way if there is no room: the oldest of the length that takes most.
    /// The last 15 days are given up only if little else is left.
    fn surplus(&self, now: i64, room: u64) -> Option<usize> {
        if size(&self.segments) <= room {
            return None;
        }
        let candidates = KEPT.iter().filter_map(|&(period, _)| {
            let taken = size(self.segments.iter().filter(|it| it.extent.period == period));
            let at = self.oldest(period)?;
            let is_dear = period == DAY && self.segments[at].extent.written.1 >= now - MINUTES_KEPT;
            Some((!is_dear || taken > room / 4 * 3, taken, at))
        });
        candidates.max().map(|(_, _, at)| at)
    }

    /// Gives a segment the next longer periods, together with its neighbour if that has them.
    fn coarser(&self, at: usize, largest: u64) -> Step {
        let own = &self.segments[at];
        let Some(&(period, _)) = KEPT.iter().find(|(period, _)| *period > own.extent.period) else {
            return Step::Remove(at);
        };
        let joins = self.segments[..at].last().is_some_and(|before| {
            // A period that two segments share takes its room twice.
            let is_short = before.extent.written.1 - before.extent.written.0 < 3 * period;
            kind(before) == (period, kind(own).1) && (before.size < largest || is_short)
        });
        Step::Merge(at - usize::from(joins)..at + 1, period)
    }

    /// Merges small neighbours: today's if they are alike, so that none is copied often.
    fn small(&self, now: i64, largest: u64) -> Option<Step> {
        let level = |it: &Segment| {
            (it.extent.flushes.end() - it.extent.flushes.start() + 1).ilog(FAN as u64)
        };
        self.segments.iter().enumerate().find_map(|(at, first)| {
            let is_past = kind(first).1 != now / DAY;
            let range = at..at + if is_past { 2 } else { FAN };
            let all = self.segments.get(range.clone())?;
            let fits = |it| kind(it) == kind(first) && (is_past || level(it) == level(first));
            (all.iter().all(fits) && size(all) <= largest)
                .then_some(Step::Merge(range, first.extent.period))
        })
    }

    fn merge(
        &mut self,
        range: Range<usize>,
        period: i64,
        is_known: &dyn Fn(u64) -> bool,
    ) -> io::Result<()> {
        let [first, last] = [range.start, range.end - 1].map(|at| &self.segments[at].extent);
        let flushes = *first.flushes.start()..=*last.flushes.end();
        let extent = Extent { flushes, written: (first.written.0, last.written.1), period };
        let sources = joined(&self.segments[range.clone()])
            .filter(|found| found.as_ref().map_or(true, |(source, _)| is_known(*source)))
            .map(|found| found.map(|records| in_periods(records, period)));
        let merged = Segment::write(&self.directory, extent, sources)?;
        self.peak = self.peak.max(size(&self.segments) + merged.size);
        let path = merged.path.clone();
        let replaced: Vec<_> = self.segments.splice(range, [merged]).map(|it| it.path).collect();
        self.sync()?;
        replaced.into_iter().filter(|old| *old != path).try_for_each(fs::remove_file)
    }
}

fn size<'a>(segments: impl IntoIterator<Item = &'a Segment>) -> u64 {
    segments.into_iter().map(|it| it.size).sum()
}

/// The length of a segment's periods, and the day on which it was written.
fn kind(segment: &Segment) -> (i64, i64) {
    (segment.extent.period, segment.extent.written.0 / DAY)
}

/// Each source with its records from all of these segments.
fn joined(segments: &[Segment]) -> impl Iterator<Item = io::Result<Records>> {
    let mut inputs: Vec<_> = segments.iter().map(|it| it.sources().peekable()).collect();
    // An error comes before all sources.
    let number = |next: &io::Result<Records>| next.as_ref().map_or(0, |(source, _)| *source);
    std::iter::from_fn(move || {
        let source = inputs.iter_mut().filter_map(|input| input.peek().map(number)).min()?;
        let mut own = inputs.iter_mut().filter_map(|it| it.next_if(|next| number(next) == source));
        Some(own.try_fold((source, Vec::new()), |mut all, next| {
            all.1.extend(next?.1);
            Ok(all)
        }))
    })
}

/// One record for each period of this length.
fn in_periods((source, mut records): Records, period: i64) -> Records {
    records.sort_by_key(|(time, _)| *time);
    let merged = records.chunk_by_mut(|a, b| a.0 / period == b.0 / period).map(|alike| {
        let time = alike[0].0 / period * period;
        if let [(_, only)] = alike {
            return (time, std::mem::take(only));
        }
        let mut all = alike.iter().filter_map(|(_, bytes)| record::unpack(bytes));
        let mut sum = all.next().unwrap_or_default();
        all.for_each(|more| merge_each(&mut sum, &more));
        (time, record::pack(&sum))
    });
    (source, merged.collect())
}
