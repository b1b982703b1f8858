//! Finds the routes of a table that get the requests of a pattern.

use std::collections::BTreeMap;

use super::RoutePattern;
use super::pattern::Segment;

/// How an API chooses between the routes that match a request.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum Routing {
    /// The first segment in which the routes differ decides, as in a REST API.
    BySegment,
    /// Routes with a greedy variable come after all others, as in an HTTP API.
    #[default]
    GreedyLast,
}

type Route<'a, T> = (&'a RoutePattern, &'a T);

/// Routes, indexed so that a comparison need not look at every pair of routes.
pub struct PatternRouter<'a, T> {
    routing: Routing,
    root: Branch<'a, T>,
    /// The highest number of segments of a route.
    depth: usize,
}

struct Branch<'a, T> {
    /// The routes whose paths end here, or continue with a greedy variable.
    routes: Vec<Route<'a, T>>,
    /// The branch of each literal segment. `None` stands for a variable.
    below: BTreeMap<Option<&'a str>, Branch<'a, T>>,
}

impl<T> Default for Branch<'_, T> {
    fn default() -> Self {
        Self { routes: Vec::new(), below: BTreeMap::new() }
    }
}

impl<'a, T> PatternRouter<'a, T> {
    /// Indexes routes, each with a value.
    pub fn new(routing: Routing, routes: impl IntoIterator<Item = Route<'a, T>>) -> Self {
        let (mut root, mut depth) = (Branch::default(), 0);
        for (pattern, route) in routes {
            let segments = pattern.segments();
            depth = depth.max(segments.len());
            let mut branch = &mut root;
            for segment in segments {
                let name = match segment {
                    Segment::All | Segment::Rest => break,
                    Segment::One | Segment::Suffixed(_) => None,
                    Segment::Literal(text) => Some(text),
                };
                branch = branch.below.entry(name).or_default();
            }
            branch.routes.push((pattern, route));
        }
        Self { routing, root, depth }
    }

    /// The routes that match some request of a pattern.
    pub fn overlapping(&self, pattern: &RoutePattern) -> Vec<Route<'a, T>> {
        let segments = pattern.segments();
        let mut found = Vec::new();
        let mut pending = vec![(&self.root, 0)];
        while let Some((branch, at)) = pending.pop() {
            found.extend(branch.routes.iter().copied().filter(|(own, _)| own.overlaps(pattern)));
            let below: &BTreeMap<Option<&str>, _> = &branch.below;
            match segments.get(at) {
                None => {}
                Some(Segment::All | Segment::Rest) => {
                    pending.extend(below.values().map(|next| (next, at)));
                }
                Some(Segment::One | Segment::Suffixed(_)) => {
                    pending.extend(below.values().map(|next| (next, at + 1)))
                }
                Some(Segment::Literal(text)) => {
                    let fitting = [below.get(&Some(*text)), below.get(&None)];
                    pending.extend(fitting.into_iter().flatten().map(|next| (next, at + 1)));
                }
            }
        }
        found
    }

    /// The route that gets a request, or the least specific requests of a pattern.
    pub fn route_of(&self, request: &RoutePattern) -> Option<Route<'a, T>> {
        let matching = self.overlapping(request).into_iter();
        matching.filter(|(pattern, _)| pattern.covers(request)).max_by_key(|(pattern, _)| {
            let (is_full, ranks, has_verb) = pattern.precedence();
            (is_full && self.routing == Routing::GreedyLast, ranks, has_verb)
        })
    }

    /// Whether the route `own` gets a request that `other` gives to its route `theirs`. If that is
    /// `None`, the request must have no route in `other`.
    pub(super) fn takes_from(
        &self,
        own: &RoutePattern,
        other: &PatternRouter<'_, T>,
        theirs: Option<&RoutePattern>,
    ) -> bool {
        let requests = own.shared_requests(theirs.unwrap_or(own), self.depth.max(other.depth));
        requests.iter().any(|request| {
            self.route_of(request).is_some_and(|(found, _)| found.is_same(own))
                && match (other.route_of(request), theirs) {
                    (Some((found, _)), Some(theirs)) => found.is_same(theirs),
                    (found, theirs) => found.is_none() && theirs.is_none(),
                }
        })
    }
}
