//! Finds the better protected method that another reading of a request's path would select.

use std::sync::Arc;

use super::integration::CompiledIntegration;
use super::method::CompiledMethod;
use crate::stage::router::Router;
use turnpike_mapping::path;
use turnpike_model::rest::{AuthorizationType, PathPart, Verb};

/// How the methods of a deployment are protected.
#[derive(Default)]
pub(crate) struct Guards {
    /// Whether any method is protected.
    pub(crate) exist: bool,
    /// Set if the methods differ in their protection. Otherwise, no spelling matters.
    pub(crate) folded: Option<Box<Folded>>,
}

/// The methods by their paths in lowercase, as a backend finds them that ignores case.
#[derive(Default)]
pub(crate) struct Folded {
    /// Whether a path has capital letters, so that a request without any has another reading.
    pub(crate) has_capitals: bool,
    /// In the order of their precedence.
    routers: [Router<Arc<CompiledMethod>>; 2],
}

impl Guards {
    /// The guards of a REST API's methods, or of an HTTP API's routes.
    pub(super) fn new(methods: &[Arc<CompiledMethod>]) -> Self {
        let differs = |first: &CompiledMethod| {
            methods.iter().any(|other| !first.covers(other) || !other.covers(first))
        };
        let are_mixed = methods.first().is_some_and(|first| differs(first));
        let exist = methods.iter().any(|method| method.is_protected());
        Self { exist, folded: are_mixed.then(|| Box::new(Folded::new(methods))) }
    }
}

impl Folded {
    fn new(methods: &[Arc<CompiledMethod>]) -> Self {
        let mut folded = Self::default();
        // Of two paths that differ only in case, the first is found.
        let mut methods = Vec::from_iter(methods.iter().filter(|it| !it.is_default_route()));
        methods.sort_by_key(|method| !method.is_protected());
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

    /// The method for a reading of a path, unless it is `chosen` in another case. An API that
    /// declares both has a backend that tells them apart.
    pub(crate) fn find(
        &self,
        path: &str,
        verb: &str,
        chosen: &CompiledMethod,
    ) -> Option<&CompiledMethod> {
        let path = path.to_lowercase();
        // Only HTTP APIs tell a path with a trailing slash from one without.
        let path = path.strip_suffix('/').filter(|_| chosen.route.is_none()).unwrap_or(&path);
        let found = self.routers.iter().find_map(|it| it.find_exactly(path, verb))?.method;
        let (own, other) = (&chosen.resource_path, &found.resource_path);
        (own == other || !own.eq_ignore_ascii_case(other)).then_some(&**found)
    }
}

fn fold(path: &str) -> String {
    path::decoded(path).to_lowercase()
}

impl CompiledMethod {
    fn is_protected(&self) -> bool {
        self.authorization != AuthorizationType::None
            || self.api_key_required
            || !self.models.is_empty()
    }

    /// Whether it checks all that `other` checks: the caller, the API key and the body.
    fn covers(&self, other: &Self) -> bool {
        let authorizer = |method: &Self| method.authorizer.as_ref().map(Arc::as_ptr);
        // A token needs only one of a method's scopes.
        let has_scopes = other.scopes.is_empty()
            || (!self.scopes.is_empty() && self.scopes.iter().all(|it| other.scopes.contains(it)));
        let has_caller = other.authorization == AuthorizationType::None
            || (self.authorization == other.authorization
                && authorizer(self) == authorizer(other)
                && has_scopes);
        let schema = |method: &Self, kind: &str| {
            method.model(Some(kind)).map(|model| model.as_ref().ok().map(Arc::as_ptr))
        };
        has_caller
            && (self.api_key_required || !other.api_key_required)
            && other.models.iter().all(|(kind, _)| schema(self, kind) == schema(other, kind))
    }

    /// Whether a backend could prefer the `GET` handler of `other` to this method's for `HEAD`.
    pub(crate) fn leaves_head_to(&self, other: &Self) -> bool {
        let literals = |method: &Self| {
            let parts = method.resource_path.split('/').filter(|_| !method.is_default_route());
            parts.filter(|part| !part.is_empty() && !PathPart::parse(part).is_variable()).count()
        };
        self.verb != Verb::Head || literals(other) > literals(self)
    }

    /// Whether its requests could reach the handler of `other` without that method's checks.
    pub(crate) fn bypasses(&self, other: &Self) -> bool {
        !self.covers(other) && !matches!(self.integration, CompiledIntegration::Mock(_))
    }
}
