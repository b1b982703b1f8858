//! Finds the change that came just before each problem.

use std::collections::HashMap;

use super::problem::{Problem, ProblemKind, RecentChange};
use turnpike_audit::{Audit, Event};

/// A change counts if it came at most this long before the problem, in seconds.
const JUST_BEFORE: i64 = 15 * 60;
/// Requests can fail in the second before the one that dates their change, because clocks differ.
const TOLERANCE: i64 = 1;
/// Maximum number of searches of the audit trail for one list. The next list continues.
const MAX_SEARCHES: usize = 50;

/// The results of earlier searches, by problem and start.
#[derive(Default)]
pub(super) struct KnownChanges(HashMap<((ProblemKind, String), i64), Option<RecentChange>>);

impl KnownChanges {
    /// Adds the audit trail's change to each problem, and removes changes that are too old. It blocks.
    pub(super) fn add_to(&mut self, problems: &mut [Problem], audit: &Audit, now: i64) {
        let (mut earlier, mut searches) = (std::mem::take(&mut self.0), 0);
        for problem in problems {
            let since = problem.since.unwrap_or(now);
            let range = match problem.origin.earliest {
                Some(earliest) => (earliest, now),
                None => (since - JUST_BEFORE, since + TOLERANCE),
            };
            // A rollout's start explains its hold, however long its steps are.
            if problem.kind != ProblemKind::HeldRollout {
                problem.change.take_if(|change| !(range.0..=range.1).contains(&change.at));
            }
            let key = (problem.key(), since);
            let found = match earlier.remove(&key) {
                Some(known) => known,
                None if problem.origin.resources.is_empty() || searches == MAX_SEARCHES => continue,
                None => {
                    searches += 1;
                    audit.last_change(range, &problem.origin.resources).as_ref().map(described)
                }
            };
            if let Some(change) = found.as_ref().filter(|_| problem.origin.earliest.is_some()) {
                problem.since = Some(change.at);
            }
            problem.origin.audited.clone_from(&found);
            self.0.insert(key, found);
        }
    }
}

/// An audit event as a change.
pub(crate) fn described(event: &Event) -> RecentChange {
    let operation = event.attribute("EventName").unwrap_or_default();
    let names: Vec<_> = event.resources.iter().take(3).map(|it| &*it.resource_name).collect();
    RecentChange {
        at: event.seconds(),
        what: format!("{operation} on {}", names.join(", ")),
        by: event.attribute("Username").map(str::to_owned),
    }
}

/// The later of a stage's own record and the audit trail's. If both have one change, the stage
/// describes it better, and the audit trail names its author better.
pub(crate) fn later(
    own: Option<RecentChange>,
    audited: Option<RecentChange>,
) -> Option<RecentChange> {
    match (own, audited) {
        (Some(own), Some(audited)) if is_one_change(&own, &audited) => {
            Some(RecentChange { by: audited.by.or(own.by), ..own })
        }
        (own, audited) => own.into_iter().chain(audited).max_by_key(|change| change.at),
    }
}

/// The audit trail records a call when it returns. For a deployment, that is after all nodes serve it.
fn is_one_change(own: &RecentChange, audited: &RecentChange) -> bool {
    const DEPLOYING_SECONDS: i64 = 5;
    let longest = if audited.what.starts_with("CreateDeployment ") { DEPLOYING_SECONDS } else { 0 };
    (0..=longest).contains(&(audited.at - own.at))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_deployment_and_its_call_are_one_change() {
        let change = |at, what: &str| Some(RecentChange { at, what: what.to_owned(), by: None });
        let own = "deployment d went live";
        for (at, call, shown) in [
            (100, "UpdateStage on a", own),
            (101, "UpdateStage on a", "UpdateStage on a"),
            (101, "CreateDeployment on a", own),
            (160, "CreateDeployment on a", "CreateDeployment on a"),
        ] {
            let found = later(change(100, own), change(at, call)).map(|found| found.what);
            assert_eq!(found.as_deref(), Some(shown));
        }
    }
}
