//! Waiting for what a service does in the background.

use std::time::Duration;

use super::errors::{has_code, is_throttled, is_unclear};
use crate::handler::Step;
use turnpike_aws::client::Retries;
use turnpike_control::wire::Error;
use turnpike_observe::backoff::Backoff;

/// The pauses have no jitter, because some callers limit a wait by their number.
const PAUSES: Backoff =
    Backoff::new(Duration::from_millis(50), Duration::from_secs(5)).with_growth(1.5);
/// The longest that a step waits, in hours.
const MAX_HOURS: i64 = 12;
/// How long a throttled call is repeated, in milliseconds.
const MAX_THROTTLING: i64 = 120_000;
/// How long a call is repeated while its resource is locked or not ready, in milliseconds.
const MAX_LOCK: i64 = 300_000;

/// Pauses that grow.
pub(crate) struct Wait(u32);

impl Wait {
    pub(crate) fn new() -> Self {
        Self(0)
    }

    /// Fails once the step has taken too long, or another node has taken over. A cancellation does not
    /// end the wait: what is still changing could not be changed back.
    pub(crate) async fn pause(&mut self, step: &Step<'_>) -> Result<(), Error> {
        step.context.interruption()?;
        if step.context.stacks.store.clock.millis() - step.began > MAX_HOURS * 3_600_000 {
            return Err(Error::conflict(format!(
                "The resource did not stabilize within {MAX_HOURS} hours."
            )));
        }
        tokio::time::sleep(PAUSES.nth(self.0)).await;
        self.0 += 1;
        Ok(())
    }
}

/// Decides whether a failed call to a service outside the cluster is repeated, and when.
pub(super) struct Patience<'a> {
    step: &'a Step<'a>,
    /// The error codes of locks and states that pass.
    passing: &'static str,
    /// The time of the first attempt, in milliseconds since 1970.
    began: i64,
    locks: Wait,
    throttling: Retries,
    failures: Retries,
}

impl<'a> Patience<'a> {
    pub(super) fn new(step: &'a Step<'a>, passing: &'static str) -> Self {
        let (throttling, failures) = (Retries::BACKGROUND, Retries::BACKGROUND);
        let began = step.context.stacks.store.clock.millis();
        Self { step, passing, began, locks: Wait::new(), throttling, failures }
    }

    /// Waits and returns `true` if the call is to be repeated. `delay` is the service's request.
    pub(super) async fn wait(
        &mut self,
        error: &Error,
        delay: Option<Duration>,
    ) -> Result<bool, Error> {
        let context = self.step.context;
        let elapsed = context.stacks.store.clock.millis() - self.began;
        // Drift detection has no claim, and its caller is waiting.
        let is_operation = context.stack.has_work();
        let repeats = if is_operation && has_code(error, self.passing) && elapsed < MAX_LOCK {
            self.locks.pause(self.step).await?;
            true
        } else if is_operation && is_throttled(error) && elapsed < MAX_THROTTLING {
            while !self.throttling.wait(delay).await {
                self.throttling = Retries::BACKGROUND;
            }
            true
        } else {
            (is_unclear(error) || is_throttled(error)) && self.failures.wait(delay).await
        };
        // Another node may have taken over during the pause.
        if repeats && is_operation {
            context.interruption()?;
        }
        Ok(repeats)
    }
}
