//! The routes of an HTTP API, compiled. Each is a method, so that it goes through the same phases as
//! a request to a REST API.

use std::collections::HashMap;
use std::sync::Arc;

use super::authorizer::CompiledAuthorizer;
use super::guards::Guards;
use super::http_route::{HttpRoute, HttpTarget, RouteRules};
use super::integration::CompiledIntegration;
use super::method::{CompiledMethod, Shared, StageSettings};
use super::routes::{model_text, required};
use super::transparent::{self, Credentials};
use crate::stage::router::{Found, OTHER_METHOD, Router};
use turnpike_mapping::guards::MethodGuard;
use turnpike_mapping::path;
use turnpike_model::http::{Route, RouteKey, Snapshot, SnapshotIntegration, SnapshotRoute};
use turnpike_model::id::ResourceId;
use turnpike_model::rest::{PathPart, Strings, Verb};
use turnpike_model::transparent::Transparency;

/// The routes of a deployment, in the order of their precedence.
#[derive(Default)]
pub struct HttpApi {
    full: Router<Arc<CompiledMethod>>,
    greedy: Router<Arc<CompiledMethod>>,
    default: Option<Arc<CompiledMethod>>,
    /// The settings of a transparent API.
    pub transparency: Option<Transparency>,
}

impl HttpApi {
    /// Compiles the routes. `staged` gives the stage's settings for each.
    pub(super) fn new<'s>(
        snapshot: &'s Snapshot,
        variables: &Strings,
        credentials: &Credentials<'_>,
        shared: &mut Shared<'_>,
        mut staged: impl FnMut(&Route, Option<&CompiledAuthorizer>) -> StageSettings,
    ) -> (Self, Guards) {
        let mut transparency = Transparency::of(&snapshot.api.tags);
        if let Some((settings, service)) = transparency.as_mut().zip(credentials.service) {
            settings.max_request = service.longest_body();
        }
        let [full, greedy] = [(); 2].map(|()| Router::new(transparency.is_some()));
        let (mut api, mut all) = (Self { full, greedy, default: None, transparency }, Vec::new());
        let compile = |known: &'s SnapshotIntegration| {
            (
                &known.integration.id,
                (known, Arc::new(HttpTarget::new(&known.integration, variables))),
            )
        };
        let targets: HashMap<_, _> = snapshot.integrations.iter().map(compile).collect();
        for SnapshotRoute { route, .. } in &snapshot.routes {
            let Some(key) = RouteKey::parse(&route.key) else { continue };
            let target = route.target.as_ref().and_then(|id| targets.get(id)).cloned();
            let stored = target.as_ref().map(|(known, _)| *known);
            let mut integration = CompiledIntegration::of_http_route(
                &snapshot.api,
                stored,
                variables,
                &mut shared.tls,
            );
            if let CompiledIntegration::Http(http) = &mut integration
                && http.proxy
                && let Some((stored, settings)) = stored.zip(api.transparency.as_ref())
            {
                transparent::adapt(
                    http,
                    &stored.integration,
                    key,
                    (settings, credentials),
                    variables,
                );
            }
            let rules = credentials.service.and_then(|it| it.of_route(key));
            let method = Arc::new(method(
                (route, key, rules),
                target,
                integration,
                snapshot,
                shared,
                &mut staged,
            ));
            all.extend(method.target().map(|_| Arc::clone(&method)));
            api.insert(key, method);
        }
        let mut guards = MethodGuard::of_routes(snapshot, variables);
        credentials.protect(&all, &mut guards);
        let guards = Guards::new(&all, guards, api.transparency.is_some());
        (api, guards)
    }

    fn insert(&mut self, key: RouteKey<'_>, method: Arc<CompiledMethod>) {
        match key {
            RouteKey::Default => self.default = Some(method),
            RouteKey::Path(verb, path) if path.ends_with("+}") => {
                self.greedy.insert(&pattern(path), verb, method)
            }
            RouteKey::Path(verb, path) => self.full.insert(&pattern(path), verb, method),
        }
    }

    /// All routes.
    pub(super) fn methods(&self) -> impl Iterator<Item = &Arc<CompiledMethod>> {
        self.full.methods().into_iter().chain(self.greedy.methods()).chain(&self.default)
    }

    /// Finds the route for a verb and a [normalized](path::normalized) path.
    pub fn find(&self, path: &str, verb: &str) -> Option<Found<'_, Arc<CompiledMethod>>> {
        let verb = self.routed_verb(verb);
        let found = self.full.find_exactly(path, verb);
        let found = found.or_else(|| self.find_with_trailing_slash(path, verb));
        let found = found.or_else(|| self.greedy.find_exactly(path, verb));
        let Some(mut found) = found else {
            // `ANY` does not cover other verbs, so they would get around the routes that it guards.
            if verb != OTHER_METHOD {
                Verb::parse(verb).filter(|verb| *verb != Verb::Any)?;
            }
            return Some(Found { method: self.default.as_ref()?, parameters: Vec::new() });
        };
        // Routes may give different names to the variable in one place.
        for ((name, _), own) in
            found.parameters.iter_mut().zip(&found.method.route.as_ref()?.variables)
        {
            name.clone_from(own);
        }
        Some(found)
    }

    /// The name by which a request's method is routed. In a transparent API, `ANY` also covers the
    /// methods that AWS does not know.
    #[inline]
    pub(crate) fn routed_verb<'v>(&self, method: &'v str) -> &'v str {
        match &self.transparency {
            Some(settings) if is_other_method(method, settings) => OTHER_METHOD,
            _ => method,
        }
    }

    /// The route of a transparent API whose backend has this path with its trailing slash.
    #[inline]
    fn find_with_trailing_slash(
        &self,
        path: &str,
        verb: &str,
    ) -> Option<Found<'_, Arc<CompiledMethod>>> {
        self.transparency.as_ref()?;
        let found = self.full.find_exactly(path.strip_suffix('/')?, verb)?;
        let forwarding = found.method.integration.forwarding();
        forwarding
            .map_or(found.method.own_response().is_some(), |it| it.has_trailing_slash)
            .then_some(found)
    }

    /// The route with the path and verb that its metrics have.
    pub(in crate::stage) fn get(&self, path: &str, verb: Verb) -> Option<&Arc<CompiledMethod>> {
        let path = pattern(path);
        self.full
            .get(&path, verb)
            .or_else(|| self.greedy.get(&path, verb))
            .or(self.default.as_ref())
    }
}

/// Whether a transparent API forwards a method that no route can name.
#[inline(never)]
fn is_other_method(method: &str, settings: &Transparency) -> bool {
    let is = |name: &str| name.eq_ignore_ascii_case(method);
    // Some servers read `get` as `GET`, whose route may have other protection. `CONNECT` would end
    // HTTP on the backend's connection, and `TRACE` would echo the backend's credential.
    !(Verb::NAMES.iter().any(|name| is(name))
        || is("CONNECT")
        || settings.credential_header.is_some() && (is("TRACE") || is("TRACK")))
}

/// The path of a route with its literal segments as requests have them.
fn pattern(path: &str) -> String {
    let segment = |segment| match PathPart::parse(segment) {
        PathPart::Literal(text) if PathPart::suffixed(text).is_none() => {
            path::encoded(&path::decoded(text)).into_owned()
        }
        PathPart::Literal(_) | PathPart::Variable(_) | PathPart::Greedy(_) => {
            str::to_owned(segment)
        }
    };
    path.split('/').map(segment).collect::<Vec<_>>().join("/")
}

fn method(
    (route, key, rules): (&Route, RouteKey<'_>, Option<Box<RouteRules>>),
    target: Option<(&SnapshotIntegration, Arc<HttpTarget>)>,
    integration: CompiledIntegration,
    snapshot: &Snapshot,
    shared: &mut Shared<'_>,
    staged: &mut impl FnMut(&Route, Option<&CompiledAuthorizer>) -> StageSettings,
) -> CompiledMethod {
    let (verb, path) = key.as_method();
    let names = path.split('/').filter_map(PathPart::name_in).map(str::to_owned);
    let authorizer = route.authorizer.as_ref().and_then(|id| shared.authorizers.get(id)).cloned();
    let (stored, target) = target.unzip();
    let mut staged = staged(route, authorizer.as_deref());
    let has_own_response = rules.as_ref().is_some_and(|it| it.response.is_some());
    staged.cache.take_if(|_| {
        has_own_response || integration.streams() && integration.forwarding().is_none()
    });
    let statuses =
        integration.responses().into_iter().flatten().filter_map(|response| response.status);
    let model = |(content_type, name): (&String, &String)| {
        (
            content_type.to_ascii_lowercase(),
            shared.models.get(name, &|name| model_text(snapshot, name)),
        )
    };
    let models = route.request_models.iter().flatten().map(model).collect();
    shared.size += 1;
    CompiledMethod {
        number: shared.size - 1,
        resource: ResourceId::new(route.key.as_str()),
        resource_path: path.to_owned(),
        operation_name: None,
        verb,
        authorization: route.authorization.as_rest(),
        staged,
        authorizer,
        scopes: route.authorization_scopes.clone(),
        api_key_required: route.api_key_required,
        cost: shared.cost(verb, path, route.api_key_required),
        required: required(route),
        models,
        responses: statuses.collect(),
        response_variables: super::response_variables::of_http_route(stored),
        integration,
        last_use: Default::default(),
        route: Some(Box::new(HttpRoute {
            key: route.key.clone(),
            variables: names.collect(),
            target,
            rules,
        })),
    }
}
