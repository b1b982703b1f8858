//! One address of a pool: its load, its failures and its health, as this node sees them.

use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicU64};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::Endpoint;
use super::evidence::{Event, RequestKind, Samples};
use super::rules::Rules;
use crate::Signal;
use turnpike_observe::per_thread::Striped;

/// Ejections grow to this multiple of the first one. A target that stays in service that long
/// starts over.
const MAX_GROWTH: u32 = 10;
/// Time after its last unanswered request for which a silent target is restricted.
const RESTRICTION: Duration = Duration::from_secs(10);
/// A restricted target that is busy gets one request in this many seconds, to show that it works.
const TRIAL_SECONDS: u64 = 2;
/// A target counts as failing if it has had only failures for this long, and for this long afterward.
const FAILING: Duration = Duration::from_secs(60);
/// Time for which an unreachable target is tried last. It doubles with each failure.
pub(super) const AVOIDANCE: Duration = Duration::from_secs(1);
/// Maximum number of those doublings.
const MAX_DOUBLINGS: u32 = 3;
/// The least share of its requests that a target gets during a slow start.
const LEAST_SHARE: f64 = 0.1;

/// An address of a pool.
pub struct Target {
    /// The endpoint that has this address.
    pub endpoint: Endpoint,
    /// The address.
    pub address: SocketAddr,
    /// Ends the tunnels and gRPC streams of a former target, when its time to drain is over.
    pub removal: Signal,
    attempts: Striped<Attempts>,
    /// The number of started attempts at the last [`Self::take_counts`].
    reported: AtomicU64,
    failures: AtomicU64,
    ejections: AtomicU64,
    created: Instant,
    /// The millisecond of the latest response, counted from 1. Unlike a count of responses, it
    /// changes too rarely for workers to contend for it.
    responded: AtomicU64,
    /// Whether `state` has nothing to say, so that requests need not lock it.
    is_plain: AtomicBool,
    state: Mutex<State>,
}

/// Numbers of attempts.
#[derive(Default)]
struct Attempts {
    started: AtomicU64,
    ended: AtomicU64,
}

/// The verdict of active checks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Health {
    /// There is none yet.
    #[default]
    Unknown,
    /// The target passes its checks, or has none.
    Healthy,
    /// The target fails its checks.
    Unhealthy,
}

/// How suitable a target is for a request, best first. A worse one is used only if all better ones
/// were tried, so a pool with targets never has nothing to try.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::client) enum Rank {
    Good,
    /// Passed over this time, because of its slow start or its latest result.
    Warming,
    /// Has recently failed to connect, or responds to nobody.
    Avoided,
    /// An address of the family that its host is not reached by.
    Standby,
    Ejected,
    Unchecked,
    Unhealthy,
}

/// How an attempt has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::client) enum Failure {
    /// The target accepts no connection, or its machine acknowledges no packet.
    Unreachable,
    /// This request got a 5xx status, or no complete response.
    Request(RequestKind),
}

#[derive(Default)]
struct State {
    health: Health,
    /// Whether a check has failed. It counts until there is a verdict.
    has_failed_check: bool,
    ignores_health: bool,
    is_standby: bool,
    /// Whether it came with its pool's first targets, and has had no verdict yet.
    is_first: bool,
    failures_in_a_row: u32,
    /// The time of the latest failure that one buggy route does not explain.
    blamed_at: Option<Instant>,
    /// Whether the target has had a fault since its last success.
    is_suspected: bool,
    /// Whether the target gives up every other turn, at random. Otherwise, a caller who alternates
    /// between requests could send all the failing ones to the same target.
    skips_turns: bool,
    samples: Samples,
    failing_since: Option<Instant>,
    restricted_until: Option<Instant>,
    /// The start of the restriction, and the number of started attempts then.
    restricted_from: Option<(Instant, u64)>,
    /// The number of times in a row that the target was avoided.
    avoidances: u32,
    avoided_until: Option<Instant>,
    /// The end of the last ejection, and the number of ejections in a row.
    ejected: Option<(Instant, u32)>,
    /// The start and the duration of a slow start.
    warming: Option<(Instant, Duration)>,
}

impl State {
    fn is_ejected(&self, now: Instant) -> bool {
        self.ejected.is_some_and(|(until, _)| now < until)
    }

    fn is_avoided(&self, now: Instant) -> bool {
        self.avoided_until.is_some_and(|until| now < until)
    }

    fn is_restricted(&self, now: Instant) -> bool {
        self.restricted_until.is_some_and(|until| now < until)
    }

    fn forget_faults(&mut self) {
        self.failures_in_a_row = 0;
        self.blamed_at = None;
        self.failing_since = None;
        self.is_suspected = false;
        self.skips_turns = false;
        self.restricted_until = None;
        self.avoidances = 0;
        self.avoided_until = None;
    }

    fn rank(&mut self, now: Instant, is_busy: bool) -> Rank {
        self.warming.take_if(|(since, window)| *since + *window <= now);
        let share = |(since, window): (Instant, Duration)| {
            (now - since).div_duration_f64(window).max(LEAST_SHARE)
        };
        match self.health {
            Health::Unhealthy if !self.ignores_health => Rank::Unhealthy,
            Health::Unknown if !self.ignores_health && self.has_failed_check => Rank::Unhealthy,
            Health::Unknown if !self.ignores_health => Rank::Unchecked,
            _ if self.is_ejected(now) => Rank::Ejected,
            _ if self.is_standby => Rank::Standby,
            _ if self.is_avoided(now) || is_busy && self.is_restricted(now) => Rank::Avoided,
            _ if self.skips_turns && rand::random() => Rank::Warming,
            _ if self.warming.is_some_and(|it| rand::random::<f64>() > share(it)) => Rank::Warming,
            _ => Rank::Good,
        }
    }
}

impl Target {
    pub(super) fn new(endpoint: &Endpoint, address: SocketAddr, is_first: bool) -> Self {
        Self {
            endpoint: endpoint.clone(),
            address,
            removal: Signal::default(),
            attempts: Striped::default(),
            reported: AtomicU64::default(),
            failures: AtomicU64::default(),
            ejections: AtomicU64::default(),
            created: Instant::now(),
            responded: AtomicU64::default(),
            is_plain: AtomicBool::default(),
            state: Mutex::new(State { is_first, ..State::default() }),
        }
    }

    /// Number of attempts in flight on this node.
    #[inline]
    pub fn in_flight(&self) -> u64 {
        let ended = self.attempts.parts().map(|part| part.ended.load(Relaxed)).sum();
        self.started().saturating_sub(ended)
    }

    fn started(&self) -> u64 {
        self.attempts.parts().map(|part| part.started.load(Relaxed)).sum()
    }

    #[inline]
    pub(in crate::client) fn start_attempt(&self) {
        self.attempts.part().started.fetch_add(1, Relaxed);
    }

    #[inline]
    pub(in crate::client) fn end_attempt(&self) {
        self.attempts.part().ended.fetch_add(1, Relaxed);
    }

    /// Records a response of any status.
    #[inline]
    pub(in crate::client) fn responded(&self, now: Instant) {
        let millisecond = (now - self.created).as_millis() as u64 + 1;
        if self.latest_response() < millisecond {
            self.responded.store(millisecond, Relaxed);
        }
    }

    /// A number that changes when the target responds.
    #[inline]
    pub(in crate::client) fn latest_response(&self) -> u64 {
        self.responded.load(Relaxed)
    }

    /// The numbers of attempts, failed attempts and ejections since the last call.
    pub fn take_counts(&self) -> [u64; 3] {
        let attempts = self.started();
        let new = attempts.saturating_sub(self.reported.fetch_max(attempts, Relaxed));
        [new, self.failures.swap(0, Relaxed), self.ejections.swap(0, Relaxed)]
    }

    /// The verdict of its active checks.
    pub fn health(&self) -> Health {
        self.state.lock().health
    }

    /// Whether it is out of service because of consecutive failures.
    pub fn is_ejected(&self, now: Instant) -> bool {
        self.state.lock().is_ejected(now)
    }

    /// Whether it is neither ejected nor fails its checks.
    pub fn is_up(&self, now: Instant) -> bool {
        let state = self.state.lock();
        state.health != Health::Unhealthy && !state.is_ejected(now)
    }

    /// Whether the target keeps failing, even if its pool cannot spare it.
    pub fn is_failing(&self, now: Instant) -> bool {
        self.state.lock().blamed_at.is_some_and(|time| now < time + FAILING)
    }

    /// Whether the target gets few requests, because it responds to nobody.
    pub(super) fn is_restricted(&self, now: Instant) -> bool {
        self.state.lock().is_restricted(now)
    }

    /// Whether the latest results show that the target could not take over its peers' requests.
    pub fn is_doubtful(&self, now: Instant) -> bool {
        let state = self.state.lock();
        state.avoidances > 0 || state.blamed_at.is_some() || state.is_restricted(now)
    }

    pub(super) fn failures_in_a_row(&self) -> u32 {
        self.state.lock().failures_in_a_row
    }

    pub(super) fn samples(&self) -> Samples {
        self.state.lock().samples.clone()
    }

    /// Whether it is healthy, and not in a slow start.
    pub(super) fn is_warm(&self, now: Instant) -> bool {
        let state = self.state.lock();
        state.health == Health::Healthy
            && state.warming.is_none_or(|(since, window)| since + window <= now)
    }

    /// Whether [`Self::take_counts`] has something to return.
    pub(super) fn has_counts(&self) -> bool {
        self.started() > self.reported.load(Relaxed) || self.failures.load(Relaxed) > 0
    }

    /// Whether its host is reached by an address of the other family.
    pub fn is_standby(&self) -> bool {
        self.state.lock().is_standby
    }

    /// Whether its rank is known to be the best.
    #[inline]
    pub(in crate::client) fn is_plain(&self) -> bool {
        self.is_plain.load(Relaxed)
    }

    #[inline]
    pub(in crate::client) fn rank(&self, now: Instant) -> Rank {
        if self.is_plain() { Rank::Good } else { self.rank_by_state(now) }
    }

    #[cold]
    fn rank_by_state(&self, now: Instant) -> Rank {
        let mut state = self.state.lock();
        let is_trial_due = state.restricted_from.is_some_and(|(since, attempts)| {
            self.started() < attempts + (now - since).as_secs() / TRIAL_SECONDS
        });
        let rank = state.rank(now, self.in_flight() > 0 && !is_trial_due);
        let is_plain = rank == Rank::Good && !state.is_suspected;
        self.is_plain.store(is_plain && state.warming.is_none(), Relaxed);
        rank
    }

    /// Records a response that is not a failure.
    #[cold]
    pub(super) fn succeeded(&self, kind: RequestKind) {
        let mut state = self.state.lock();
        state.forget_faults();
        state.samples.add(kind, Event::Success);
    }

    /// Records a request that waits while the target responds to nobody. That is no failure.
    pub(super) fn add_stall(&self, kind: RequestKind) {
        self.change(|state| {
            state.is_suspected = true;
            state.samples.add(kind, Event::Stall);
        });
    }

    /// Gives the target few requests, until it responds.
    pub(super) fn restrict(&self, now: Instant) {
        self.change(|state| {
            if !state.is_restricted(now) {
                state.restricted_from = Some((now, self.started()));
            }
            state.restricted_until = state.is_suspected.then_some(now + RESTRICTION);
        });
    }

    /// Forgets the failures to connect, which all targets of the pool have had.
    pub(super) fn stop_avoiding(&self) {
        self.change(|state| {
            state.avoided_until = None;
            state.avoidances = 0;
            state.samples = Samples::default();
        });
    }

    pub(super) fn blame(&self, now: Instant) {
        self.change(|state| state.blamed_at = Some(now));
    }

    /// Records a failure. Returns whether the target has failed often enough to be ejected.
    pub(super) fn failed(&self, failure: Failure, rules: &Rules, now: Instant) -> bool {
        self.failures.fetch_add(1, Relaxed);
        self.change(|state| {
            match failure {
                Failure::Request(kind) => state.samples.add(kind, Event::Failure),
                // Connections that fail together are a single signal.
                Failure::Unreachable if state.is_avoided(now) => {}
                Failure::Unreachable => {
                    state.samples.add(RequestKind::ANY, Event::Failure);
                    state.avoided_until = Some(now + AVOIDANCE * (1 << state.avoidances));
                    state.avoidances = (state.avoidances + 1).min(MAX_DOUBLINGS);
                }
            }
            state.is_suspected = true;
            state.skips_turns = rules.max_ejected_percent > 0 && failure != Failure::Unreachable;
            state.failures_in_a_row = state.failures_in_a_row.saturating_add(1);
            let is_repeated = state.failures_in_a_row >= rules.max_failures;
            if now >= *state.failing_since.get_or_insert(now) + FAILING && is_repeated {
                state.blamed_at = Some(now);
            }
            is_repeated
        })
    }

    /// Takes the target out of service for a multiple of `first`, and returns for how long.
    pub(super) fn eject(&self, first: Duration, now: Instant) -> Duration {
        self.ejections.fetch_add(1, Relaxed);
        self.change(|state| {
            let recent = state.ejected.filter(|(until, _)| now < *until + first * MAX_GROWTH);
            let count = recent.map_or(1, |(_, count)| (count + 1).min(MAX_GROWTH));
            let duration = first * count;
            state.ejected = Some((now + duration, count));
            duration
        })
    }

    /// Ends its ejection.
    pub(super) fn readmit(&self, now: Instant) {
        self.change(|state| {
            state.ejected = state.ejected.map(|(until, count)| (until.min(now), count))
        });
    }

    /// A target that becomes healthy starts afresh.
    pub(super) fn set_health(&self, health: Health, slow_start: Duration) {
        self.change(|state| {
            let warms = !std::mem::take(&mut state.is_first) && !slow_start.is_zero();
            if std::mem::replace(&mut state.health, health) != health && health == Health::Healthy {
                state.forget_faults();
                state.samples = Samples::default();
                state.ejected = None;
                state.warming = warms.then(|| (Instant::now(), slow_start));
            }
        });
    }

    /// Whether its first check has no result yet.
    pub(super) fn awaits_check(&self) -> bool {
        let state = self.state.lock();
        state.health == Health::Unknown && !state.has_failed_check
    }

    pub(super) fn fail_check(&self) {
        self.change(|state| state.has_failed_check = true);
    }

    pub(super) fn ignore_health(&self, ignores: bool) {
        self.change(|state| state.ignores_health = ignores);
    }

    pub(super) fn set_standby(&self, is_standby: bool) {
        self.change(|state| state.is_standby = is_standby);
    }

    #[cold]
    fn change<T>(&self, change: impl FnOnce(&mut State) -> T) -> T {
        let mut state = self.state.lock();
        self.is_plain.store(false, Relaxed);
        change(&mut state)
    }
}
