//! A key's tokens that this node can no longer spend, but that the catalog still counts as used.

use std::collections::BTreeMap;

use parking_lot::Mutex;

use crate::usage::days::day::Day;

/// The tokens on their way back, by day.
#[derive(Default)]
pub(crate) struct Returning(Mutex<Vec<Tokens>>);

struct Tokens {
    day: Day,
    count: u64,
    /// The number of the batch that may have recorded some of them.
    batch: Option<u64>,
}

impl Returning {
    pub(crate) fn add(&self, day: Day, count: u64) {
        let mut all = self.0.lock();
        match all.iter_mut().find(|tokens| tokens.day == day) {
            Some(tokens) => tokens.count += count,
            None => all.push(Tokens { day, count, batch: None }),
        }
    }

    /// Notes that a batch is about to record these tokens.
    pub(crate) fn attempt(&self, returned: &BTreeMap<Day, u64>, batch: u64) {
        for tokens in self.0.lock().iter_mut().filter(|it| returned.contains_key(&it.day)) {
            tokens.batch = Some(batch);
        }
    }

    /// Notes that these tokens are recorded.
    pub(crate) fn confirm(&self, returned: &BTreeMap<Day, u64>) {
        let mut all = self.0.lock();
        all.retain_mut(|tokens| {
            if let Some(count) = returned.get(&tokens.day) {
                (tokens.count, tokens.batch) = (tokens.count.saturating_sub(*count), None);
            }
            tokens.count > 0
        });
        // Every key has such a list, and it is nearly always empty.
        all.shrink_to_fit();
    }

    pub(crate) fn days(&self) -> Vec<Day> {
        self.0.lock().iter().map(|tokens| tokens.day).collect()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// The tokens of a day that are certainly missing from a document. `posted` is this node's last
    /// batch in that document, which must have been read before this call.
    pub(crate) fn missing(&self, day: Day, posted: Option<u64>) -> Option<u64> {
        let all = self.0.lock();
        let tokens = all.iter().find(|tokens| tokens.day == day)?;
        (posted.is_none() || tokens.batch != posted).then_some(tokens.count)
    }
}
