//! Logs failures of integrations and authorizers at a limited rate: one line per interval for each
//! stage and cause.

use std::sync::Arc;

use parking_lot::Mutex;

use super::failure::Failure;

/// Maximum number of stages and causes that are logged in one interval. Others are only counted.
const MAX_SUBJECTS: usize = 50;

/// The rate limiter of one node. Clones share it.
#[derive(Clone, Default)]
pub struct FailureLog(Arc<Mutex<Interval>>);

#[derive(Default)]
struct Interval {
    /// The latest failure of each stage and cause, and the number of failures since its last line.
    subjects: Vec<(Arc<Failure>, u64)>,
    /// Number of failures beyond [`MAX_SUBJECTS`].
    others: u64,
}

impl Interval {
    /// Returns `true` if the failure is to be logged now.
    fn admit(&mut self, failure: &Arc<Failure>) -> bool {
        let is_same = |it: &Failure| {
            it.api == failure.api && it.stage == failure.stage && it.cause == failure.cause
        };
        if let Some((latest, count)) = self.subjects.iter_mut().find(|(it, _)| is_same(it)) {
            (*latest, *count) = (Arc::clone(failure), *count + 1);
            return false;
        }
        let has_room = self.subjects.len() < MAX_SUBJECTS;
        if has_room {
            self.subjects.push((Arc::clone(failure), 0));
        } else {
            self.others += 1;
        }
        has_room
    }

    /// Starts the next interval, and returns the failures that were not logged in this one.
    fn end(&mut self) -> Self {
        self.subjects.retain(|(_, count)| *count > 0);
        let ended = Self { subjects: self.subjects.clone(), others: self.others };
        self.subjects.iter_mut().for_each(|(_, count)| *count = 0);
        self.others = 0;
        ended
    }
}

impl FailureLog {
    /// Logs the first failure of a stage and cause, and counts the following ones.
    pub fn report(&self, failure: &Arc<Failure>) {
        let is_admitted = self.0.lock().admit(failure);
        if is_admitted {
            write(failure, 0);
        }
    }

    /// Ends an interval: logs the latest failure of each stage and cause that kept failing.
    pub fn flush(&self) {
        let Interval { subjects, others } = self.0.lock().end();
        for (latest, count) in subjects {
            write(&latest, count - 1);
        }
        if others > 0 {
            tracing::warn!(
                suppressed = others,
                "integrations of further stages failed; see turnpike_integration_failures_total"
            );
        }
    }
}

fn write(failure: &Failure, suppressed: u64) {
    let subject = if failure.cause.is_some() { "an integration" } else { "an authorizer" };
    tracing::warn!(
        api = failure.api,
        stage = failure.stage,
        resource = failure.resource,
        request_id = failure.request_id,
        cause = failure.cause.as_deref(),
        reason = &*failure.reason,
        suppressed,
        "{subject} failed"
    );
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failure(stage: usize) -> Arc<Failure> {
        Arc::new(Failure { stage: stage.to_string(), ..Failure::default() })
    }

    #[test]
    fn every_failure_is_logged_or_counted() {
        let mut interval = Interval::default();
        let stages = (0..MAX_SUBJECTS + 7).chain([0, 0, 0, 1]);
        assert_eq!(stages.filter(|stage| interval.admit(&failure(*stage))).count(), MAX_SUBJECTS);
        let ended = interval.end();
        let counts: Vec<_> = ended.subjects.iter().map(|(_, count)| *count).collect();
        assert_eq!((counts, ended.others), (vec![3, 1], 7));
        // Stage 0 has just had its line, and stage 2 was quiet.
        assert!(!interval.admit(&failure(0)) && interval.admit(&failure(2)));
        assert_eq!(interval.end().subjects.len(), 1);
        assert!(interval.end().subjects.is_empty() && interval.admit(&failure(0)));
    }
}
