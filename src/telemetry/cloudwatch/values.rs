//! The values of all metrics of one source, while they are in memory.

use crate::metric::Unit;
use crate::summary::{self, Summary};
use turnpike_observe::samples::{ABSENT, Measure};

/// Number of samples from which on they are summed up. Fewer are smaller and cheaper as they are.
const MAX_SAMPLES: usize = 128;

/// Values of a source's metrics, as they were measured: times are in microseconds.
#[derive(Clone, Default)]
pub struct Values {
    samples: Vec<[u32; 7]>,
    /// One for each metric, or none.
    summed: Vec<Summary>,
}

impl Values {
    /// The values of these samples, each with a value for each metric or [`ABSENT`].
    pub fn of_samples(samples: Vec<[u32; 7]>) -> Self {
        let mut values = Self { samples, summed: Vec::new() };
        values.shrink();
        values
    }

    /// The values of a source with one metric.
    pub(crate) fn of_summary(summary: Summary) -> Self {
        Self { samples: Vec::new(), summed: vec![summary] }
    }

    pub(crate) fn merge(&mut self, other: &Self) {
        self.samples.extend(&other.samples);
        summary::merge_each(&mut self.summed, &other.summed);
        self.shrink();
    }

    fn shrink(&mut self) {
        if self.samples.len() >= MAX_SAMPLES {
            *self = Self { summed: self.summaries(), samples: Vec::new() };
        }
    }

    /// A summary for each metric.
    pub(crate) fn summaries(&self) -> Vec<Summary> {
        let mut column = Vec::with_capacity(self.samples.len());
        let summary = |at: usize| {
            column.clear();
            column.extend(self.samples.iter().map(|sample| sample[at]));
            column.sort_unstable();
            let present = &column[..column.partition_point(|value| *value != ABSENT)];
            let runs = present.chunk_by(u32::eq).map(|run| (run[0].into(), run.len() as f64));
            Summary::of(Unit::default(), runs)
        };
        let mut all = (0..self.samples.first().map_or(0, |it| it.len())).map(summary).collect();
        summary::merge_each(&mut all, &self.summed);
        all
    }

    /// A bit for each metric that has a value.
    pub(crate) fn present(&self) -> u8 {
        let has = |at: &usize| {
            self.summed.get(*at).is_some_and(|summary| !summary.is_empty())
                || self.samples.iter().any(|sample| sample[*at] != ABSENT)
        };
        (0..7).filter(has).fold(0, |bits, at| bits | 1 << at)
    }

    /// Approximate memory in bytes.
    pub(crate) fn weight(&self) -> usize {
        self.samples.capacity() * size_of::<[u32; 7]>()
            + self.summed.iter().map(Summary::weight).sum::<usize>()
    }
}

/// The letter by which the names of sources say how a metric's values are [`shown`].
pub(crate) fn letter(measure: Option<Measure>) -> char {
    match measure {
        Some(Measure::Latency | Measure::Time) => 't',
        Some(Measure::Bytes) => 'b',
        Some(_) => 'c',
        None => '=',
    }
}

/// A summary in the unit that CloudWatch has for it.
pub(crate) fn shown(letter: char, summary: Summary) -> Summary {
    match letter {
        't' => Summary { unit: Unit::MILLISECONDS, ..summary.in_thousands() },
        'b' => Summary { unit: Unit::BYTES, ..summary },
        'c' => Summary { unit: Unit::COUNT, ..summary },
        _ => summary,
    }
}
