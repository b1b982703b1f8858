//! Decides whether a target is worse than its peers on the same requests.
//!
//! Any caller can make a request fail or hang, so failures alone say nothing about a target. They
//! count only as far as other targets have served such requests in the meantime.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher, Hash, Hasher};
use std::time::Duration;

use foldhash::HashMap;
use foldhash::fast::FixedState;
use http::Method;
use tokio::time::Instant;

/// Maximum number of samples that a target keeps.
const MAX_SAMPLES: usize = 64;
/// The peers' results count from this long before a target's first fault.
const HISTORY: Duration = Duration::from_secs(60);
/// A fault weighs fully if the peers have it at most this often. A streak of the default length then
/// happens by chance once in a million times. More common faults need a longer streak.
const RARE: f64 = 0.06;
/// The weight of a failed request if no peer has received a similar one.
const UNMATCHED: f64 = 0.34;
/// The number of successes that the peers need together.
const MIN_SUCCESSES: usize = 2;

/// Identifies a request, and the requests that probably run the same code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::client) struct RequestKind {
    /// A hash of the method, the path and the query.
    exact: u64,
    /// The same without IDs and query values.
    shape: u64,
}

impl RequestKind {
    /// Stands for all requests, because a failure to connect does not depend on the request.
    pub(super) const ANY: Self = Self { exact: 0, shape: 0 };

    pub(in crate::client) fn of(method: &Method, target: &str) -> Self {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let names = query.split('&').map(|pair| pair.split_once('=').map_or(pair, |it| it.0));
        let mut hasher = FixedState::default().build_hasher();
        method.hash(&mut hasher);
        for part in path.split('/').chain(names) {
            (!is_id(part)).then_some(part).hash(&mut hasher);
        }
        Self { exact: FixedState::default().hash_one((method, target)), shape: hasher.finish() }
    }
}

/// Whether a segment has digits, and is not a name such as `v2`.
fn is_id(segment: &str) -> bool {
    let digits = segment.bytes().filter(u8::is_ascii_digit).count();
    digits > 1 || segment.starts_with(|first: char| first.is_ascii_digit())
}

/// The result of an attempt, as far as it is known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Event {
    Success,
    Failure,
    /// The attempt is slow, and its target responds to nobody.
    Stall,
}

/// The latest events of one target, oldest first.
#[derive(Clone, Default)]
pub(super) struct Samples(VecDeque<(Instant, RequestKind, Event)>);

impl Samples {
    pub(super) fn add(&mut self, kind: RequestKind, event: Event) {
        if self.0.len() == MAX_SAMPLES {
            self.0.pop_front();
        }
        self.0.push_back((Instant::now(), kind, event));
    }

    /// Whether the target has had `needed` faults since its last success, which `peers` do not have.
    pub(super) fn is_worse(&self, peers: &[Self], fault: Event, needed: usize) -> bool {
        let streak = self.0.iter().rev().take_while(|(.., event)| *event != Event::Success);
        let faults: Vec<_> = streak.filter(|(.., event)| *event == fault).collect();
        let (Some((_, latest, _)), Some((since, ..))) = (faults.first(), faults.last()) else {
            return false;
        };
        let successes = |peer: &Self| {
            peer.0.iter().filter(|(at, _, event)| at >= since && *event == Event::Success).count()
        };
        if faults.len() < needed || peers.iter().map(successes).sum::<usize>() < MIN_SUCCESSES {
            return false;
        }
        // A peer without any success may be broken too, so its faults excuse nothing.
        let working = peers.iter().filter(|peer| successes(peer) > 0);
        let mut all = Counts::default();
        let mut by_hash = HashMap::<u64, Counts>::default();
        for (at, kind, event) in working.flat_map(|peer| &peer.0) {
            if *at + HISTORY >= *since && (*event == fault || *event == Event::Success) {
                all.add(*event);
                by_hash.entry(kind.exact).or_default().add(*event);
                by_hash.entry(kind.shape).or_default().add(*event);
            }
        }
        let mut own = BTreeMap::<_, f64>::new();
        faults.iter().for_each(|(_, kind, _)| *own.entry(*kind).or_default() += 1.0);
        // Unless a peer has had the very same request, its repetitions add nothing.
        let weight = |kind: &RequestKind| match (by_hash.get(&kind.exact), by_hash.get(&kind.shape))
        {
            _ if *kind == RequestKind::ANY => own[kind],
            (Some(same), _) => own[kind] * same.weight(),
            (None, Some(similar)) => similar.weight(),
            (None, None) => UNMATCHED * all.weight(),
        };
        weight(latest) > 0.0 && own.keys().map(weight).sum::<f64>() >= needed as f64
    }
}

/// The peers' results for some requests.
#[derive(Default)]
struct Counts {
    faults: f64,
    total: f64,
}

impl Counts {
    fn add(&mut self, event: Event) {
        self.faults += f64::from(event != Event::Success);
        self.total += 1.0;
    }

    /// How much a target's fault on these requests says about the target, from 0 to 1.
    fn weight(&self) -> f64 {
        (self.faults / self.total).log(RARE).min(1.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each letter is a request for that path. Uppercase requests have failed.
    fn samples(letters: &str) -> Samples {
        let mut samples = Samples::default();
        for letter in letters.chars() {
            let event = if letter.is_uppercase() { Event::Failure } else { Event::Success };
            samples.add(RequestKind::of(&Method::GET, &letter.to_lowercase().to_string()), event);
        }
        samples
    }

    #[tokio::test(start_paused = true)]
    async fn a_target_is_worse_only_if_its_peers_serve_the_same_requests() {
        for (case, own, peers, expected) in [
            ("a broken target", "AAAAA", ["aaaa", "aaaa"], true),
            ("two broken targets", "AAAAA", ["AAAA", "aaaa"], true),
            ("noisy peers", "AAAAAAAAAAA", ["aAaa", "aaaA"], true),
            ("a short streak among noisy peers", "AAAAAAAA", ["aAaa", "aaaA"], false),
            ("a broken target and a buggy route", "ABABABABA", ["aBaBaB", "BaBaBa"], true),
            ("paths that never repeat", "ABCDEFGHIJKLMNO", ["pqrs", "tuvw"], true),
            ("too few failures", "AAAA", ["aaaa", "aaaa"], false),
            ("a success in between", "AAAAaAAAA", ["aaaa", "aaaa"], false),
            ("a buggy route", "BBBBB", ["BBBB", "BBBB"], false),
            ("a buggy route among others", "BBBBB", ["BaBa", "aaaa"], false),
            (
                "a buggy route that only one target gets",
                "BBBBBBBBBBBBBBBB",
                ["aaaa", "aaaa"],
                false,
            ),
            ("a buggy route and one other failure", "BBBBA", ["BaBB", "BaBB"], false),
            ("a bug that depends on the body", "AAAAA", ["AaAa", "aaaa"], false),
            ("a bug on paths that never repeat", "ABCDEFGHIJKLMNO", ["PQRSTUz", "zz"], false),
            ("idle peers", "AAAAA", ["", ""], false),
        ] {
            let found = samples(own).is_worse(&peers.map(samples), Event::Failure, 5);
            assert_eq!(found, expected, "{case}");
        }
    }

    #[tokio::test(start_paused = true)]
    async fn one_failing_id_is_no_evidence_but_several_are() {
        let of = |ids: [u8; 5], event| {
            let mut samples = Samples::default();
            ids.iter().for_each(|id| {
                samples.add(RequestKind::of(&Method::GET, &format!("/items/{id}")), event)
            });
            samples
        };
        let peers = [of([7; 5], Event::Success)];
        assert!(!of([13; 5], Event::Failure).is_worse(&peers, Event::Failure, 5));
        assert!(of([1, 2, 3, 4, 5], Event::Failure).is_worse(&peers, Event::Failure, 5));
    }

    #[test]
    fn ids_and_query_values_do_not_change_the_shape() {
        let kind = |target| RequestKind::of(&Method::GET, target).shape;
        assert_ne!(kind("/v1/pets"), kind("/v2/pets"));
        assert_eq!(kind("/pets/17?sort=name"), kind("/pets/4f2a?sort=age"));
        assert_ne!(kind("/pets/17"), kind("/pets/17?debug"));
        assert_ne!(kind("/pets/17"), kind("/orders/17"));
        assert_ne!(kind("/pets"), RequestKind::of(&Method::POST, "/pets").shape);
    }
}
