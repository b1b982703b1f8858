//! Decides from the turns of an event loop which requests are rejected. It reads no clock.
//!
//! A *turn* runs every task that was ready at its start, so its duration is the time that the next
//! request or backend response waits. As in CoDel, only a delay that persists is overload.

use std::time::{Duration, Instant};

/// Number of requests that every turn admits. A turn with no more requests is no evidence of
/// overload, so a few clients that wait for their responses are never rejected.
const ALWAYS_ADMITTED: u32 = 64;
/// The interval, as a multiple of the target. The delay must persist for one interval before
/// shedding starts, and shedding ends after one interval without a rejection.
const INTERVAL: u32 = 10;
/// Minimum number of turns that fill an interval, so that one burst or stall cannot fill it.
const MIN_TURNS: u32 = 4;
/// Maximum number of rejections per [`RETRY_AFTER`] that are sent immediately. A rejection costs the
/// same system calls as any response, so clients that retry at once could otherwise use up the worker.
const MAX_IMMEDIATE: u32 = 2000;
/// The time after which a rejected client may retry, and by which further rejections are delayed.
pub(super) const RETRY_AFTER: Duration = Duration::from_secs(1);

/// The overload state of one worker.
pub(super) struct Controller {
    /// The longest acceptable turn.
    target: Duration,
    state: State,
    turn_start: Instant,
    /// Number of requests in the current turn.
    requests: u32,
    /// Start of the period in which `rejections` are counted.
    period_start: Instant,
    rejections: u32,
}

#[derive(Clone, Copy)]
enum State {
    /// Turns are only sampled.
    Calm,
    /// Turns are long, but not for a whole interval yet.
    Watching {
        /// End of the last long turn.
        last_long: Instant,
        /// The thread's CPU time then.
        cpu: Option<Duration>,
        /// The part of the interval that is filled.
        filled: Duration,
    },
    /// Each turn admits requests only until it has reached the target.
    Shedding { last_rejection: Instant },
}

/// The decision about one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Admission {
    /// The request is served.
    Admit,
    /// The request is rejected immediately.
    Reject,
    /// The request is rejected after a delay, during which it occupies its connection or stream.
    RejectLater,
}

impl Controller {
    pub(super) fn new(target: Duration, now: Instant) -> Self {
        let state = State::Calm;
        Self { target, state, turn_start: now, requests: 0, period_start: now, rejections: 0 }
    }

    /// Returns `false` while every turn and every request must be reported.
    pub(super) fn is_calm(&self) -> bool {
        matches!(self.state, State::Calm)
    }

    /// Returns `true` if the current turn has had a request.
    pub(super) fn has_requests(&self) -> bool {
        self.requests > 0
    }

    pub(super) fn start_turn(&mut self, now: Instant) {
        (self.turn_start, self.requests) = (now, 0);
    }

    /// Counts a request of the current turn, and decides about it.
    pub(super) fn admit(&mut self, now: impl FnOnce() -> Instant) -> Admission {
        self.requests = self.requests.saturating_add(1);
        let State::Shedding { last_rejection } = &mut self.state else { return Admission::Admit };
        let now = now();
        if self.requests <= ALWAYS_ADMITTED || now - self.turn_start <= self.target {
            return Admission::Admit;
        }
        *last_rejection = now;
        if now - self.period_start >= RETRY_AFTER {
            (self.period_start, self.rejections) = (now, 0);
        }
        self.rejections += 1;
        if self.rejections <= MAX_IMMEDIATE { Admission::Reject } else { Admission::RejectLater }
    }

    /// Ends a turn and starts the next. `cpu` returns the thread's CPU time if the system reports
    /// it, and is called only after a long turn.
    pub(super) fn end_turn(&mut self, now: Instant, cpu: impl FnOnce() -> Option<Duration>) {
        let (duration, interval) = (now - self.turn_start, self.target * INTERVAL);
        let is_long = duration > self.target;
        self.state = match self.state {
            State::Calm if is_long => {
                State::Watching { last_long: now, cpu: cpu(), filled: Duration::ZERO }
            }
            State::Watching { last_long, cpu: before, filled } if is_long => {
                // Time in which the thread did not run is not load: the machine may be paused or
                // starved. The short turns since the last reading are assumed to have been busy.
                let (cpu, short_turns) = (cpu(), self.turn_start - last_long);
                let used = cpu.zip(before).map(|(cpu, before)| cpu.saturating_sub(before));
                let busy = used.map_or(duration, |used| used.saturating_sub(short_turns));
                let filled = match self.requests {
                    _ if busy <= self.target => Duration::ZERO,
                    ..=ALWAYS_ADMITTED => filled,
                    _ => filled + busy.min(interval / MIN_TURNS),
                };
                match filled < interval {
                    true => State::Watching { last_long: now, cpu, filled },
                    false => State::Shedding { last_rejection: now },
                }
            }
            State::Watching { last_long, .. } if now - last_long > self.target => State::Calm,
            State::Shedding { last_rejection } if now - last_rejection > interval => State::Calm,
            unchanged => unchanged,
        };
        self.start_turn(now);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const TARGET: Duration = Duration::from_millis(200);

    /// Equal turns: their number, and the milliseconds, CPU milliseconds and requests of each.
    type Turns = (u32, u64, u64, u32);

    /// A turn of 400 ms with one request per millisecond.
    const FULL: Turns = (1, 400, 400, 400);
    /// One turn that starts the watching, and five that fill the interval.
    const OVERLOAD: Turns = (6, 400, 400, 400);

    /// Each case has a name, its turns, and the numbers of immediate and delayed rejections.
    const CASES: &[(&str, &[Turns], [usize; 2])] = &[
        ("a busy worker with short turns", &[(100, 200, 200, 2000)], [0, 0]),
        ("a burst", &[(1, 5000, 5000, 5000), (9, 1, 1, 1), FULL], [0, 0]),
        ("a few very long turns", &[(5, 5000, 5000, 500)], [0, 0]),
        ("a stall", &[FULL, (1, 60_000, 60_000, 1), FULL, FULL], [0, 0]),
        ("a pause", &[(5, 400, 400, 400), (1, 60_000, 100, 400), (5, 400, 400, 400)], [0, 0]),
        ("a starved machine", &[(100, 2000, 150, 500)], [0, 0]),
        ("few clients with expensive requests", &[(100, 640, 640, 64), FULL, FULL], [0, 0]),
        ("bursts with a gap", &[(5, 400, 400, 400), (3, 100, 0, 0), OVERLOAD], [0, 0]),
        ("exactly one interval", &[OVERLOAD], [0, 0]),
        ("overload", &[OVERLOAD, FULL, FULL], [400, 0]),
        (
            "a short turn in between",
            &[(3, 400, 400, 400), (1, 9, 9, 9), (4, 400, 400, 400)],
            [200, 0],
        ),
        ("backend responses in between", &[FULL, (1, 400, 400, 0), OVERLOAD], [200, 0]),
        ("expensive requests", &[OVERLOAD, (1, 1000, 1000, 100)], [36, 0]),
        ("short turns after overload", &[OVERLOAD, (5, 200, 200, 400)], [0, 0]),
        ("overload that returns soon", &[OVERLOAD, (10, 200, 0, 0), FULL], [200, 0]),
        ("a burst after recovery", &[OVERLOAD, (11, 200, 0, 0), FULL], [0, 0]),
        ("a flood", &[OVERLOAD, (1, 400, 400, 10_000)], [2000, 3000]),
        ("a second flood", &[OVERLOAD, (1, 400, 400, 10_000), (5, 200, 0, 0), FULL], [2200, 3000]),
    ];

    /// Returns the numbers of immediate and delayed rejections.
    fn run(turns: &[Turns], knows_cpu: bool) -> [usize; 2] {
        let (mut now, mut cpu, mut all) = (Instant::now(), Duration::ZERO, Vec::new());
        let mut controller = Controller::new(TARGET, now);
        for &(count, millis, cpu_millis, requests) in turns {
            let duration = Duration::from_millis(millis);
            for _ in 0..count {
                all.extend(
                    (1..=requests).map(|at| controller.admit(|| now + duration * at / requests)),
                );
                (now, cpu) = (now + duration, cpu + Duration::from_millis(cpu_millis));
                controller.end_turn(now, || knows_cpu.then_some(cpu));
            }
        }
        [Admission::Reject, Admission::RejectLater]
            .map(|it| all.iter().filter(|one| **one == it).count())
    }

    #[test]
    fn only_lasting_overload_causes_rejections() {
        for (name, turns, expected) in CASES {
            assert_eq!(run(turns, true), *expected, "{name}");
        }
    }

    #[test]
    fn elapsed_time_replaces_unknown_cpu_time() {
        assert_eq!(run(&[(7, 400, 0, 400)], false), [200, 0]);
    }
}
