//! Who may call each route of an API, and whether a change lets more callers in.
//!
//! An [`AccessTable`] is read from a deployment, a draft or an API file, and [`AccessTable::openings`]
//! is the one comparison for all commands and previews. The comparison errs on the safe side: it
//! reports a change unless it can show that the change admits nobody new.
//!
//! The readers and the comparisons destructure their types without `..`. A new setting therefore does
//! not compile until somebody has decided what it means for access. An unknown tag counts as a guard.

mod api;
mod opening;
mod pattern;
mod policy;
mod route;
mod router;
mod snapshots;
#[cfg(test)]
mod tests;
mod throttles;

use std::collections::{BTreeMap, BTreeSet, HashSet};

use ipnet::IpNet;

use crate::work;
pub use api::{ApiAccess, FirewallRules};
pub use opening::{ApiOpening, CorsMember, Opening, RouteOpening, refusal};
pub use pattern::{RoutePattern, with_head};
pub use route::{AuthorizerCheck, Callers, RouteAccess, RouteFirewall};
pub use router::{PatternRouter, Routing};
pub use throttles::{RateHolder, RateLimit};

/// Maximum number of openings of routes that a comparison looks for.
const MAX_OPENINGS: usize = 10_000;
/// The steps of work that the comparison of two routes takes.
const STEPS_PER_PAIR: usize = 20;

/// Who may call each route of an API. The default stands for an API that does not exist.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct AccessTable {
    /// Decides between the routes that match a request.
    pub routing: Routing,
    /// The guards of each route.
    pub routes: BTreeMap<RoutePattern, RouteAccess>,
    /// The guards of all routes.
    pub api: ApiAccess,
}

impl AccessTable {
    /// The ways in which this table may admit a request that `before` rejects.
    ///
    /// Requests are compared, not names: a route is held against each earlier route whose requests it
    /// gets. A route with requests that no route had is an opening if anyone may call it, and the API
    /// had a protected route.
    pub fn openings(&self, before: &Self) -> Vec<Opening> {
        let mut found: Vec<_> = api::openings(self, before).into_iter().map(Opening::Api).collect();
        let (ours, theirs) = (self.router(), before.router());
        let had_protection = before.routes.values().any(|route| !route.callers.is_open());
        for (pattern, route) in &self.routes {
            let earlier = theirs.overlapping(pattern);
            if found.len() >= MAX_OPENINGS || work::spend(earlier.len() * STEPS_PER_PAIR).is_err() {
                found.push(Opening::Api(ApiOpening::Uncompared));
                break;
            }
            for (old_pattern, old) in earlier {
                let is_bypass = !old_pattern.is_same(pattern)
                    && route.callers.is_open()
                    && !old.callers.is_open();
                let changes =
                    if is_bypass { vec![RouteOpening::Bypass] } else { route.openings(old) };
                if !changes.is_empty() && ours.takes_from(pattern, &theirs, Some(old_pattern)) {
                    found.extend(changes.into_iter().map(|what| Opening::Route {
                        from: old.key.clone(),
                        to: route.key.clone(),
                        what,
                    }));
                }
            }
            if had_protection && route.callers.is_open() && ours.takes_from(pattern, &theirs, None)
            {
                found.push(Opening::NewRoute(route.key.clone()));
            }
        }
        // A route for `GET` is compared again as the route for `HEAD`.
        let mut seen = HashSet::new();
        found.retain(|opening| seen.insert(opening.clone()));
        found
    }

    /// The table of a transparent API, in which `GET` includes `HEAD`.
    #[must_use]
    pub fn with_head(self) -> Self {
        Self { routes: with_head(&self.routes), ..self }
    }

    fn router(&self) -> PatternRouter<'_, RouteAccess> {
        PatternRouter::new(self.routing, &self.routes)
    }
}

/// A set of addresses.
#[derive(Debug, PartialEq)]
pub struct Networks(Vec<IpNet>);

impl Networks {
    /// The addresses in any of the blocks.
    pub fn new<'a>(blocks: impl IntoIterator<Item = &'a IpNet>) -> Self {
        // The result is sorted, and has no overlaps.
        Self(IpNet::aggregate(&blocks.into_iter().copied().collect()))
    }

    /// Whether the set has all addresses of a block.
    pub fn contains(&self, block: &IpNet) -> bool {
        let after = self.0.partition_point(|known| known.network() <= block.network());
        self.0[..after].last().is_some_and(|known| known.contains(block))
    }

    /// Whether the set has all addresses of another one.
    pub fn covers(&self, other: &Self) -> bool {
        other.0.iter().all(|block| self.contains(block))
    }
}

/// Whether a limit of each address is higher or gone. Each has its period in seconds.
fn lifts_limits(limits: &BTreeSet<(u32, u64)>, before: &BTreeSet<(u32, u64)>) -> bool {
    let is_kept = |(limit, seconds): &(u32, u64)| {
        limits.iter().any(|(own, period)| own <= limit && period >= seconds)
    };
    !before.iter().all(is_kept)
}

/// Whether the `outer` networks have all addresses of the `inner` ones.
fn contains(outer: &[IpNet], inner: &[IpNet]) -> bool {
    let outer = Networks::new(outer);
    inner.iter().all(|network| outer.contains(network))
}
