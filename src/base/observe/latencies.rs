//! A histogram of latencies that nodes exchange: few bytes, and it can be merged.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Each power of two of microseconds is divided into 2^4 = 16 buckets of the same width, so a
/// bucket is at most 6.25 percent wide, and a value from its middle is at most 3.2 percent off.
const DIVISION: u32 = 4;

/// Number of buckets: up to 2^27 µs, 134 seconds. Longer latencies count in the last one.
pub(crate) const BUCKETS: usize = (27 - DIVISION as usize + 1) << DIVISION;

/// How many requests had which latency, in buckets whose width grows with the latency.
///
/// It is serialized as bytes: for each bucket that isn't empty the number of buckets skipped before
/// it and its count, both as LEB128. Nodes of different releases exchange it, so the buckets
/// can't be changed.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(into = "Vec<u8>", try_from = "Vec<u8>")]
pub struct Latencies {
    /// The counts of all buckets up to the last that isn't empty.
    counts: Vec<u64>,
}

impl Latencies {
    /// From the counts of all buckets.
    pub(crate) fn of_buckets(mut counts: Vec<u64>) -> Self {
        let used = counts.iter().rposition(|count| *count > 0).map_or(0, |last| last + 1);
        counts.truncate(used);
        Self { counts }
    }

    /// Counts `requests` of the same latency.
    pub fn add(&mut self, latency: Duration, requests: u64) {
        if requests == 0 {
            return;
        }
        let bucket = bucket(latency);
        if self.counts.len() <= bucket {
            self.counts.resize(bucket + 1, 0);
        }
        self.counts[bucket] = self.counts[bucket].saturating_add(requests);
    }

    /// Adds what another node or another step has counted.
    pub fn merge(&mut self, other: &Self) {
        if self.counts.len() < other.counts.len() {
            self.counts.resize(other.counts.len(), 0);
        }
        for (count, more) in self.counts.iter_mut().zip(&other.counts) {
            *count = count.saturating_add(*more);
        }
    }

    /// The requests that were counted after `earlier` was read.
    pub fn since(&self, earlier: &Self) -> Self {
        let before = earlier.counts.iter().chain(std::iter::repeat(&0));
        let counts = self.counts.iter().zip(before).map(|(now, then)| now.saturating_sub(*then));
        Self::of_buckets(counts.collect())
    }

    /// Number of requests.
    pub fn total(&self) -> u64 {
        self.counts.iter().fold(0, |total, count| total.saturating_add(*count))
    }

    /// The latency that a share `q` (0 to 1) of the requests does not exceed; zero without
    /// requests. Within a bucket, latencies are taken as evenly spread.
    pub fn quantile(&self, q: f64) -> Duration {
        let rank = (self.total() as f64 * q.clamp(0.0, 1.0)).max(f64::MIN_POSITIVE);
        let mut below = 0.0;
        for (bucket, count) in self.counts.iter().enumerate() {
            let count = *count as f64;
            if count > 0.0 && below + count >= rank {
                let (start, end) = (edge(bucket) as f64, edge(bucket + 1) as f64);
                // Not the very end: that is the next bucket's.
                let share = ((rank - below) / count).min(0.999);
                return Duration::from_secs_f64((start + (end - start) * share) / 1e6);
            }
            below += count;
        }
        Duration::ZERO
    }

    /// Number of requests that took longer than `limit`, rounded up to the end of its bucket.
    pub fn above(&self, limit: Duration) -> u64 {
        let slower = self.counts.iter().skip(bucket(limit) + 1);
        slower.fold(0, |total, count| total.saturating_add(*count))
    }
}

/// The bucket of a latency.
pub(crate) fn bucket(latency: Duration) -> usize {
    let micros = u64::try_from(latency.as_micros()).unwrap_or(u64::MAX);
    // Below 2^DIVISION there is a bucket for each microsecond.
    let power = (micros | 1).ilog2().saturating_sub(DIVISION);
    let bucket = ((power as usize) << DIVISION) + (micros >> power) as usize;
    bucket.min(BUCKETS - 1)
}

/// The first microsecond of a bucket.
fn edge(bucket: usize) -> u64 {
    let power = (bucket >> DIVISION).saturating_sub(1);
    ((bucket - (power << DIVISION)) as u64) << power
}

impl From<Latencies> for Vec<u8> {
    fn from(latencies: Latencies) -> Self {
        let mut bytes = Self::new();
        let mut skipped = 0;
        for count in latencies.counts {
            if count == 0 {
                skipped += 1;
                continue;
            }
            write_number(&mut bytes, skipped);
            write_number(&mut bytes, count);
            skipped = 0;
        }
        bytes
    }
}

impl TryFrom<Vec<u8>> for Latencies {
    type Error = &'static str;

    fn try_from(bytes: Vec<u8>) -> Result<Self, Self::Error> {
        let mut rest = bytes.as_slice();
        let mut counts = Vec::new();
        while !rest.is_empty() {
            let skipped = read_number(&mut rest)?;
            let count = read_number(&mut rest)?;
            if skipped >= (BUCKETS - counts.len()) as u64 {
                return Err("a latency histogram has too many buckets");
            }
            counts.resize(counts.len() + skipped as usize, 0);
            counts.push(count);
        }
        Ok(Self::of_buckets(counts))
    }
}

fn write_number(bytes: &mut Vec<u8>, mut number: u64) {
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
}

fn read_number(bytes: &mut &[u8]) -> Result<u64, &'static str> {
    let mut number = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let (byte, rest) = bytes.split_first().ok_or("a latency histogram is truncated")?;
        *bytes = rest;
        let bits = u64::from(byte & 0x7f);
        if (bits << shift) >> shift != bits {
            break;
        }
        number |= bits << shift;
        if byte & 0x80 == 0 {
            return Ok(number);
        }
    }
    Err("a latency histogram contains a number that is too large")
}

#[cfg(test)]
mod tests {
    use proptest::prelude::{Strategy, any, prop, prop_assert, prop_assert_eq, proptest};

    use super::*;

    #[test]
    fn every_microsecond_has_one_bucket() {
        assert_eq!((bucket(Duration::ZERO), edge(0)), (0, 0));
        for at in 1..BUCKETS {
            let start = Duration::from_micros(edge(at));
            assert_eq!(bucket(start), at);
            assert_eq!(bucket(start - Duration::from_nanos(1)), at - 1);
        }
        assert_eq!(bucket(Duration::MAX), BUCKETS - 1);
    }

    #[test]
    fn quantiles_are_close() {
        for exact in [100, 1_234, 8_191, 8_192, 250_000, 29_000_000, 100_000_000] {
            let exact = Duration::from_micros(exact);
            let mut latencies = Latencies::default();
            latencies.add(exact / 2, 90);
            latencies.add(exact, 9);
            latencies.add(exact * 2, 1);
            let error = latencies.quantile(0.95).as_secs_f64() / exact.as_secs_f64() - 1.0;
            assert!(error.abs() < 0.05, "{exact:?}: {error}");
            assert_eq!(latencies.above(exact), 1);
            assert_eq!(latencies.above(latencies.quantile(0.9)), 10);
        }
        assert_eq!(Latencies::default().quantile(0.99), Duration::ZERO);
    }

    #[test]
    fn what_is_cut_off_or_too_large_is_refused() {
        for bytes in [
            &[1][..],
            &[0, 0x80],
            &[0x80, 3, 1],
            &[0, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 2],
        ] {
            assert!(Latencies::try_from(bytes.to_vec()).is_err(), "{bytes:?}");
        }
    }

    fn latencies() -> impl Strategy<Value = Latencies> {
        let added = prop::collection::vec((any::<u32>(), any::<u64>()), 0..20);
        added.prop_map(|added| {
            let mut latencies = Latencies::default();
            for (micros, requests) in added {
                latencies.add(Duration::from_micros(micros.into()), requests);
            }
            latencies
        })
    }

    proptest! {
        #[test]
        fn what_is_written_is_read(latencies in latencies()) {
            prop_assert_eq!(Latencies::try_from(Vec::from(latencies.clone())), Ok(latencies));
        }

        #[test]
        fn any_bytes_are_read_or_refused(bytes in prop::collection::vec(any::<u8>(), 0..40)) {
            if let Ok(latencies) = Latencies::try_from(bytes) {
                prop_assert!(latencies.counts.len() <= BUCKETS);
            }
        }

        #[test]
        fn merging_has_no_order(a in latencies(), b in latencies(), c in latencies()) {
            let merged = |order: [&Latencies; 3]| {
                let mut sum = Latencies::default();
                order.into_iter().for_each(|latencies| sum.merge(latencies));
                sum
            };
            prop_assert_eq!(merged([&a, &b, &c]), merged([&c, &a, &b]));
        }
    }
}
