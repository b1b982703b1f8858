//! Passive health: how the results of callers' requests take a target out of use.
//! `docs/internals/pools.md#signals` lists all signals.

use std::sync::atomic::Ordering::Relaxed;

use rand::seq::IteratorRandom;
use tokio::time::Instant;

use super::evidence::{Event, RequestKind};
use super::{Failure, Members, Pool, Rank, Target};

/// Maximum number of peers that a target is compared with.
const MAX_PEERS: usize = 16;
/// The number of successes per target that are sampled after a fault. Without faults, a request
/// takes no lock.
const SAMPLES_PER_FAULT: usize = 4;
/// The number of unanswered requests after which a silent target is restricted.
const MIN_STALLS: usize = 3;

impl Pool {
    /// Records a response that is not a failure.
    #[inline]
    pub(in crate::client) fn succeeded(&self, target: &Target, kind: impl FnOnce() -> RequestKind) {
        if !target.is_plain() || self.wanted_samples.load(Relaxed) > 0 {
            let _ = self.wanted_samples.try_update(Relaxed, Relaxed, |left| left.checked_sub(1));
            target.succeeded(kind());
        }
    }

    /// Records a failed attempt, and ejects a target that keeps failing while its peers do not.
    pub(in crate::client) fn failed(&self, target: &Target, failure: Failure) {
        let now = Instant::now();
        let members = self.members.lock();
        let rules = members.policy.rules;
        self.sample_peers(&members);
        let is_failing = target.failed(failure, &rules, now);
        if failure == Failure::Unreachable {
            // The backend may have moved before its record has expired.
            self.wanted.notify_one();
            if members.in_use().all(|it| it.rank(now) >= Rank::Avoided) {
                // Otherwise, the first target that responds again would get all requests.
                members.in_use().for_each(Target::stop_avoiding);
            }
        }
        if !is_failing || target.is_ejected(now) {
            return;
        }
        let is_worse = members.is_worse(target, Event::Failure, rules.max_failures as usize);
        if is_worse || failure == Failure::Unreachable || members.in_use().nth(1).is_none() {
            target.blame(now);
        }
        if !members.in_use().any(|it| it.is_up(now) && it.failures_in_a_row() < rules.max_failures)
        {
            // Those in service are no better than the ejected ones, which may have recovered.
            members.in_use().for_each(|it| it.readmit(now));
        } else if is_worse && members.can_spare(target, now) {
            let seconds = target.eject(rules.ejection, now).as_secs();
            tracing::warn!(
                pool = self.name,
                address = %target.address,
                seconds,
                "ejected a target after consecutive failures"
            );
        }
    }

    /// Reports that a request waits for a target that responds to nobody. Only the request's first
    /// report has its `kind`.
    pub(in crate::client) fn stalled(&self, target: &Target, kind: Option<RequestKind>) {
        let now = Instant::now();
        let members = self.members.lock();
        if let Some(kind) = kind {
            target.add_stall(kind);
            self.sample_peers(&members);
        }
        if target.is_restricted(now)
            || members.is_worse(target, Event::Stall, MIN_STALLS) && members.can_spare(target, now)
        {
            target.restrict(now);
        }
    }

    fn sample_peers(&self, members: &Members) {
        self.wanted_samples.store(SAMPLES_PER_FAULT * members.targets.len(), Relaxed);
    }
}

impl Members {
    fn in_use(&self) -> impl Iterator<Item = &Target> {
        self.targets.iter().map(|it| &**it).filter(|it| !it.is_standby())
    }

    fn peers_of(&self, target: &Target) -> impl Iterator<Item = &Target> {
        self.in_use().filter(move |it| !std::ptr::eq(*it, target))
    }

    fn is_worse(&self, target: &Target, fault: Event, needed: usize) -> bool {
        let peers = self.peers_of(target).sample(&mut rand::rng(), MAX_PEERS);
        let peers: Vec<_> = peers.into_iter().map(Target::samples).collect();
        target.samples().is_worse(&peers, fault, needed)
    }

    /// Whether the pool's rules allow one more target to be ejected or restricted.
    fn can_spare(&self, target: &Target, now: Instant) -> bool {
        let out = self.peers_of(target).filter(|it| it.is_ejected(now) || it.is_restricted(now));
        let percent = self.policy.rules.max_ejected_percent as usize;
        out.count() < self.in_use().count() * percent / 100
    }
}
