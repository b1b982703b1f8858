//! Attempts at work that must end within about a millisecond, or start again on another thread.
//!
//! A body's length does not tell how long its patterns, paths and schemas take: fifty bytes can keep
//! a pattern busy for a tenth of a second. Their own limits are therefore lowered during an attempt.

use std::cell::Cell;

/// The steps of an attempt. One is about ten nanoseconds of work.
const STEPS: u64 = 100_000;
/// The value of [`LEFT`] outside an attempt.
const UNLIMITED: u64 = u64::MAX;

thread_local! {
    static LEFT: Cell<u64> = const { Cell::new(UNLIMITED) };
}

/// Runs `work`. Returns `None` if it ran out of steps, because its result may then be wrong.
#[inline]
pub fn attempt<T>(work: impl FnOnce() -> T) -> Option<T> {
    /// Ends the attempt, also after a panic.
    struct Running;
    impl Drop for Running {
        fn drop(&mut self) {
            LEFT.set(UNLIMITED);
        }
    }
    let _running = (Running, LEFT.set(STEPS));
    Some(work()).filter(|_| LEFT.get() > 0)
}

/// Counts steps, and returns whether the work may go on.
#[inline]
pub(crate) fn spend(steps: u64) -> bool {
    let left = LEFT.get();
    if left != UNLIMITED {
        LEFT.set(left.saturating_sub(steps));
    }
    left > steps || left == UNLIMITED
}

/// Runs `work` with as much of a `budget` as the attempt allows, and deducts what it has used from
/// both. A unit of the budget is `steps` steps. A failure ends the attempt if the budget was lowered.
#[inline]
pub(crate) fn within<T, E>(
    budget: &mut u64,
    steps: u64,
    work: impl FnOnce(&mut u64) -> Result<T, E>,
) -> Result<T, E> {
    let granted = (*budget).min(LEFT.get() / steps);
    let mut left = granted;
    let result = work(&mut left);
    spend(if result.is_err() && granted < *budget { STEPS } else { (granted - left) * steps });
    *budget -= granted - left;
    result
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::jsonpath::Path;
    use crate::schema::Schema;

    #[test]
    fn only_expensive_validation_is_given_up() {
        for (pattern, cheap, expensive) in [
            (r"^(?!\s)([a-z]+\s?)*$", "ab cd".to_owned(), "a".repeat(40) + "!"),
            (r"(?=.*[A-Z])(?=.*\d)", "aA1".to_owned(), "a".repeat(2000)),
            (r"^([a-z]{1,64}\.?){1,100}@x$", "a@x".to_owned(), "a".repeat(6000)),
            (r"a[ab]{200}c|x", "x".to_owned(), "ab".repeat(6000)),
        ] {
            let model = |_: &str| Some(serde_json::json!({"pattern": pattern}).to_string());
            let schema = Schema::compile("A", &model).expect("a model");
            let validate = |text| attempt(|| schema.problems(format!("{text:?}").as_bytes()));
            assert_eq!((validate(cheap), validate(expensive)), (Some(vec![]), None), "{pattern}");
        }
    }

    #[test]
    fn only_an_expensive_path_is_given_up() {
        let path = Path::parse("$..id").expect("a path");
        let nest = |inner, _| serde_json::json!({"id": inner});
        for (depth, is_done) in [(1, true), (100, false)] {
            let body = (0..depth).fold(serde_json::json!(vec![0; 1000]), nest);
            assert_eq!(attempt(|| path.find(&body).is_ok()), is_done.then_some(true));
            assert!(path.find(&body).is_ok());
        }
    }
}
