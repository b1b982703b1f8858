//! The median of the latest measurements of a duration.

use std::collections::VecDeque;
use std::time::Duration;

/// Number of measurements that are kept. The median follows a lasting change after half of them,
/// and ignores a shorter burst.
const KEPT: usize = 7;

/// The latest measurements of a duration.
#[derive(Default)]
pub(crate) struct Samples(VecDeque<Duration>);

impl Samples {
    pub(crate) fn add(&mut self, sample: Duration) {
        if self.0.len() == KEPT {
            self.0.pop_front();
        }
        self.0.push_back(sample);
    }

    /// The median, or the lower of the two middle values; `None` before the first measurement.
    pub(crate) fn median(&self) -> Option<Duration> {
        let count = self.0.len();
        let mut sorted: [Duration; KEPT] =
            std::array::from_fn(|at| self.0.get(at).copied().unwrap_or(Duration::MAX));
        sorted.sort_unstable();
        Some(sorted[count.checked_sub(1)? / 2])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_median_ignores_a_burst_and_follows_a_lasting_change() {
        for (measured, expected) in [
            (&[][..], None),
            (&[9], Some(9)),
            (&[9, 2], Some(2)),
            (&[1, 1, 1, 1, 1, 1, 1, 80, 90, 70], Some(1)),
            (&[1, 1, 1, 1, 1, 1, 1, 80, 90, 70, 60], Some(60)),
        ] {
            let mut samples = Samples::default();
            measured.iter().for_each(|millis| samples.add(Duration::from_millis(*millis)));
            assert_eq!(samples.median(), expected.map(Duration::from_millis), "{measured:?}");
        }
    }
}
