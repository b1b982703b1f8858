//! Finds the methods that other readings of a request would select.

use std::collections::BTreeSet;
use std::sync::Arc;

use http::StatusCode;

use super::method::CompiledMethod;
use crate::stage::router::{OTHER_METHOD, Router};
use crate::stage::{Bucket, Table};
use turnpike_mapping::guards::{CalledProgram, MethodGuard};
use turnpike_mapping::http_parameters::{Action, Change};
use turnpike_mapping::path;
use turnpike_model::rest::Verb;

/// Maximum number of pairs of programs that a request compares. Larger APIs count as sharing one.
const MAX_PROGRAM_PAIRS: usize = 4096;

/// How the methods of a deployment are protected.
#[derive(Default)]
pub(crate) struct Guards {
    /// Whether any method is protected, controls a parameter, hides a header, or has a rate of the stage.
    pub(crate) restrict: bool,
    /// Whether the methods differ in their checks or mappings.
    pub(crate) are_mixed: bool,
    /// Whether the stage has a rate for one of several methods.
    pub(crate) have_rates: bool,
    /// Whether a method's mappings remove a response header.
    pub(crate) hide_headers: bool,
    /// Set if the methods differ, or a usage plan may tell them apart. Otherwise, no reading matters.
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
    pub(super) fn new(
        methods: &[Arc<CompiledMethod>],
        guards: Vec<MethodGuard>,
        get_includes_head: bool,
    ) -> Self {
        debug_assert_eq!(methods.len(), guards.len());
        let covers = |own: &MethodGuard, other| own.covers(other) && own.maps_like(other, |_| true);
        let are_mixed = guards.first().is_some_and(|first| {
            guards.iter().any(|other| !covers(first, other) || !covers(other, first))
        });
        let are_several = methods.len() > 1;
        let have_rates = are_several && methods.iter().any(|it| it.own_throttle().is_some());
        let have_keys = are_several && methods.iter().any(|it| it.api_key_required);
        let have_rules = methods.iter().any(|it| it.rules().is_some());
        let hide_headers = methods.iter().any(|it| it.hidden_headers(None).next().is_some());
        Self {
            are_mixed,
            have_rates,
            hide_headers,
            restrict: hide_headers
                || guards.iter().any(|it| it.is_protected() || it.controls_parameters())
                || methods.iter().any(|it| it.own_throttle().is_some()),
            programs: guards.iter().map(MethodGuard::program).cloned().collect(),
            folded: (are_mixed
                || have_rates
                || have_keys
                || (hide_headers || have_rules) && are_several)
                .then(|| Box::new(Folded::new(methods, guards, get_includes_head))),
        }
    }

    /// Whether a backend of this deployment may have handlers of another deployment.
    pub(crate) fn may_reach(&self, other: &Self) -> bool {
        !(1..=MAX_PROGRAM_PAIRS).contains(&(self.programs.len() * other.programs.len()))
            || self.programs.iter().any(|own| other.programs.iter().any(|it| own.may_serve(it)))
    }
}

impl CompiledMethod {
    /// The headers that the method's mappings remove from a response with this status, or with any.
    pub(crate) fn hidden_headers(&self, status: Option<StatusCode>) -> impl Iterator<Item = &str> {
        let responses = self.target().into_iter().flat_map(|target| &target.responses);
        let fitting = responses.filter(move |(own, _)| own.zip(status).is_none_or(|(a, b)| a == b));
        fitting.flat_map(|(_, mappings)| &mappings.0).filter_map(|(change, _)| match change {
            Change::Header(Action::Remove, name) => Some(name.as_str()),
            Change::Header(..) | Change::Query(..) | Change::Path | Change::Status => None,
        })
    }

    /// The stage's bucket for this method, as opposed to the account's.
    pub(crate) fn own_throttle(&self) -> Option<&Bucket> {
        self.staged.throttle.as_deref().filter(|bucket| !bucket.is_account())
    }
}

impl Folded {
    fn new(
        methods: &[Arc<CompiledMethod>],
        guards: Vec<MethodGuard>,
        get_includes_head: bool,
    ) -> Self {
        let mut folded = Self {
            routers: [(); 2].map(|()| Router::new(get_includes_head)),
            default_route: methods.iter().find(|it| it.is_default_route()).cloned(),
            guards: methods.iter().map(|it| it.number).zip(guards).collect(),
            ..Self::default()
        };
        // Of two paths that differ only in case, the first is found.
        let mut methods = Vec::from_iter(methods.iter().filter(|it| !it.is_default_route()));
        methods.sort_by_key(|method| !folded.guard(method).is_protected());
        for method in methods {
            let path = &method.resource_path;
            let mut literals = path.split('/').filter_map(|part| part.rsplit('}').next());
            folded.has_capitals |= literals.any(|part| fold(part) != part);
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

    /// Whether the requests of a method could get around the checks or mappings of any other.
    pub(crate) fn bypasses_any(&self, chosen: &CompiledMethod) -> bool {
        let own = self.guard(chosen);
        self.guards.values().any(|other| own.bypasses(other))
    }

    /// The name by which an overriding verb is routed. A backend's handler for all verbs also gets
    /// those that no method can name.
    pub(crate) fn routed_verb<'v>(&self, verb: &'v str) -> &'v str {
        if Verb::parse(verb).is_some() { verb } else { OTHER_METHOD }
    }

    /// The other methods whose handlers a request for `chosen` can reach if its backend reads this
    /// path and verb. `exact` is the method to which the gateway would route them.
    pub(crate) fn reached<'f>(
        &'f self,
        chosen: &CompiledMethod,
        exact: Option<&'f Arc<CompiledMethod>>,
        path: &str,
        verb: &str,
    ) -> [Option<&'f Arc<CompiledMethod>>; 2] {
        let own = self.guard(chosen);
        let path = path.to_lowercase();
        // Only HTTP APIs tell a path with a trailing slash from one without.
        let path = path.strip_suffix('/').filter(|_| chosen.route.is_none()).unwrap_or(&path);
        let find = |is_known: &dyn Fn(&Arc<CompiledMethod>) -> bool| {
            self.routers.iter().find_map(|it| Some(it.find_among(path, verb, is_known)?.method))
        };
        // An API that declares a path in two cases has a backend that tells them apart.
        let any_case = find(&|_| true).filter(|found| {
            let other = &found.resource_path;
            chosen.resource_path == *other || !chosen.resource_path.eq_ignore_ascii_case(other)
        });
        let is_in_reach = |method: &Arc<CompiledMethod>| own.may_reach(self.guard(method));
        let is_other = |method: &&Arc<CompiledMethod>| method.number != chosen.number;
        [exact, any_case].map(|found| {
            let other = found.filter(is_other)?;
            if is_in_reach(other) {
                return Some(other);
            }
            // The backend lacks that method's handler, so a less specific one gets the request.
            let next = find(&is_in_reach).or(self.default_route.as_ref());
            next.filter(|it| is_other(it) && is_in_reach(it))
        })
    }
}

fn fold(path: &str) -> String {
    path::decoded(path).to_lowercase()
}
