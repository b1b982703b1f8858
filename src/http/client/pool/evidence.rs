//! Decides whether a target is worse than its peers on the same requests.
//!
//! Any caller can make a request fail or hang, so failures alone say nothing about a target. They
//! count only as far as other targets have served such requests in the meantime.

use std::collections::{BTreeMap, VecDeque};
use std::hash::{BuildHasher, Hash, Hasher};

use foldhash::fast::FixedState;
use http::Method;
use tokio::time::Instant;

/// Maximum number of samples that a target keeps.
const MAX_SAMPLES: usize = 64;
/// A target must have at least this many times the faults of each working peer.
const FACTOR: usize = 3;
/// This many kinds of failed request that no peer has received weigh as much as one failure.
const UNMATCHED: usize = 3;
/// The number of successes that the peers need together.
const MIN_SUCCESSES: usize = 2;

/// Identifies requests that probably run the same code.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(in crate::client) struct RequestKind(u64);

impl RequestKind {
    /// Stands for all requests, because a failure to connect does not depend on the request.
    pub(super) const ANY: Self = Self(0);

    /// Combines the method, the path and the names in the query. Segments with a digit count as IDs.
    pub(in crate::client) fn of(method: &Method, target: &str) -> Self {
        let (path, query) = target.split_once('?').unwrap_or((target, ""));
        let names = query.split('&').map(|pair| pair.split_once('=').map_or(pair, |it| it.0));
        let mut hasher = FixedState::default().build_hasher();
        method.hash(&mut hasher);
        for part in path.split('/').chain(names) {
            let is_id = part.bytes().any(|byte| byte.is_ascii_digit());
            (!is_id).then_some(part).hash(&mut hasher);
        }
        Self(hasher.finish())
    }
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
        let count = |peer: &Self, kind, event| peer.count(*since, kind, event);
        let successes =
            |kind| peers.iter().map(|peer| count(peer, kind, Event::Success)).sum::<usize>();
        if faults.len() < needed || successes(RequestKind::ANY) < MIN_SUCCESSES {
            return false;
        }
        // A peer without any success may be broken too, so its faults excuse nothing.
        let working: Vec<_> =
            peers.iter().filter(|peer| count(peer, RequestKind::ANY, Event::Success) > 0).collect();
        let is_shared = |kind, own| working.iter().any(|it| count(it, kind, fault) * FACTOR > own);
        let is_alone = !is_shared(RequestKind::ANY, faults.len());
        let mut by_kind = BTreeMap::<_, usize>::new();
        faults.iter().for_each(|(_, kind, _)| *by_kind.entry(*kind).or_default() += 1);
        let weight = |kind: &RequestKind| match by_kind[kind] {
            own if *kind != RequestKind::ANY && is_shared(*kind, own) => 0,
            own if successes(*kind) > 0 => own * UNMATCHED,
            _ => usize::from(is_alone),
        };
        weight(latest) > 0 && by_kind.keys().map(weight).sum::<usize>() >= needed * UNMATCHED
    }

    fn count(&self, since: Instant, wanted: RequestKind, event: Event) -> usize {
        let recent = self.0.iter().rev().take_while(|(at, ..)| *at >= since);
        let of_event = recent.filter(|(.., it)| *it == event);
        of_event.filter(|(_, kind, _)| wanted == RequestKind::ANY || *kind == wanted).count()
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
            ("peers with an occasional failure", "AAAAA", ["aAaa", "aaaA"], true),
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

    #[test]
    fn ids_and_query_values_do_not_change_the_kind() {
        let kind = |target| RequestKind::of(&Method::GET, target);
        assert_eq!(kind("/pets/17?sort=name"), kind("/pets/4f2a?sort=age"));
        assert_ne!(kind("/pets/17"), kind("/pets/17?debug"));
        assert_ne!(kind("/pets/17"), kind("/orders/17"));
        assert_ne!(kind("/pets"), RequestKind::of(&Method::POST, "/pets"));
    }
}
