//! Fires a schedule for one target.
//!
//! One commit queues the invocation and records the tick, on condition that no other node has
//! recorded a tick meanwhile. So each tick is queued once, whichever nodes run the job.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::json;
use uuid::Uuid;

use super::input::Input;
use super::invoker::{Invoker, Rejection};
use super::schedule::{Schedule, Times};
use crate::Lease;
use turnpike_catalog::{Document, Key, keys};
use turnpike_identity::sigv4::hex_sha256;
use turnpike_observe::clock::rfc3339;
use turnpike_observe::job_failed;

/// Interval between looks at the clock, which may be set at any time.
const INTERVAL: Duration = Duration::from_secs(1);
/// All ticks that were missed within this time are fired late, in seconds. Of older ticks, only a
/// schedule's latest is fired.
const CATCH_UP: i64 = 300;
/// Default for the maximum delay of a tick, in seconds: the time for which EventBridge retries.
const MAX_AGE: i64 = 24 * 3600;
/// Time for which a denied tick is retried, in seconds. A stack may create the permission later.
const GRACE: i64 = 30;
/// A tick that is recorded further in the future was fired under a wrong clock, in seconds.
const MAX_LEAD: i64 = 3600;

/// The time of the latest tick that was fired or given up, in seconds since 1970.
#[derive(Serialize, Deserialize)]
struct Tick(i64);

impl Document for Tick {}

/// Runs until the lease is ending.
pub(super) async fn run(invoker: Invoker<'_>, id: &str, schedule: &Schedule, lease: &Lease) {
    let source = &invoker.trigger.source;
    let times = match schedule.times() {
        Ok(times) => times,
        Err(reason) => {
            return tracing::error!(source, reason, "failed to parse a schedule");
        }
    };
    let key = keys::trigger_ticks(id).key(&format!("target-{}", invoker.target.id));
    let mut idle = 0..0;
    loop {
        let now = invoker.services.clock.seconds();
        // A clock that is set back also ends the wait.
        if !idle.contains(&now) {
            if !lease.confirm().await {
                return;
            }
            match Box::pin(fire(invoker, &key, &times, lease)).await {
                Ok(next) => idle = now..next,
                Err(reason) => {
                    job_failed!(
                        "schedules" for id, source, reason,
                        "a scheduled invocation is delayed"
                    );
                }
            }
        }
        if !lease.sleep(INTERVAL).await {
            return;
        }
    }
}

/// Fires the next tick if it is due. Returns the time from which another tick may be due.
async fn fire(
    invoker: Invoker<'_>,
    key: &Key<Tick>,
    times: &Times,
    lease: &Lease,
) -> Result<i64, String> {
    let (catalog, now) = (&invoker.services.catalog, invoker.services.clock.seconds());
    let last = catalog.get(key).map_err(|it| it.to_string())?;
    let oldest = now - invoker.target.max_age.unwrap_or(MAX_AGE).clamp(GRACE, MAX_AGE);
    let oldest = oldest.max(invoker.target.since - 1);
    let after = last.as_ref().map_or(oldest, |last| resume_after(last.value.0, now).max(oldest));
    let tick = next_tick(times, after, now).unwrap_or(i64::MAX);
    if tick > now {
        return Ok(tick);
    }
    let record = || lease.fence().upsert(key, last.as_ref(), &Tick(tick));
    let (event, reason) = match event_of(invoker, tick) {
        Ok(event) => match invoker.invoke(event.clone(), record).await {
            Ok(()) => return Ok(tick),
            Err(Rejection::Permanent(reason)) if now - tick > GRACE => (event, reason),
            Err(Rejection::Permanent(reason) | Rejection::Temporary(reason)) => return Err(reason),
        },
        Err(reason) => ("{}".to_owned(), reason),
    };
    catalog.commit(record()).await.map_err(|error| error.to_string())?;
    invoker.give_up(&event, &reason).await.map(|()| tick)
}

/// The time after which ticks are due, given the latest recorded tick.
fn resume_after(last: i64, now: i64) -> i64 {
    if last > now + MAX_LEAD { now - GRACE } else { last }
}

/// The first tick after `after` that is not skipped for being late.
fn next_tick(times: &Times, after: i64, now: i64) -> Option<i64> {
    let mut tick = times.next(after)?;
    while tick < now - CATCH_UP
        && let Some(next) = times.next(tick).filter(|next| *next <= now)
    {
        tick = next;
    }
    Some(tick)
}

/// The function's input for a tick.
fn event_of(Invoker { trigger, target, .. }: Invoker<'_>, tick: i64) -> Result<String, String> {
    // All targets of a rule receive the same ID.
    let hash = hex_sha256(format!("{} {tick}", trigger.source).as_bytes());
    let id = Uuid::try_parse(&hash[..32]).unwrap_or_default().to_string();
    let (time, is_scheduler) = (rfc3339(tick), trigger.service() == "scheduler");
    if let (true, Input::Constant(text)) = (is_scheduler, &target.input) {
        return Ok(text
            .replace("<aws.scheduler.schedule-arn>", &trigger.source)
            .replace("<aws.scheduler.scheduled-time>", &time)
            .replace("<aws.scheduler.execution-id>", &hash[..16])
            .replace("<aws.scheduler.attempt-number>", "1"));
    }
    let detail = if is_scheduler { json!("{}") } else { json!({}) };
    let event = json!({
        "version": "0",
        "id": id,
        "detail-type": "Scheduled Event",
        "source": format!("aws.{}", trigger.service()),
        "account": trigger.field(4),
        "time": time,
        "region": trigger.field(3),
        "resources": [trigger.source],
        "detail": detail,
    });
    target.input.apply(&trigger.source, &event)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_tick_from_a_wrong_clock_does_not_silence_the_schedule() {
        for (last, expected) in [(940, 940), (1060, 1060), (1_000_000, 970)] {
            assert_eq!(resume_after(last, 1000), expected, "{last}");
        }
    }

    #[test]
    fn recent_ticks_are_caught_up_and_old_ones_are_merged() {
        for (expression, now, expected) in [
            ("rate(1 minute)", 30, 60),
            ("rate(1 minute)", 200, 60),
            ("rate(1 minute)", 3600, 3300),
            ("rate(1 hour)", 5000, 3600),
            ("rate(1 hour)", 20_000, 18_000),
        ] {
            let schedule = Schedule { expression: expression.to_owned(), ..Schedule::default() };
            let times = schedule.times().unwrap();
            assert_eq!(next_tick(&times, 0, now), Some(expected), "{expression} at {now}");
        }
    }
}
