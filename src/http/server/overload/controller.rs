//! Decides from the turns of an event loop which requests are rejected. It reads no clock.
//!
//! A *turn* runs every task that was ready at its start, so its duration is the time that the next
//! request or backend response waits. As in CoDel, only a delay that persists is overload.

use std::time::{Duration, Instant};

/// Number of requests that every turn admits. A turn with no more requests is no evidence of
/// overload, so a few clients that wait for their responses are never rejected.
const ALWAYS_ADMITTED: u32 = 64;
/// The interval, as a multiple of the target. The delay must persist for one interval before
/// shedding starts, and throughput is averaged over one interval.
const INTERVAL: u32 = 5;
/// Minimum number of long turns before shedding starts, so that one burst or stall cannot start it.
const MIN_TURNS: u32 = 3;
/// The time without a rejection after which shedding ends, as a multiple of the target.
const RECOVERY: u32 = 10;
/// Maximum duration of a turn that drains waiting connections, as a multiple of the target.
const MAX_DRAIN: u32 = 3;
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
    Watching(Evidence),
    /// Each turn admits only as many requests as the worker serves within the target.
    Shedding(Allowance),
}

/// The long turns so far.
#[derive(Clone, Copy)]
struct Evidence {
    /// End of the last long turn.
    last_long: Instant,
    /// The thread's CPU time then.
    cpu: Option<Duration>,
    /// Number of requests since then. A request may arrive in a short turn and cause a long one,
    /// because most of its work can follow the backend's response.
    requests: u32,
    /// Number of turns that count as overloaded.
    turns: u32,
    /// Their CPU time.
    busy: Duration,
}

/// The number of requests that a turn admits, and the measurement that sets the next number.
///
/// It is a count instead of a time, because admitting a request may take far less time than serving it.
#[derive(Clone, Copy)]
struct Allowance {
    per_turn: u32,
    since: Instant,
    /// Number of requests that were admitted since then.
    admitted: u32,
    last_rejection: Instant,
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

    /// Returns `true` if the turn should also cover the connections that wait to be accepted.
    ///
    /// Clients that time out return on new connections. Unless that backlog is rejected too, it
    /// delays each of their requests until it times out again.
    pub(super) fn drains_connections(&self, now: Instant) -> bool {
        matches!(self.state, State::Shedding(_))
            && now - self.turn_start < self.target * MAX_DRAIN
            && (self.rejections < MAX_IMMEDIATE || now - self.period_start >= RETRY_AFTER)
    }

    pub(super) fn start_turn(&mut self, now: Instant) {
        (self.turn_start, self.requests) = (now, 0);
    }

    /// Counts a request of the current turn, and decides about it.
    pub(super) fn admit(&mut self, now: impl FnOnce() -> Instant) -> Admission {
        self.requests = self.requests.saturating_add(1);
        let State::Shedding(allowance) = &mut self.state else { return Admission::Admit };
        if self.requests <= allowance.per_turn {
            allowance.admitted += 1;
            return Admission::Admit;
        }
        let now = now();
        allowance.last_rejection = now;
        if now - self.period_start >= RETRY_AFTER {
            (self.period_start, self.rejections) = (now, 0);
        }
        self.rejections += 1;
        if self.rejections <= MAX_IMMEDIATE { Admission::Reject } else { Admission::RejectLater }
    }

    /// Ends a turn and starts the next. `cpu` returns the thread's CPU time if the system reports
    /// it, and is called only after a long turn.
    pub(super) fn end_turn(&mut self, now: Instant, cpu: impl FnOnce() -> Option<Duration>) {
        let (target, is_long) = (self.target, now - self.turn_start > self.target);
        self.state = match self.state {
            State::Calm if is_long => State::Watching(Evidence::none(now, cpu())),
            State::Watching(evidence) if is_long => self.after_long_turn(evidence, now, cpu()),
            State::Watching(it) if now - it.last_long <= target => {
                State::Watching(Evidence { requests: it.requests + self.requests, ..it })
            }
            State::Calm | State::Watching(_) => State::Calm,
            State::Shedding(it) if now - it.last_rejection > target * RECOVERY => State::Calm,
            State::Shedding(it) if now - it.since >= target * INTERVAL => {
                let per_turn = self.per_turn(it.admitted, now - it.since);
                State::Shedding(Allowance { per_turn, since: now, admitted: 0, ..it })
            }
            shedding @ State::Shedding(_) => shedding,
        };
        self.start_turn(now);
    }

    fn after_long_turn(&self, before: Evidence, now: Instant, cpu: Option<Duration>) -> State {
        // Time in which the thread did not run is not load: the machine may be paused or starved.
        // The short turns since the last reading are assumed to have been busy.
        let used = cpu.zip(before.cpu).map(|(cpu, before)| cpu.saturating_sub(before));
        let short_turns = self.turn_start - before.last_long;
        let busy = used.map_or(now - self.turn_start, |used| used.saturating_sub(short_turns));
        let requests = before.requests.saturating_add(self.requests);
        let (turns, busy) = match requests {
            _ if busy <= self.target => (0, Duration::ZERO),
            ..=ALWAYS_ADMITTED => (before.turns, before.busy),
            _ => (before.turns + 1, before.busy + busy),
        };
        if turns < MIN_TURNS || busy < self.target * INTERVAL {
            return State::Watching(Evidence { turns, busy, ..Evidence::none(now, cpu) });
        }
        let per_turn = self.per_turn(requests, now - before.last_long);
        State::Shedding(Allowance { per_turn, since: now, admitted: 0, last_rejection: now })
    }

    /// The number of requests that the worker serves within the target, at this throughput.
    fn per_turn(&self, served: u32, elapsed: Duration) -> u32 {
        let within_target = f64::from(served) * self.target.div_duration_f64(elapsed);
        (within_target.round() as u32).max(ALWAYS_ADMITTED)
    }
}

impl Evidence {
    fn none(last_long: Instant, cpu: Option<Duration>) -> Self {
        Self { last_long, cpu, requests: 0, turns: 0, busy: Duration::ZERO }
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
    /// One turn that starts the watching, and three that fill the interval.
    const OVERLOAD: Turns = (4, 400, 400, 400);

    /// Each case has a name, its turns, and the numbers of immediate and delayed rejections.
    const CASES: &[(&str, &[Turns], [usize; 2])] = &[
        ("a busy worker with short turns", &[(100, 200, 200, 2000)], [0, 0]),
        ("a burst", &[(1, 5000, 5000, 5000), (9, 1, 1, 1), FULL], [0, 0]),
        ("a few very long turns", &[(4, 5000, 5000, 500)], [0, 0]),
        ("less than an interval", &[(5, 250, 250, 400)], [0, 0]),
        ("a stall", &[FULL, (1, 60_000, 60_000, 1), FULL, FULL, FULL], [0, 0]),
        ("a pause", &[(3, 400, 400, 400), (1, 60_000, 100, 400), (3, 400, 400, 400)], [0, 0]),
        ("a starved machine", &[(100, 2000, 150, 500)], [0, 0]),
        ("few clients with expensive requests", &[(100, 640, 640, 64), FULL, FULL], [0, 0]),
        ("bursts with a gap", &[(3, 400, 400, 400), (3, 100, 0, 0), OVERLOAD], [0, 0]),
        ("overload", &[OVERLOAD, FULL, FULL], [400, 0]),
        ("a short turn in between", &[(3, 400, 400, 400), (1, 9, 9, 9), FULL, FULL], [200, 0]),
        ("expensive requests", &[(4, 1000, 1000, 100), (1, 640, 640, 100)], [36, 0]),
        ("more throughput", &[OVERLOAD, (10, 100, 100, 200), (1, 200, 200, 450)], [50, 0]),
        ("overload that returns soon", &[OVERLOAD, (4, 200, 0, 0), FULL], [200, 0]),
        ("a burst after recovery", &[OVERLOAD, (11, 200, 0, 0), FULL], [0, 0]),
        ("a flood", &[OVERLOAD, (1, 400, 400, 5200)], [2000, 3000]),
        ("a longer flood", &[OVERLOAD, (1, 400, 400, 5200), (2, 250, 0, 0), FULL], [2200, 3000]),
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
        assert_eq!(run(&[(5, 400, 0, 400)], false), [200, 0]);
    }

    #[test]
    fn connections_are_drained_only_while_shedding_and_within_limits() {
        let mut now = Instant::now();
        let mut controller = Controller::new(TARGET, now);
        for _ in 0..4 {
            assert!(!controller.drains_connections(now));
            assert!((0..400).all(|_| controller.admit(|| now) == Admission::Admit));
            now += TARGET * 2;
            controller.end_turn(now, || None);
        }
        assert!(controller.drains_connections(now));
        assert!(!controller.drains_connections(now + TARGET * MAX_DRAIN));
        while controller.admit(|| now) != Admission::RejectLater {}
        assert!(!controller.drains_connections(now));
    }

    /// Offers a multiple of the capacity for a minute. Of the 1,000 µs that a request takes,
    /// `deferred` follow in the next turn. Returns the second half's longest turn and throughput.
    fn simulate(factor: u64, deferred: u64) -> (Duration, u64) {
        const REJECTION: u64 = 10;
        let start = Instant::now();
        let at = |micros| start + Duration::from_micros(micros);
        let mut controller = Controller::new(TARGET, start);
        let (mut now, mut arrived, mut admitted, mut longest, mut served) = (0, 0, 0, 0, 0);
        while now < 60_000_000 {
            let (began, due, earlier) = (now, now * factor / 1000 + 1, admitted);
            admitted = 0;
            for _ in arrived..due {
                let is_admitted = controller.admit(|| at(now)) == Admission::Admit;
                admitted += u64::from(is_admitted);
                now += if is_admitted { 1000 - deferred } else { REJECTION };
            }
            (arrived, now) = (due, now + earlier * deferred + 1);
            controller.end_turn(at(now), || None);
            if began >= 30_000_000 {
                (longest, served) = (longest.max(now - began), served + admitted);
            }
        }
        (Duration::from_micros(longest), served / 30)
    }

    #[test]
    fn turns_stay_short_and_throughput_stays_high_wherever_the_work_is() {
        for (factor, deferred) in [(2, 0), (2, 500), (2, 980), (4, 0), (4, 980)] {
            let (longest, per_second) = simulate(factor, deferred);
            assert!(longest <= TARGET * 3 / 2, "{factor}, {deferred}: {longest:?}");
            assert!(per_second >= 900, "{factor}, {deferred}: {per_second}");
        }
    }
}
