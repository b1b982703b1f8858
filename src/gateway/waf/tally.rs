//! Counts the matches of `Count` rules by route, which shows what blocking would affect.

use std::collections::HashMap;
use std::hash::BuildHasher;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;

use parking_lot::RwLock;
use rapidhash::fast::RandomState;
use serde::{Deserialize, Serialize};

/// Maximum number of rows on a node. At this limit, the half that matched longest ago is dropped.
const MAX_ROWS: usize = 4_000;

/// A rule and a route. All of its names come from definitions, so callers cannot invent any.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Place<T = String> {
    /// The rule's name.
    pub rule: T,
    /// See [`crate::Rule::would_block`].
    pub would_block: bool,
    /// The API's ID.
    pub api: T,
    /// The stage's name.
    pub stage: T,
    /// The route's key, or its method and path. Empty if no route matches.
    pub route: T,
}

/// The matches at one place.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Counted {
    /// The rule and the route.
    #[serde(flatten)]
    pub place: Place,
    /// The number of matches.
    pub requests: u64,
    /// The time of the last one, in seconds since 1970.
    pub last: u64,
}

/// The matches on one node since its start. The key is a hash, so that counting allocates nothing.
#[derive(Default)]
pub struct Tally(RwLock<HashMap<u64, Row, RandomState>>);

struct Row {
    web_acl: String,
    place: Place,
    requests: AtomicU64,
    last: AtomicU64,
}

impl Tally {
    /// Counts a match in the web ACL with this lock token, so that an update starts from zero.
    /// `verb` precedes the route unless it is empty.
    pub fn add(&self, web_acl: &str, verb: &str, place: &Place<&str>, seconds: u64) {
        let count = |row: &Row| {
            row.requests.fetch_add(1, Relaxed);
            row.last.store(seconds, Relaxed);
        };
        let rows = self.0.read();
        let key = rows.hasher().hash_one((web_acl, verb, place));
        if let Some(row) = rows.get(&key) {
            return count(row);
        }
        drop(rows);
        let mut rows = self.0.write();
        if rows.len() >= MAX_ROWS {
            let mut by_age =
                Vec::from_iter(rows.iter().map(|(key, it)| (it.last.load(Relaxed), *key)));
            by_age.sort_unstable();
            by_age[..MAX_ROWS / 2].iter().for_each(|(_, key)| _ = rows.remove(key));
        }
        let [web_acl, rule, api, stage] =
            [web_acl, place.rule, place.api, place.stage].map(str::to_owned);
        let route = format!("{verb} {}", place.route).trim().to_owned();
        let place = Place { rule, would_block: place.would_block, api, stage, route };
        count(rows.entry(key).or_insert(Row {
            web_acl,
            place,
            requests: 0.into(),
            last: 0.into(),
        }));
    }

    /// The matches in the web ACL with this lock token.
    pub fn of(&self, web_acl: &str) -> Vec<Counted> {
        let counted = |row: &Row| Counted {
            place: row.place.clone(),
            requests: row.requests.load(Relaxed),
            last: row.last.load(Relaxed),
        };
        self.0.read().values().filter(|row| row.web_acl == web_acl).map(counted).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_full_tally_keeps_the_recent_rows() {
        let tally = Tally::default();
        for second in 0..3 * MAX_ROWS as u64 {
            tally.add(
                "many",
                "GET",
                &Place { route: &second.to_string(), ..Place::default() },
                second,
            );
            tally.add("busy", "GET", &Place::default(), second);
        }
        assert!(tally.of("many").len() < MAX_ROWS);
        assert_eq!(tally.of("busy")[0].requests, 3 * MAX_ROWS as u64);
    }
}
