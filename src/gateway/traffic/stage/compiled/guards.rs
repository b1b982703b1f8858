//! Finds the better protected method that another reading of a request's path would select.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::method::CompiledMethod;
use crate::stage::Table;
use crate::stage::router::Router;
use turnpike_mapping::guards::{CalledProgram, MethodGuard};
use turnpike_mapping::path;
use turnpike_model::rest::PathPart;

/// Maximum number of pairs of programs that a request compares. Larger APIs count as sharing one.
const MAX_PROGRAM_PAIRS: usize = 4096;

/// How the methods of a deployment are protected.
#[derive(Default)]
pub(crate) struct Guards {
    /// Whether any method is protected.
    pub(crate) exist: bool,
    /// Set if the methods differ in their protection. Otherwise, no spelling matters.
    pub(crate) folded: Option<Box<Folded>>,
    /// The programs that the methods call. Empty for a WebSocket API.
    programs: BTreeSet<CalledProgram>,
}

/// The methods by their paths in lowercase, as a backend finds them that ignores case.
#[derive(Default)]
pub(crate) struct Folded {
    /// Whether a path has capital letters, so that a request without any has another reading.
    pub(crate) has_capitals: bool,
    /// In the order of their precedence.
    routers: [Router<Arc<CompiledMethod>>; 2],
    default_route: Option<Arc<CompiledMethod>>,
    /// The guard of each method that can be routed to, by the method's number.
    guards: Table<usize, MethodGuard>,
}

impl Guards {
    /// Takes a REST API's methods or an HTTP API's routes, and their guards in the same order.
    pub(super) fn new(methods: &[Arc<CompiledMethod>], guards: Vec<MethodGuard>) -> Self {
        debug_assert_eq!(methods.len(), guards.len());
        let differs = |first: &MethodGuard| {
            guards.iter().any(|other| !first.covers(other) || !other.covers(first))
        };
        let are_mixed = guards.first().is_some_and(differs);
        Self {
            exist: guards.iter().any(MethodGuard::is_protected),
            programs: guards.iter().map(MethodGuard::program).cloned().collect(),
            folded: are_mixed.then(|| Box::new(Folded::new(methods, guards))),
        }
    }

    /// Whether a backend of this deployment may have handlers of another deployment.
    pub(crate) fn may_reach(&self, other: &Self) -> bool {
        !(1..=MAX_PROGRAM_PAIRS).contains(&(self.programs.len() * other.programs.len()))
            || self.programs.iter().any(|own| other.programs.iter().any(|it| own.may_serve(it)))
    }
}

impl Folded {
    fn new(methods: &[Arc<CompiledMethod>], guards: Vec<MethodGuard>) -> Self {
        let mut folded = Self {
            default_route: methods.iter().find(|it| it.is_default_route()).cloned(),
            guards: methods.iter().map(|it| it.number).zip(guards).collect(),
            ..Self::default()
        };
        // Of two paths that differ only in case, the first is found.
        let mut methods = Vec::from_iter(methods.iter().filter(|it| !it.is_default_route()));
        methods.sort_by_key(|method| !folded.guard(method).is_protected());
        for method in methods {
            let path = &method.resource_path;
            let is_literal = |part: &&str| !PathPart::parse(part).is_variable();
            folded.has_capitals |=
                path.split('/').filter(is_literal).any(|part| fold(part) != part);
            let is_last = method.route.is_some() && path.ends_with("+}");
            folded.routers[usize::from(is_last)].insert(
                &fold(path),
                method.verb,
                Arc::clone(method),
            );
        }
        folded
    }

    /// The guard of a method that routing has found in this deployment.
    pub(crate) fn guard(&self, method: &CompiledMethod) -> &MethodGuard {
        &self.guards[&method.number]
    }

    /// Whether the requests of a method could get around the checks of any other.
    pub(crate) fn bypasses_any(&self, chosen: &CompiledMethod) -> bool {
        let own = self.guard(chosen);
        self.guards.values().any(|other| own.bypasses(other))
    }

    /// The guards that a request for `chosen` gets around if its backend reads this path and verb.
    /// `exact` is the method to which the gateway would route them.
    pub(crate) fn bypassed(
        &self,
        chosen: &CompiledMethod,
        exact: Option<&CompiledMethod>,
        path: &str,
        verb: &str,
    ) -> [Option<&MethodGuard>; 2] {
        let own = self.guard(chosen);
        let path = path.to_lowercase();
        // Only HTTP APIs tell a path with a trailing slash from one without.
        let path = path.strip_suffix('/').filter(|_| chosen.route.is_none()).unwrap_or(&path);
        let find = |is_known: &dyn Fn(&Arc<CompiledMethod>) -> bool| {
            self.routers.iter().find_map(|it| Some(it.find_among(path, verb, is_known)?.method))
        };
        // An API that declares a path in two cases has a backend that tells them apart.
        let any_case = find(&|_| true).map(Arc::as_ref).filter(|found| {
            let other = &found.resource_path;
            chosen.resource_path == *other || !chosen.resource_path.eq_ignore_ascii_case(other)
        });
        [exact, any_case].map(|found| {
            let other = Some(self.guard(found?)).filter(|it| !own.covers(it))?;
            if own.may_reach(other) {
                return Some(other);
            }
            // The backend lacks that method's handler, so a less specific one gets the request.
            let next = find(&|it| own.may_reach(self.guard(it))).or(self.default_route.as_ref())?;
            Some(self.guard(next)).filter(|it| own.bypasses(it))
        })
    }
}

fn fold(path: &str) -> String {
    path::decoded(path).to_lowercase()
}
