//! Decides whether the requests of one method could get around the checks of another
//! (docs/security.md#ambiguous-requests).

mod controls;
mod handler;

use std::collections::HashMap;

use turnpike_model::cost::{Cost, Costs};
use turnpike_model::http::{self, Protocol, RouteKey};
use turnpike_model::rest::{self, AuthorizationType, PathPart, Strings, Verb};

use crate::parameters::Target;
use controls::{ControlledParameter, MappedValue};
use handler::CalledHandler;
pub use handler::CalledProgram;

/// What a method or a route checks, and which handler it protects.
pub struct MethodGuard {
    verb: Verb,
    /// The resource's path, or `$default`.
    path: String,
    authorization: AuthorizationType,
    authorizer: Option<String>,
    scopes: Vec<String>,
    needs_key: bool,
    cost: Cost,
    /// The names of the models that bodies must match, by lowercase content type.
    models: Strings,
    controlled: Vec<ControlledParameter>,
    /// The names of further checks, which are equal for equal checks.
    checks: Vec<String>,
    handler: CalledHandler,
}

impl MethodGuard {
    /// The guards of a REST API's methods, in the snapshot's order.
    pub fn of_methods(snapshot: &rest::Snapshot, variables: &Strings) -> Vec<Self> {
        let (mut all, costs) = (Vec::new(), Costs::of(&snapshot.api.tags));
        for rest::SnapshotResource { path, methods, .. } in &snapshot.resources {
            for method in methods {
                let checks_body = snapshot.request_validators.iter().any(|validator| {
                    validator.validate_body
                        && method.request_validator_id.as_deref() == Some(validator.id.as_str())
                });
                all.push(Self {
                    verb: method.verb,
                    path: path.clone(),
                    authorization: method.authorization_type,
                    authorizer: method.authorizer_id.clone(),
                    scopes: method.authorization_scopes.clone(),
                    needs_key: method.api_key_required,
                    cost: costs.get(method.verb, path).unwrap_or(Cost::DEFAULT).clone(),
                    models: by_lowercase(checks_body.then_some(&method.request_models)),
                    controlled: ControlledParameter::all(
                        method.integration.as_ref().map(|it| &it.request_parameters),
                    ),
                    checks: Vec::new(),
                    handler: method.integration.as_ref().map_or(CalledHandler::NONE, |it| {
                        CalledHandler::of_method(it, variables, is_greedy(path))
                    }),
                });
            }
        }
        all
    }

    /// The guards of an HTTP API's routes that have an integration, in the snapshot's order.
    pub fn of_routes(snapshot: &http::Snapshot, variables: &Strings) -> Vec<Self> {
        if snapshot.api.protocol != Protocol::Http {
            return Vec::new();
        }
        let integrations: HashMap<_, _> =
            snapshot.integrations.iter().map(|it| (&it.integration.id, &it.integration)).collect();
        let costs = Costs::of(&snapshot.api.tags);
        let guard = |route: &http::Route| {
            let key = RouteKey::parse(&route.key)?;
            let (verb, path) = match key {
                RouteKey::Default => (Verb::Any, http::DEFAULT),
                RouteKey::Path(verb, path) => (verb, path),
            };
            let integration = integrations.get(route.target.as_ref()?)?;
            Some(Self {
                verb,
                path: path.to_owned(),
                authorization: route.authorization.as_rest(),
                authorizer: route.authorizer.as_ref().map(ToString::to_string),
                scopes: route.authorization_scopes.clone(),
                needs_key: route.api_key_required,
                cost: costs.get(verb, key.as_method().1).unwrap_or(Cost::DEFAULT).clone(),
                models: by_lowercase(route.request_models.as_ref()),
                controlled: ControlledParameter::all(integration.request_parameters.as_ref()),
                checks: Vec::new(),
                handler: CalledHandler::of_route(route, integration, variables, is_greedy(path)),
            })
        };
        snapshot.routes.iter().filter_map(|it| guard(&it.route)).collect()
    }

    /// Treats a backend's credential as a mapped header. `owner` stands for its value.
    pub fn add_credential(&mut self, header: &str, owner: &str) {
        let target = Target::Header(header.to_owned());
        self.controlled
            .push(ControlledParameter { target, value: MappedValue::OfGateway(owner.to_owned()) });
    }

    /// Adds a check of the caller that only a method with the same name for it covers.
    pub fn add_check(&mut self, name: String) {
        self.checks.push(name);
    }

    /// The method's name, such as `GET /pets`.
    pub fn name(&self) -> String {
        match self.path.as_str() {
            http::DEFAULT => self.path.clone(),
            path => format!("{} {path}", self.verb),
        }
    }

    /// The program that the method calls.
    pub fn program(&self) -> &CalledProgram {
        &self.handler.program
    }

    /// Whether the method checks anything.
    pub fn is_protected(&self) -> bool {
        self.authorization != AuthorizationType::None
            || self.needs_key
            || !self.models.is_empty()
            || !self.checks.is_empty()
    }

    /// Whether the method's mappings take a header or a query parameter out of the caller's hands.
    pub fn controls_parameters(&self) -> bool {
        !self.controlled.is_empty()
    }

    /// Whether the method checks all that `other` checks: the caller, the API key with the cost, and
    /// the body.
    pub fn covers(&self, other: &Self) -> bool {
        let model = |kind: &str| self.models.get(kind).or_else(|| self.models.get(http::DEFAULT));
        self.covers_caller(other)
            && other.models.iter().all(|(kind, name)| model(kind) == Some(name))
    }

    /// Whether the method checks the caller, and the API key with the cost, as `other` does.
    pub fn covers_caller(&self, other: &Self) -> bool {
        // A token needs only one of a method's scopes.
        let has_scopes = other.scopes.is_empty()
            || (!self.scopes.is_empty() && self.scopes.iter().all(|it| other.scopes.contains(it)));
        let has_caller = other.authorization == AuthorizationType::None
            || (self.authorization == other.authorization
                && self.authorizer == other.authorizer
                && has_scopes);
        has_caller
            && other.checks.iter().all(|it| self.checks.contains(it))
            && (!other.needs_key || self.needs_key && self.cost.covers(&other.cost))
    }

    /// Whether the method gives a backend the parameters that the mappings of `other` guarantee.
    /// `is_sent` says whether the request has a parameter, since only a sent one can be forged.
    pub fn maps_like(&self, other: &Self, is_sent: impl Fn(&Target) -> bool) -> bool {
        other.controlled.iter().all(|wanted| {
            let is_set = || self.controlled.iter().any(|own| own.target == wanted.target);
            self.controlled.contains(wanted)
                || match wanted.value {
                    MappedValue::Nothing => !is_set() && !is_sent(&wanted.target),
                    MappedValue::OfCaller(_) => !is_sent(&wanted.target),
                    MappedValue::OfGateway(_) => false,
                }
        })
    }

    /// The advantage that a caller has in this method, if it does not cover `other`.
    pub fn difference_from(&self, other: &Self) -> &'static str {
        if self.cost.covers(&other.cost) { "other protection" } else { "another cost" }
    }

    /// Whether the method's requests could reach the handler of `other`.
    pub fn may_reach(&self, other: &Self) -> bool {
        self.handler.may_reach(&other.handler)
    }

    /// Whether the method's requests could reach the handler of `other` without that method's checks
    /// or mappings.
    pub fn bypasses(&self, other: &Self) -> bool {
        !(self.covers(other) && self.maps_like(other, |_| true)) && self.may_reach(other)
    }

    /// Whether the method's path names its last segment, with any suffix that this has.
    pub fn names_last_segment(&self) -> bool {
        self.parts().last().is_some_and(|it| !it.is_variable())
    }

    /// Whether a backend could prefer the `GET` handler of `other` to this method's for `HEAD`.
    pub fn leaves_head_to(&self, other: &Self) -> bool {
        let literals = |guard: &Self| guard.parts().filter(|it| !it.is_variable()).count();
        self.verb != Verb::Head || literals(other) > literals(self)
    }

    fn parts(&self) -> impl Iterator<Item = PathPart<'_>> {
        let path = if self.path == http::DEFAULT { "{default+}" } else { &self.path };
        path.split('/').filter(|part| !part.is_empty()).map(PathPart::parse)
    }
}

fn is_greedy(path: &str) -> bool {
    path == http::DEFAULT || path.ends_with("+}")
}

fn by_lowercase(models: Option<&Strings>) -> Strings {
    let models = models.into_iter().flatten();
    models.map(|(kind, name)| (kind.to_ascii_lowercase(), name.clone())).collect()
}

#[cfg(test)]
mod tests;
