//! What is kept of a period's values: enough for all statistics, and it can be merged.

use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::metric::Unit;

/// Number of buckets from a value to a thousand times that value. So the middle of a bucket is at
/// most 0.992 percent off. Stored summaries depend on it.
const PER_THOUSAND: i32 = 350;
/// The natural logarithm of the factor from one bucket to the next.
const WIDTH: f64 = 3.0 * std::f64::consts::LN_10 / PER_THOUSAND as f64;
/// The bucket of zero, below that of the smallest number.
const ZERO: i32 = -50_000;

/// The values of a metric in a period.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(into = "Packed", from = "Packed")]
pub struct Summary {
    /// The unit of the latest values.
    pub unit: Unit,
    pub(crate) count: f64,
    pub(crate) sum: f64,
    pub(crate) minimum: f64,
    pub(crate) maximum: f64,
    /// In order, with their counts. Negative values, and those that came summed up, are in no bucket.
    pub(crate) buckets: Vec<(i32, f64)>,
}

/// What can be asked of a summary.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Statistic {
    /// The number of values.
    SampleCount,
    /// Their sum.
    Sum,
    /// Their mean.
    Average,
    /// The least.
    Minimum,
    /// The greatest.
    Maximum,
    /// The value that this percentage does not exceed.
    Percentile(f64),
}

impl Statistic {
    /// Reads `Sum`, `p99.9` and the like.
    pub fn parse(name: &str) -> Result<Self, Error> {
        let percent = name.strip_prefix(['p', 'P']).and_then(|number| number.parse().ok());
        Ok(match (name, percent) {
            ("SampleCount", _) => Self::SampleCount,
            ("Sum", _) => Self::Sum,
            ("Average", _) => Self::Average,
            ("Minimum", _) => Self::Minimum,
            ("Maximum", _) => Self::Maximum,
            (_, Some(percent @ 0.0..=100.0)) => Self::Percentile(percent),
            _ => {
                return Err(Error::Invalid(format!(
                    "Unsupported statistic {name:?}. Expected SampleCount, Sum, Average, Minimum, \
                     Maximum, or a percentile from p0 to p100."
                )));
            }
        })
    }
}

impl Summary {
    /// Values with how often each has occurred.
    pub fn of(unit: Unit, values: impl IntoIterator<Item = (f64, f64)>) -> Self {
        let mut summary = Self { unit, ..Self::default() };
        for (value, count) in values.into_iter().filter(|(_, count)| *count > 0.0) {
            summary.widen([count, value * count, value, value]);
            if value >= 0.0 {
                let bucket = ((value.ln() / WIDTH).round() as i32).max(ZERO);
                let buckets = &mut summary.buckets;
                // From the end, since most values come in order.
                let at =
                    buckets.iter().rposition(|(known, _)| *known < bucket).map_or(0, |at| at + 1);
                match buckets.get_mut(at) {
                    Some((known, sum)) if *known == bucket => *sum += count,
                    _ => buckets.insert(at, (bucket, count)),
                }
            }
        }
        summary
    }

    /// Values of which only number, sum, minimum and maximum are known.
    pub fn of_statistics(unit: Unit, [count, sum, minimum, maximum]: [f64; 4]) -> Self {
        let known = Self::of(unit, (minimum == maximum).then_some((minimum, count)));
        Self { count, sum, minimum, maximum, ..known }
    }

    fn widen(&mut self, [count, sum, minimum, maximum]: [f64; 4]) {
        let is_first = self.is_empty();
        self.minimum = if is_first { minimum } else { self.minimum.min(minimum) };
        self.maximum = if is_first { maximum } else { self.maximum.max(maximum) };
        self.count += count;
        self.sum += sum;
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.count == 0.0
    }

    /// Approximate memory in bytes.
    pub(crate) fn weight(&self) -> usize {
        size_of::<Self>() + 16 * self.buckets.capacity()
    }

    /// Adds the values of another node or another period.
    pub(crate) fn merge(&mut self, other: &Self) {
        if other.is_empty() {
            return;
        }
        self.unit = other.unit;
        self.widen([other.count, other.sum, other.minimum, other.maximum]);
        let (known, mut at) = (self.buckets.len(), 0);
        for &(bucket, count) in &other.buckets {
            at += self.buckets[at..known].iter().take_while(|(own, _)| *own < bucket).count();
            match self.buckets[..known].get_mut(at) {
                Some((own, sum)) if *own == bucket => *sum += count,
                _ => self.buckets.push((bucket, count)),
            }
        }
        if self.buckets.len() > known {
            self.buckets.sort_by_key(|(bucket, _)| *bucket);
        }
    }

    /// The summary of a thousandth of each value, of which none is between 0 and 1.
    pub(crate) fn in_thousands(mut self) -> Self {
        for (bucket, _) in &mut self.buckets {
            *bucket = (*bucket - PER_THOUSAND).max(ZERO);
        }
        let [sum, minimum, maximum] = [self.sum, self.minimum, self.maximum].map(|it| it / 1000.0);
        Self { sum, minimum, maximum, ..self }
    }

    /// A statistic; `None` without values, and for percentiles unless all values are in buckets.
    pub fn get(&self, statistic: Statistic) -> Option<f64> {
        match statistic {
            _ if self.is_empty() => None,
            Statistic::SampleCount => Some(self.count),
            Statistic::Sum => Some(self.sum),
            Statistic::Average => Some(self.sum / self.count),
            Statistic::Minimum | Statistic::Percentile(0.0) => Some(self.minimum),
            Statistic::Maximum | Statistic::Percentile(100.0) => Some(self.maximum),
            Statistic::Percentile(percent) => self.percentile(percent),
        }
    }

    fn percentile(&self, percent: f64) -> Option<f64> {
        // Sums of fractions are not exact.
        let all = self.count * (1.0 - 1e-12);
        if self.buckets.iter().map(|(_, count)| count).sum::<f64>() < all {
            return None;
        }
        let mut below = 0.0;
        let (bucket, _) = self.buckets.iter().find(|(_, count)| {
            below += *count;
            below >= all * percent / 100.0
        })?;
        Some((WIDTH * f64::from(*bucket)).exp().max(self.minimum).min(self.maximum))
    }
}

/// Adds each of `more` to the summary at its place.
pub(crate) fn merge_each(all: &mut Vec<Summary>, more: &[Summary]) {
    all.resize_with(all.len().max(more.len()), Summary::default);
    all.iter_mut().zip(more).for_each(|(sum, more)| sum.merge(more));
}

/// A summary as it is sent, with each bucket by its distance from the one before.
#[derive(Serialize, Deserialize)]
struct Packed(Unit, [Number; 4], Vec<(i32, Number)>);

/// Most numbers are small and whole, and take two bytes so.
#[derive(Serialize, Deserialize)]
enum Number {
    Whole(u32),
    Real(f64),
}

impl Number {
    fn of(value: f64) -> Self {
        if f64::from(value as u32) == value { Self::Whole(value as u32) } else { Self::Real(value) }
    }

    fn value(self) -> f64 {
        match self {
            Self::Whole(value) => value.into(),
            Self::Real(value) => value,
        }
    }
}

impl From<Summary> for Packed {
    fn from(Summary { unit, count, sum, minimum, maximum, buckets }: Summary) -> Self {
        let mut before = 0;
        let pack =
            |(bucket, count)| (bucket - std::mem::replace(&mut before, bucket), Number::of(count));
        Self(
            unit,
            [count, sum, minimum, maximum].map(Number::of),
            buckets.into_iter().map(pack).collect(),
        )
    }
}

impl From<Packed> for Summary {
    fn from(Packed(unit, numbers, buckets): Packed) -> Self {
        let ([count, sum, minimum, maximum], mut bucket) = (numbers.map(Number::value), 0_i32);
        let unpack = |(distance, count): (i32, Number)| {
            bucket = bucket.saturating_add(distance);
            (bucket, count.value())
        };
        Self {
            unit,
            count,
            sum,
            minimum,
            maximum,
            buckets: buckets.into_iter().map(unpack).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    use super::*;

    #[test]
    fn percentiles_of_merged_and_packed_summaries_are_within_a_percent() {
        for seed in 0..50 {
            let mut dice = StdRng::seed_from_u64(seed);
            let value =
                |at| if at % 50 == 0 { 0.0 } else { dice.random_range(-9.0_f64..14.0).exp() };
            let mut values: Vec<f64> = (0..1000).map(value).collect();
            let mut all = Summary::default();
            for part in values.chunks(333) {
                let part = Summary::of(Unit::BYTES, part.iter().map(|value| (*value, 1.0)));
                all.merge(&Packed::from(part).into());
            }
            values.sort_by(f64::total_cmp);
            for rank in [10, 100, 500, 900, 990, 999, 1000] {
                let found = all.get(Statistic::Percentile(rank as f64 / 10.0)).unwrap();
                let exact = values[rank - 1];
                assert!((found - exact).abs() <= exact / 100.0, "seed {seed}: {found} for {exact}");
            }
        }
    }
}
